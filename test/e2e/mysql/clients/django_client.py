import os

import pymysql

# Django asks for the version of mysqlclient, which needs a compiler.
pymysql.version_info = (2, 2, 7, "final", 0)
pymysql.install_as_MySQLdb()

import django
from django.conf import settings

settings.configure(
    INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth", "django.contrib.sessions"],
    DATABASES={
        "default": {
            "ENGINE": "django.db.backends.mysql",
            "NAME": "clients",
            "USER": os.environ["MYSQL_USER"],
            "PASSWORD": os.environ["MYSQL_PASSWORD"],
            "HOST": os.environ["MYSQL_HOST"],
            "PORT": os.environ["MYSQL_TCP_PORT"],
            "OPTIONS": {"ssl": {"ca": os.environ["MYSQL_CA"]}},
        }
    },
    DEFAULT_AUTO_FIELD="django.db.models.BigAutoField",
    USE_TZ=True,
)
django.setup()

from django.contrib.auth.models import Group, User
from django.core.management import call_command
from django.db import IntegrityError, transaction
from django.db.models.functions import TruncDay
from django.utils import timezone

call_command("migrate", verbosity=0)
User.objects.all().delete()
with transaction.atomic():
    user = User.objects.create_user("a", password="b")
    user.groups.add(Group.objects.get_or_create(name="g")[0])
try:
    with transaction.atomic():
        User.objects.create_user("a")
    raise AssertionError("a duplicate was accepted")
except IntegrityError:
    pass
with timezone.override("Europe/Berlin"):
    # This needs the time zone tables.
    assert User.objects.annotate(day=TruncDay("date_joined")).get().day is not None
