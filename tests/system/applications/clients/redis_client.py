"""Appends to a list on the master that Sentinel names, and waits for one replica."""

from redis.sentinel import Sentinel

from client import TIMEOUT, Client


class Application(Client):
    def __init__(self) -> None:
        self.sentinel = Sentinel([("redis", 26379)], socket_timeout=TIMEOUT)
        self.master = self.sentinel.master_for("main", decode_responses=True)

    def submit(self, item: str, seconds: int) -> None:
        _, replicas = self.master.pipeline(transaction=False).rpush("work", item).wait(1, 2000).execute()
        if replicas == 0:
            raise TimeoutError("no replica has the item")

    def stored(self) -> list[str]:
        return self.master.lrange("work", 0, -1)

    def leader(self) -> str:
        host, _ = self.sentinel.discover_master("main")
        return host.split(".")[0]
