"""The only code that the proof of host loss adds to `django-admin startproject`."""

import time
import uuid

from django.contrib.auth.models import User
from django.http import HttpRequest, JsonResponse
from django.urls import path
from django.views.decorators.csrf import csrf_exempt


@csrf_exempt
def sign_up(request: HttpRequest) -> JsonResponse:
    """A POST adds a row each time it arrives, and answers late so that a fault interrupts it."""
    if request.method == "POST":
        User.objects.create(username=uuid.uuid4().hex, first_name=request.body.decode())
        time.sleep(3 if request.body.startswith(b"slow") else 0.2)
    return JsonResponse({"count": User.objects.count()})


def names(request: HttpRequest) -> JsonResponse:
    return JsonResponse(list(User.objects.values_list("first_name", flat=True)), safe=False)


urlpatterns = [path("", sign_up), path("names", names)]
