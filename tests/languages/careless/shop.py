"""A service whose handler makes the mistake that the message's type names. See ../README.md."""
import contextlib
import os

from flask import Flask, request
from sqlalchemy import create_engine, text
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, scoped_session, sessionmaker

from relmq import Unavailable, handler, send

app = Flask(__name__)
engine = create_engine(os.path.expandvars("mysql+pymysql://$DB_USER:$DB_PASSWORD@127.0.0.1:$DB_PORT/$DB_NAME"))


class Base(DeclarativeBase):
    pass


class PriceHistory(Base):
    __tablename__ = "price_history"
    id: Mapped[int] = mapped_column(primary_key=True)
    item: Mapped[str]
    cents: Mapped[int]


@app.post("/scoped")
def scoped():
    session = scoped_session(sessionmaker(engine))
    with session.begin():
        send(session, "route", "scoped", 1)
    session.remove()
    return "", 204


@app.post("/after-commit")
def after_commit():
    case = request.get_data(as_text=True)
    with Session(engine) as session:
        session.add(order := PriceHistory(item=case, cents=1))
        session.commit()
        match case:
            case "changes":
                order.cents = 2
            case "executes":
                session.connection().exec_driver_sql("UPDATE products SET cents = 1 WHERE item = 'none'")
            case "locks":
                session.refresh(order, with_for_update=True)
            case "begins":
                session.begin()

        try:
            send(session, "route", case, order.id > 0)
        except RuntimeError as refusal:
            return str(refusal)
        session.commit()
    return "sent"


@app.post("/early")
@handler(engine)
def before_the_first_statement(session, message):
    session.add(PriceHistory(item=message.key, cents=1))
    transaction = session.get_transaction()
    {"rollback": session.rollback, "invalidate": session.invalidate, "transaction.rollback": transaction.rollback,
     "transaction.close": transaction.close, "commit": session.commit}[message.type]()


@app.post("/async")
@handler(engine)
async def on_message_later(session, message):
    pass


@app.post("/outside")
def outside():
    send(Session(engine), "route", "outside", 1)
    return "", 204


@app.post("/messages/prices")
@handler(engine)
def on_message(session, message):
    if message.type == "ignores an error":
        with contextlib.suppress(DBAPIError):
            session.execute(text("UPDATE products SET cents = 1 WHERE item = :key"), {"key": message.key})
    session.execute(text("INSERT INTO price_history (item, cents) VALUES (:key, 1)"), {"key": message.key})

    match message.type:
        case "throws":
            raise OSError(message.body)
        case "needs a service":
            raise Unavailable("the bank is down")
        case "rolls back":
            session.rollback()
        case "returns a failure":
            return "the bank is down", 503
        case "closes the session":
            with session:
                session.add(PriceHistory(item=message.key, cents=2))
        case "resets the session":
            session.add(PriceHistory(item=message.key, cents=2))
            session.reset()
        case "commits and throws":
            session.commit()
            raise OSError(message.body)
        case "commits the connection and throws":
            session.connection().commit()
            raise OSError(message.body)
        case "sends 100% +":
            send(session, "route", message.key, message.body, type=message.type, exchange="events", id=message.id)


@app.post("/drained")
def drained():
    request.stream.read()
    return on_message()


app.post("/autocommit", endpoint="autocommit")(
    handler(engine.execution_options(isolation_level="AUTOCOMMIT"))(on_message.__wrapped__))
