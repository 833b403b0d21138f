"""The Django settings of shop.py, to which the test appends those of the guide."""
from pathlib import Path

SECRET_KEY = "test"
TIME_ZONE = "UTC"
USE_TZ = True
INSTALLED_APPS: list[str] = []
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": Path(__file__).with_name("shop.db")}}
