import os
from decimal import Decimal

from sqlalchemy import JSON, ForeignKey, Numeric, String, create_engine, inspect, make_url, select
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, relationship


class Base(DeclarativeBase):
    pass


class Customer(Base):
    __tablename__ = "alchemy_customers"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str] = mapped_column(String(50), unique=True)
    orders: Mapped[list["Order"]] = relationship()


class Order(Base):
    __tablename__ = "alchemy_orders"
    id: Mapped[int] = mapped_column(primary_key=True)
    customer_id: Mapped[int] = mapped_column(ForeignKey("alchemy_customers.id"))
    price: Mapped[Decimal] = mapped_column(Numeric(10, 2))
    data: Mapped[dict] = mapped_column(JSON)


url = make_url(os.environ["SQLALCHEMY_URL"]).set(database="clients")
engine = create_engine(url, pool_pre_ping=True)
Base.metadata.drop_all(engine)
Base.metadata.create_all(engine)
with Session(engine) as session:
    session.add(Customer(name="a", orders=[Order(price=Decimal("9.99"), data={"a": 1})]))
    session.commit()
with Session(engine) as session:
    order = session.scalars(select(Order).join(Customer, Customer.id == Order.customer_id)).one()
    assert (order.price, order.data) == (Decimal("9.99"), {"a": 1})
    session.add(Customer(name="a"))
    try:
        session.commit()
        raise AssertionError("a duplicate was accepted")
    except IntegrityError:
        session.rollback()
assert {"alchemy_customers", "alchemy_orders"} <= set(inspect(engine).get_table_names())
