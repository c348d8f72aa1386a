"""An Ice subscriber that serves every identity at one endpoint.

It prints `ready`, `received` when an event arrives, and `finished NAME` before it replies with success. When it is slow,
it queues its events and replies to one each second, so Ice does not hold the sender back.
"""

import argparse
import os
import queue
import re
import sys
import time
from typing import Any

import Ice

SUCCESS = (True, b"\x06\x00\x00\x00\x01\x01")  # a reply with an empty encapsulation
EVENT_NAME = re.compile(rb"(event-[0-9-]+)\n")


def say(line: str) -> None:
    os.write(sys.stdout.fileno(), f"{line}\n".encode())  # one write, so that threads do not mix their lines


class Servant(Ice.Blobject):
    def __init__(self, failing: bool) -> None:
        self.failing = failing
        self.jobs: queue.SimpleQueue[tuple[str, Any]] = queue.SimpleQueue()

    def ice_invoke(self, params: bytes, current: Any) -> Any:
        name = EVENT_NAME.search(bytes(params[:100]))
        if name is None:  # such as a ping
            return SUCCESS

        say("received")
        if self.failing:
            raise Ice.UnknownException("failing")
        reply = Ice.Future()
        self.jobs.put((name[1].decode(), reply))
        return reply


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("endpoint")
    parser.add_argument("behaviour", choices=["well", "slow", "failing"])
    options = parser.parse_args()

    ice = Ice.initialize(["subscriber", "--Ice.Warn.Dispatch=0"])
    adapter = ice.createObjectAdapterWithEndpoints("Subscriber", options.endpoint)
    servant = Servant(failing=options.behaviour == "failing")
    adapter.addDefaultServant(servant, "")
    adapter.activate()
    say("ready")

    while True:
        name, reply = servant.jobs.get()
        if options.behaviour == "slow":
            time.sleep(1)
        say(f"finished {name}")
        reply.set_result(SUCCESS)


main()
