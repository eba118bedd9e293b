"""The blog's only table."""

from django.db import models


class Visit(models.Model):
    pass
