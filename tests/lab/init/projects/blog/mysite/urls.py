"""A page that counts its visits and shows two variables."""

import os

from django.http import HttpResponse
from django.urls import path

from .models import Visit


def home(_request):
    Visit.objects.create()
    greeting, token = os.environ.get("GREETING", "hello"), os.environ.get("API_TOKEN", "no token")
    return HttpResponse(f"visit {Visit.objects.count()}: {greeting}, {token}")


urlpatterns = [path("", home), path("scheme", lambda request: HttpResponse(request.scheme))]
