"""Uploads files through the ingress. An item is stored if the database lists it and the shared volume has its content."""

import os
import xmlrpc.client
from typing import Any
from urllib.parse import urlsplit

import urllib3

from client import PASSWORD, TIMEOUT, Client


class Application(Client):
    interval = 1

    def __init__(self) -> None:
        self.pool = urllib3.HTTPConnectionPool(
            os.environ["INGRESS"], headers={"Host": "wordpress.test"}, timeout=TIMEOUT, retries=False
        )

    def call(self, method: str, **fields: object) -> Any:
        body = xmlrpc.client.dumps((1, "admin", PASSWORD, fields), method)
        response = self.pool.urlopen("POST", "/xmlrpc.php", body=body)
        if response.status != 200:
            raise ConnectionError(f"status {response.status}")
        return xmlrpc.client.loads(response.data)[0][0]

    def submit(self, item: str, seconds: int) -> None:
        self.call("wp.uploadFile", name=f"{item}.txt", type="text/plain", bits=item.encode())

    def stored(self) -> list[str]:
        links: dict[str, str] = {}
        offset = 0
        # Pages overlap, because uploads continue and those of one second have no fixed order.
        while page := self.call("wp.getMediaLibrary", number=200, offset=offset):
            links |= {file["attachment_id"]: file["link"] for file in page}
            offset += 180
        responses = [self.pool.urlopen("GET", urlsplit(link).path) for link in links.values()]
        return [response.data.decode() for response in responses if response.status == 200]
