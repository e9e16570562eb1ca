"""Publishes with QoS 1 to the next node's client, which has a persistent session."""

from paho.mqtt import client as mqtt

from client import NODE, TIMEOUT, Client, record

NEXT_NODE = {"server-1": "server-2", "server-2": "server-3", "server-3": "server-1"}


class Application(Client):
    def __init__(self) -> None:
        self.session = mqtt.Client(NODE, clean_session=False)

    def start(self) -> None:
        self.session.on_connect = lambda *_: self.session.subscribe(NODE, qos=1)
        self.session.on_message = lambda _session, _data, message: record("done", message.payload.decode())
        self.session.reconnect_delay_set(1, 1)
        self.session.connect_async("mosquitto", keepalive=15)
        self.session.loop_start()

    def submit(self, item: str, seconds: int) -> None:
        message = self.session.publish(NEXT_NODE[NODE], item, qos=1)
        message.wait_for_publish(TIMEOUT)
        if not message.is_published():
            raise TimeoutError("no PUBACK")
