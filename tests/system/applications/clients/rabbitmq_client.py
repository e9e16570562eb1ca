"""Publishes to a quorum queue with confirms, and consumes it with acknowledgements."""

import pika
from pika.adapters.blocking_connection import BlockingChannel

from client import PASSWORD, TIMEOUT, Client, keep_running, record


def open_channel() -> BlockingChannel:
    url = f"amqp://app:{PASSWORD}@rabbitmq/?heartbeat=15&socket_timeout={TIMEOUT}"
    channel = pika.BlockingConnection(pika.URLParameters(url)).channel()
    channel.queue_declare("work", durable=True, arguments={"x-queue-type": "quorum"})
    return channel


def consume() -> None:
    channel = open_channel()
    with channel.connection:
        channel.basic_qos(prefetch_count=1)
        for delivery, _, body in channel.consume("work"):
            record("done", body.decode())
            channel.basic_ack(delivery.delivery_tag)


class Application(Client):
    channel: BlockingChannel | None = None

    def start(self) -> None:
        keep_running(consume)

    def submit(self, item: str, seconds: int) -> None:
        if self.channel is None or not self.channel.is_open:
            channel = open_channel()
            channel.confirm_delivery()
            self.channel = channel
        self.channel.basic_publish("", "work", item, pika.BasicProperties(delivery_mode=2), mandatory=True)
