"""notes.py as a Django site with persistent database connections, set up as the manual advises."""

import time

import dj_database_url
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import connection
from django.http import HttpRequest, HttpResponse
from django.urls import path

# The time between a request's two queries.
WORK_SECONDS = 0.05

DATABASE = {"CONN_MAX_AGE": 600, "CONN_HEALTH_CHECKS": True, "ATOMIC_REQUESTS": True}
settings.configure(
    ALLOWED_HOSTS=["*"],
    DATABASES={"default": dj_database_url.config() | DATABASE},
    ROOT_URLCONF=__name__,
    SECRET_KEY="unused",
)


def notes(request: HttpRequest) -> HttpResponse:
    with connection.cursor() as cursor:
        if request.body:
            cursor.execute("INSERT INTO notes VALUES (%s)", [request.body.decode()])
            time.sleep(WORK_SECONDS)
        cursor.execute("SELECT note FROM notes")
        return HttpResponse("\n".join(row[0] for row in cursor))


urlpatterns = [path("notes", notes), path("", lambda _: HttpResponse())]
application = get_wsgi_application()
