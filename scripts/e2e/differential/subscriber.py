"""A subscriber for Ice 3.7 and 3.8 that works on the events of icepeer for a given time.

It prints `ready`, and `event TOPIC NUMBER` when an undamaged event arrives. During its long event it prints `working`
every second, and then `finished`. After a line on stdin, the other events take no time. It exits when stdin ends.
"""

import argparse
import faulthandler
import os
import queue
import struct
import sys
import threading
import time
import zlib
from typing import Any

import Ice
import IceStorm

SUCCESS = (True, b"\x06\x00\x00\x00\x01\x01")  # a reply with an empty encapsulation


def say(line: str) -> None:
    os.write(sys.stdout.fileno(), f"{line}\n".encode())  # one write, so that threads do not mix their lines


def number_of(params: bytes) -> int | None:
    """Returns the number of an event, or None if it is damaged. scripts/peers/cpp/event.h has the format."""
    sequence = params[6:]
    body = sequence[5:] if sequence[0] == 255 else sequence[1:]
    _, number, _, checksum = struct.unpack_from("<qIHH", body)
    if zlib.crc32(body[:14] + body[16:]) & 0xFFFF != checksum:
        return None
    return int(number)


class Servant(Ice.Blobject):
    """Serves all topics. The name in its identity is the topic's."""

    def __init__(self, options: argparse.Namespace) -> None:
        self.work_seconds: float = options.work
        self.long_seconds: float = options.long_work
        self.long_event: str | None = options.long_event
        self.asynchronous: bool = options.asynchronous
        self.jobs: queue.SimpleQueue[tuple[str, Any]] = queue.SimpleQueue()
        threading.Thread(target=self.do_jobs, daemon=True).start()

    def ice_invoke(self, params: bytes, current: Any) -> Any:
        if current.operation == "ice_ping":
            return SUCCESS
        number = number_of(bytes(params))
        if number is None:
            return SUCCESS
        event = f"{current.id.name} {number}"
        say(f"event {event}")
        if self.asynchronous:
            reply = Ice.Future()
            self.jobs.put((event, reply))
            return reply
        self.work(event)
        return SUCCESS

    def do_jobs(self) -> None:
        while True:
            event, reply = self.jobs.get()
            self.work(event)
            reply.set_result(SUCCESS)

    def work(self, event: str) -> None:
        if event == self.long_event:
            self.long_event = None  # a repeat takes the usual time, so that the case ends
            self.work_long()
        elif self.work_seconds > 0:
            time.sleep(self.work_seconds)

    def work_long(self) -> None:
        end = time.monotonic() + self.long_seconds
        while (left := end - time.monotonic()) > 0:
            say("working")
            time.sleep(min(left, 1))
        say("finished")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--config", required=True, help="a file of Ice properties")
    parser.add_argument("--manager", required=True)
    parser.add_argument("--endpoint", required=True)
    parser.add_argument("--threads", default="1")
    parser.add_argument("--retry-count", default="0")
    parser.add_argument("--asynchronous", action="store_true", help="one further thread does the work and replies")
    parser.add_argument("--work", type=float, default=0, metavar="SECONDS")
    parser.add_argument("--long-event", metavar="'TOPIC NUMBER'")
    parser.add_argument("--long-work", type=float, default=0, metavar="SECONDS")
    parser.add_argument("subscriptions", nargs="+", metavar="TOPIC=MODE")
    return parser.parse_args()


def main() -> None:
    faulthandler.enable()
    options = parse_options()
    ice = Ice.initialize(["subscriber", f"--Ice.Config={options.config}", f"--Ice.ThreadPool.Server.Size={options.threads}"])
    manager = IceStorm.TopicManagerPrx.uncheckedCast(ice.stringToProxy(options.manager))
    adapter = ice.createObjectAdapterWithEndpoints("Subscriber", options.endpoint)
    adapter.activate()
    servant = Servant(options)
    for subscription in options.subscriptions:
        topic, mode = subscription.split("=")
        proxy = adapter.add(servant, Ice.stringToIdentity(topic))
        proxies = {"twoway": proxy, "ordered": proxy, "oneway": proxy.ice_oneway(), "batch": proxy.ice_batchOneway()}
        qos = {"retryCount": options.retry_count}
        if mode == "ordered":
            qos["reliability"] = "ordered"
        manager.retrieve(topic).subscribeAndGetPublisher(qos, proxies[mode])
    say("ready")
    for _ in sys.stdin:
        servant.work_seconds = 0
    os._exit(0)  # a thread may still be working


main()
