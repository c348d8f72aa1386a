"""A client of IceStorm for Ice 3.7 and 3.8. It reads one command per line, and prints one line for each."""

import os
import shlex
import socket
import sys
import threading
import time
from typing import Any, Callable

import Ice
import IceStorm

EMPTY = b"\x06\x00\x00\x00\x01\x01"  # an encapsulation without parameters
PATIENCE = 40  # seconds


class Subscriber(Ice.Blobject):
    def __init__(self) -> None:
        self.events: list[str] = []
        self.hangs = False

    def ice_invoke(self, params: bytes, current: Any) -> tuple[bool, bytes]:
        if current.operation != "ice_ping":
            self.events.append(current.operation)
            if self.hangs:
                threading.Event().wait()
        return True, EMPTY


def wait_for(done: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE
    while not done() and time.monotonic() < deadline:
        time.sleep(0.05)


class Client:
    """Each public method is a command."""

    def __init__(self, args: list[str]) -> None:
        data = Ice.InitializationData()
        self.properties = data.properties = Ice.createProperties()
        defaults = ["Manager=IceStorm/TopicManager:tcp -h s1 -p 10000", "Sub.Endpoints=tcp", "Sub.ThreadPool.Size=3"]
        old = Ice.intVersion() < 30800
        if old and any("IceSSL" in arg for arg in args):
            defaults.append("Ice.Plugin.IceSSL=IceSSL:createIceSSL")
        for arg in defaults + args:
            self.properties.setProperty(*arg.split("=", 1))
        self.ice = Ice.initialize(data) if old else Ice.initialize(initData=data)
        self.manager = IceStorm.TopicManagerPrx.uncheckedCast(self.ice.propertyToProxy("Manager"))
        self.adapter = self.ice.createObjectAdapter("Sub")
        self.adapter.activate()
        self.servants: dict[str, Subscriber] = {}

    def _proxy(self, name: str) -> Any:
        if name not in self.servants:
            self.servants[name] = Subscriber()
            self.adapter.add(self.servants[name], Ice.stringToIdentity(name))
        return self.adapter.createProxy(Ice.stringToIdentity(name))

    def create(self, *names: str) -> None:
        for name in names:
            self.manager.create(name)

    def destroy(self, topic: str) -> None:
        self.manager.retrieve(topic).destroy()

    def link(self, source: str, target: str, cost: str) -> None:
        self.manager.retrieve(source).link(self.manager.retrieve(target), int(cost))

    def subscribe(self, topic: str, name: str, *qos: str) -> None:
        self.manager.retrieve(topic).subscribeAndGetPublisher(dict(q.split("=") for q in qos), self._proxy(name))

    def unsubscribe(self, topic: str, name: str) -> None:
        self.manager.retrieve(topic).unsubscribe(self._proxy(name))

    def hang(self, name: str) -> None:
        self.servants[name].hangs = True

    def publish(self, topic: str, count: str) -> None:
        publisher = self.manager.retrieve(topic).getPublisher()
        for _ in range(int(count)):
            publisher.ice_invoke("event", Ice.OperationMode.Normal, EMPTY)

    def received(self, name: str, count: str) -> int:
        """Waits for a total of count events, and returns the actual total."""
        wait_for(lambda: len(self.servants[name].events) >= int(count))
        return len(self.servants[name].events)

    def removed(self, topic: str, name: str) -> bool:
        """Waits for the removal of a subscriber, which IceStorm shows only after another event."""

        def gone() -> bool:
            self.publish(topic, "1")
            return name not in [i.name for i in self.manager.retrieve(topic).getSubscribers()]

        wait_for(gone)
        return gone()

    def state(self) -> str:
        return "; ".join(
            f"{name} {sorted(i.name for i in topic.getSubscribers())} {[k.cost for k in topic.getLinkInfoSeq()]}"
            for name, topic in sorted(self.manager.retrieveAll().items())
        )

    def addresses(self, name: str) -> str:
        topic = self.manager.retrieve(name)
        return "; ".join(
            p.ice_getAdapterId() or ":".join(e.toString().replace(" -t 60000", "") for e in p.ice_getEndpoints())
            for p in (topic, topic.getPublisher())
        )

    def upgrades(self, origin: str) -> bool:
        """Reports whether a page of this origin can open a WebSocket to the Publish adapter."""
        with socket.create_connection(("s1", 10001)) as s:
            s.sendall(
                "GET / HTTP/1.1\r\nHost: s1\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                f"Sec-WebSocket-Key: {'A' * 22}==\r\nOrigin: {origin}\r\n\r\n".encode()
            )
            return b" 101 " in s.recv(100)

    def _facet(self, name: str) -> Any:
        admin = self.properties.getPropertyWithDefault("Admin", "Box/admin:tcp -h s1 -p 9999")
        return self.ice.stringToProxy(admin).ice_facet(f"IceBox.Service.IceStorm.{name}")

    def change(self, name: str, value: str) -> str:
        facet = Ice.PropertiesAdminPrx.uncheckedCast(self._facet("Properties"))
        facet.setProperties({name: value})
        return repr(facet.getProperty(name))

    def views(self) -> str:
        """Returns the encoded lists of the disabled and the enabled metrics views."""
        _, result = self._facet("Metrics").ice_invoke("getMetricsViewNames", Ice.OperationMode.Normal, EMPTY)
        return repr(bytes(result)[len(EMPTY) :])


def main() -> None:
    client = Client(sys.argv[1:])
    print("ready", flush=True)
    for line in sys.stdin:
        command, *args = shlex.split(line)
        try:
            result = getattr(client, command)(*args)
        except IceStorm.BadQoS as e:
            result = f"BadQoS: {e.reason}"
        except Ice.Exception as e:
            print(e, file=sys.stderr)
            result = type(e).__name__
        print("ok" if result is None else result, flush=True)
    os._exit(0)  # a servant may hang


main()
