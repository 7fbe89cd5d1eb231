# Only the image has the libraries, so their types are unknown here.
# mypy: disable-error-code="misc, untyped-decorator, no-any-return"
import logging
import os
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Annotated

import uvicorn
from fastapi import Depends, FastAPI, HTTPException, Query, Request
from fastapi.responses import JSONResponse
from pydantic import BaseModel, ConfigDict, Field
from sqlalchemy import create_engine, func, select, text
from sqlalchemy.exc import SQLAlchemyError
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

log = logging.getLogger(__name__)
engine = create_engine(
    os.environ.get("DATABASE_URL", "postgresql://app@postgres:5432/postgres"),
    pool_pre_ping=True,
    pool_timeout=2,
    connect_args={"connect_timeout": 2, "tcp_user_timeout": 5000},
)


class Base(DeclarativeBase):
    pass


class Item(Base):
    __tablename__ = "items"
    id: Mapped[int] = mapped_column(primary_key=True)
    title: Mapped[str]
    description: Mapped[str | None]
    created_at: Mapped[datetime] = mapped_column(default=lambda: datetime.now(UTC))


class ItemCreate(BaseModel):
    title: str = Field(min_length=1, max_length=255)
    description: str | None = Field(default=None, max_length=255)


class ItemPublic(ItemCreate):
    model_config = ConfigDict(from_attributes=True)
    id: int
    created_at: datetime


class ItemsPublic(BaseModel):
    data: list[ItemPublic]
    count: int


def unit_of_work() -> Iterator[Session]:
    with Session(engine) as session, session.begin():
        yield session


if os.environ.get("VARIANT") == "fixed":
    Database = Annotated[Session, Depends(unit_of_work, scope="function")]
else:
    Database = Annotated[Session, Depends(unit_of_work)]

app = FastAPI(title="Items")


@app.exception_handler(SQLAlchemyError)
async def unavailable(_: Request, error: SQLAlchemyError) -> JSONResponse:
    log.warning("database is unavailable: %s", type(error).__name__)
    return JSONResponse({"detail": "Unavailable"}, 503)


@app.get("/healthz", include_in_schema=False)
async def health() -> str:
    return "ok"


@app.post("/items", status_code=201)
def create_item(new: ItemCreate, database: Database) -> ItemPublic:
    item = Item(**new.model_dump())
    database.add(item)
    database.flush()
    return ItemPublic.model_validate(item)


@app.get("/items")
def read_items(database: Database, skip: Annotated[int, Query(ge=0)] = 0, limit: Annotated[int, Query(ge=1, le=100)] = 20) -> ItemsPublic:
    items = database.scalars(select(Item).order_by(Item.id).offset(skip).limit(limit)).all()
    return ItemsPublic(data=items, count=database.scalar(select(func.count(Item.id))))


@app.get("/items/{item_id}")
def read_item(item_id: int, database: Database) -> ItemPublic:
    item = database.get(Item, item_id)
    if item is None:
        raise HTTPException(404, "Item not found")
    return ItemPublic.model_validate(item)


while True:
    try:
        with engine.begin() as connection:
            connection.execute(text("SELECT pg_advisory_xact_lock(1)"))
            Base.metadata.create_all(connection)
        break
    except SQLAlchemyError:
        log.warning("waiting for the database")
        time.sleep(1)
uvicorn.run(app, host=os.environ.get("HOST", "0.0.0.0"), port=int(os.environ.get("PORT", "8080")), access_log=False, timeout_keep_alive=75)
