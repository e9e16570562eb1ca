"""Publishes to a stream with three replicas, and pulls from a durable consumer.

Debian has no Python client for NATS, so this calls the C client.
"""

import json
from ctypes import CDLL, POINTER, Structure, byref, c_char_p, c_int, c_int64, c_void_p
from typing import Any

from client import TIMEOUT, Client, keep_running, record

MILLISECONDS = c_int64(TIMEOUT * 1000)
library = CDLL("libnats.so.3.4")
library.natsStatus_GetText.restype = c_char_p
library.natsMsg_GetData.restype = c_char_p


class MessageList(Structure):
    _fields_ = [("messages", POINTER(c_void_p)), ("count", c_int)]


def call(function: str, *arguments: object) -> None:
    if status := library[function](*arguments):
        raise ConnectionError(f"{function}: {library.natsStatus_GetText(status).decode()}")


def create(function: str, *arguments: object) -> c_void_p:
    """Calls a function that returns an object through its first parameter."""
    result = c_void_p()
    call(function, byref(result), *arguments)
    return result


class Application(Client):
    def __init__(self) -> None:
        options = create("natsOptions_Create")
        call("natsOptions_SetURL", options, b"nats://nats:4222")
        call("natsOptions_SetMaxReconnect", options, 1_000_000)
        call("natsOptions_SetPingInterval", options, MILLISECONDS)
        call("natsOptions_SetRetryOnFailedConnect", options, True, None, None)
        self.connection = create("natsConnection_Connect", options)
        self.stream = create("natsConnection_JetStream", self.connection, None)
        self.subscription: c_void_p | None = None

    def request(self, operation: str, **body: object) -> dict[str, Any]:
        subject = f"$JS.API.{operation}".encode()
        reply = create("natsConnection_RequestString", self.connection, subject, json.dumps(body).encode(), MILLISECONDS)
        answer = json.loads(library.natsMsg_GetData(reply))
        library.natsMsg_Destroy(reply)
        return answer

    def start(self) -> None:
        keep_running(self.consume)

    def consume(self) -> None:
        if self.subscription is None:
            self.request("STREAM.CREATE.work", name="work", subjects=["work"], num_replicas=3)
            self.subscription = create("js_PullSubscribe", self.stream, b"work", b"workers", None, None, None)
        batch = MessageList()
        call("natsSubscription_Fetch", byref(batch), self.subscription, 1, MILLISECONDS, None)
        try:
            message = c_void_p(batch.messages[0])
            record("done", library.natsMsg_GetData(message).decode())
            call("natsMsg_Ack", message, None)
        finally:
            library.natsMsgList_Destroy(byref(batch))

    def submit(self, item: str, seconds: int) -> None:
        library.jsPubAck_Destroy(create("js_Publish", self.stream, b"work", item.encode(), len(item), None, None))

    def leader(self) -> str:
        return self.request("STREAM.INFO.work")["cluster"]["leader"]
