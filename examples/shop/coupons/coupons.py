"""The coupon service. It issues a coupon for each paid order, and withdraws it after a refund.

`handler` and `send` come from relmq.py."""
import os
import secrets

from flask import Flask
from sqlalchemy import URL, create_engine, update
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

from relmq import Message, Reject, handler, send

app = Flask(__name__)
engine = create_engine(URL.create("mysql+pymysql", "coupons_app", os.environ["DB_PASSWORD"], "127.0.0.1",
                                  int(os.environ["DB_PORT"]), "shop_coupons"), pool_pre_ping=True)


class Base(DeclarativeBase):
    pass


class Campaign(Base):
    __tablename__ = "campaigns"
    country: Mapped[str] = mapped_column(primary_key=True)
    percent: Mapped[int]


class Coupon(Base):
    __tablename__ = "coupons"
    code: Mapped[str] = mapped_column(primary_key=True)
    order_id: Mapped[int]
    percent: Mapped[int]
    is_valid: Mapped[bool] = mapped_column(default=True)


def issue(session: Session, key: str, order_id: int, country: str) -> None:
    campaign = session.get(Campaign, country)
    if campaign is None:
        raise LookupError(f"no campaign for {country}")  # any exception answers 500, so relmq tries again

    code = secrets.token_hex(5).upper()
    session.add(Coupon(code=code, order_id=order_id, percent=campaign.percent))
    send(session, "coupon.issued", key, {"order_id": order_id, "code": code}, exchange="shop", type="coupon.issued")


@app.post("/messages")
@handler(engine)
def on_order(session: Session, message: Message) -> None:
    match message.type, message.body:
        case "order.paid", {"order_id": int(order_id), "country": str(country)}:
            issue(session, message.key, order_id, country)
        case "order.refunded", {"order_id": int(order_id)}:
            session.execute(update(Coupon).where(Coupon.order_id == order_id).values(is_valid=False))
        case _:
            raise Reject(f"an event of the type '{message.type}' is unknown, or lacks a field")
