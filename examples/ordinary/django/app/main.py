"""A service that reads items from PostgreSQL, with the usual settings of Django."""

import os

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import connection
from django.http import HttpRequest, JsonResponse
from django.urls import path

DATABASE = {
    "ENGINE": "django.db.backends.postgresql",
    "HOST": os.environ["DB_HOST"],
    "NAME": "postgres",
    "USER": "app",
    "CONN_MAX_AGE": 60,
}
settings.configure(
    ROOT_URLCONF=__name__,
    ALLOWED_HOSTS=["*"],
    SECRET_KEY="test",
    MIDDLEWARE=["django.middleware.common.CommonMiddleware"],
    DATABASES={"default": DATABASE},
)


def item(request: HttpRequest, number: int) -> JsonResponse:
    with connection.cursor() as cursor:
        cursor.execute("select %s, now()::text", [number])
        return JsonResponse({"item": cursor.fetchone()})


def health(request: HttpRequest) -> JsonResponse:
    return JsonResponse({})


urlpatterns = [path("items/<int:number>", item), path("healthz", health)]
application = get_wsgi_application()
