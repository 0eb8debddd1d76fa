"""The site's routes."""

from django.urls import path
from polls import views

urlpatterns = [path("vote/<choice>/", views.vote)]
