"""A service with 16 threads, which reads items from PostgreSQL through the default pool of SQLAlchemy."""

import os

from flask import Flask
from sqlalchemy import create_engine, text
from sqlalchemy.exc import SQLAlchemyError

application = Flask(__name__)
engine = create_engine(os.environ["DATABASE_URL"])


def item(number: int) -> tuple[str, int]:
    try:
        with engine.connect() as connection:
            return str(connection.scalar(text("select :number"), {"number": number})), 200
    except SQLAlchemyError:
        return "the database is unavailable", 503


def health() -> str:
    return "ok"


application.add_url_rule("/items/<int:number>", view_func=item)
application.add_url_rule("/healthz", view_func=health)
