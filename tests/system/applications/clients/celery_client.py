"""Sends tasks. The workers report them to the webhook."""

from celery import Celery

from client import TIMEOUT, Client


class Application(Client):
    interval = 1

    def __init__(self) -> None:
        self.app = Celery(broker="redis://broker")
        self.app.conf.broker_transport_options = {
            "socket_timeout": TIMEOUT,
            "socket_connect_timeout": TIMEOUT,
            "max_retries": 0,
        }

    def duration(self, number: int) -> int:
        return 20 if number % 10 == 0 else 0

    def submit(self, item: str, seconds: int) -> None:
        self.app.send_task("tasks.work", (item, seconds), retry=False)
