"""What the clients of all applications share."""

import os
import sys
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable

NODE = os.environ["NODE"]
PASSWORD = "only-for-a-lab"
TIMEOUT = 5
# A client ends when its node stops, so each process has its own name.
NAME = f"{NODE}/{time.time_ns():x}"


def record(kind: str, item: str) -> None:
    """Appends to the ledger, which is on the lab's host and so outlasts every fault. See ledger.py."""
    with open("/results/ledger", "a") as ledger:
        ledger.write(f"{time.time():.3f} {NAME} {kind} {item}\n")


def log(error: Exception) -> None:
    print(time.strftime("%T"), repr(error), file=sys.stderr, flush=True)


def keep_running(action: Callable[[], None]) -> None:
    def repeat() -> None:
        while True:
            try:
                action()
            except Exception as error:
                log(error)
                time.sleep(0.5)

    threading.Thread(target=repeat, daemon=True).start()


class Client(ABC):
    """Keeps its connections open, and never submits an item twice."""

    interval = 0.5

    def start(self) -> None:
        """Starts the consumer, if the application has one."""

    def duration(self, number: int) -> int:
        """The seconds that the item with this number takes to process."""
        return 0

    @abstractmethod
    def submit(self, item: str, seconds: int) -> None:
        """Returns once the application has acknowledged the item."""

    def stored(self) -> list[str]:
        """Every copy of every item in a database. A queue's consumers record theirs as 'done' instead."""
        return []
