"""A Celery application with two daily tasks, which are due at the Unix time in $DUE."""
import os
import time
from pathlib import Path

from celery import Celery
from celery.schedules import crontab

Path("pid").write_text(str(os.getpid()))
due = time.gmtime(int(os.environ["DUE"]))
daily = crontab(hour=due.tm_hour, minute=due.tm_min)

app = Celery("shop", broker="memory://")
app.config_from_object("django.conf:settings", namespace="CELERY")
app.conf.beat_schedule = {
    "invoices": {"task": "send_invoices", "schedule": daily},
    "reminders": {"task": "send_reminders", "schedule": daily},
    "tick": {"task": "tick", "schedule": 1},  # shows that beat has checked its schedule
}
