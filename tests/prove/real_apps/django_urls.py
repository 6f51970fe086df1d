"""The only code that the proof adds to `django-admin startproject`: uploads for admins."""

from django.contrib import admin
from django.contrib.admin.views.decorators import staff_member_required
from django.core.files.storage import default_storage
from django.http import FileResponse, HttpRequest, HttpResponse
from django.shortcuts import redirect
from django.template import RequestContext, Template
from django.urls import path


@staff_member_required
def upload(request: HttpRequest) -> HttpResponse:
    if request.method != "POST":
        return HttpResponse(Template("{% csrf_token %}").render(RequestContext(request)))
    file = request.FILES["file"]
    return redirect(download, default_storage.save(file.name, file))


@staff_member_required
def download(request: HttpRequest, name: str) -> FileResponse:
    """Raises for a missing file, which gives the proof a traceback to search for."""
    return FileResponse(default_storage.open(name))


urlpatterns = [
    path("admin/", admin.site.urls),
    path("files/", upload),
    path("files/<name>", download),
]
