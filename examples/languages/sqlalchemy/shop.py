"""A shop with SQLAlchemy and Flask."""
import os

from flask import Flask, abort, request
from sqlalchemy import URL, create_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

from relmq import Message, Reject, handler, send

app = Flask(__name__)
engine = create_engine(URL.create("mysql+pymysql", os.environ["DB_USER"], os.environ["DB_PASSWORD"], "127.0.0.1",
                                  int(os.environ["DB_PORT"]), os.environ["DB_NAME"]), pool_pre_ping=True)


class Base(DeclarativeBase):
    pass


class Product(Base):
    __tablename__ = "products"
    item: Mapped[str] = mapped_column(primary_key=True)
    cents: Mapped[int]


class PriceHistory(Base):
    __tablename__ = "price_history"
    id: Mapped[int] = mapped_column(primary_key=True)
    item: Mapped[str]
    cents: Mapped[int]


@app.post("/prices")
def set_price() -> tuple[str, int]:
    price = request.get_json()
    with Session(engine) as session, session.begin():
        # The lock comes before the message.
        product = session.get(Product, price["item"], with_for_update=True) or abort(404)
        product.cents = price["cents"]
        send(session, "prices", product.item, price, type="price.changed")
    return "", 204


@app.post("/messages/prices")
@handler(engine)
def on_price(session: Session, message: Message) -> None:
    match message.body:
        case {"item": str(item), "cents": int(cents)} if cents > 0:
            session.add(PriceHistory(item=item, cents=cents))
            send(session, "announcements", message.key, message.body)
        case _:
            raise Reject("a price needs an item and cents above 0")
