"""A stock Ice for Python client that changes the graph at one node and at once publishes through another.

Each round creates, subscribes, links, unlinks, unsubscribes and destroys. Prints `wrong WHAT` for each event that did
not obey the change before it, and last `summary CHECKS WRONG SLOWEST_CHANGE_MS`.
"""
import argparse
import itertools
import threading
import time
import uuid

import Ice
import IceStorm

import peer
import Peer


class Receiver(Peer.Events):
    def __init__(self):
        self.texts, self.changed = set(), threading.Condition()

    def say(self, text, current=None):
        with self.changed:
            self.texts.add(text)
            self.changed.notify()

    def receives(self, text, seconds):
        with self.changed:
            return self.changed.wait_for(lambda: text in self.texts, seconds)


class Rounds:
    def __init__(self, ice, wait):
        self.receiver, self.wait = Receiver(), wait
        adapter = ice.createObjectAdapterWithEndpoints("", "tcp -h 127.0.0.1")
        self.subscriber = adapter.addWithUUID(self.receiver)
        adapter.activate()
        self.checks, self.slowest, self.wrong, self.unwanted = 0, 0, [], []

    def change(self, call, *args):
        begun = time.monotonic()
        result = call(*args)
        self.slowest = max(self.slowest, time.monotonic() - begun)
        return result

    def publish(self, publisher, after, wanted):
        self.checks += 1
        text = "event %d, after %s" % (self.checks, after)
        publisher.say(text)
        if not wanted:
            self.unwanted.append(text)
        elif not self.receiver.receives(text, self.wait):
            self.wrong.append(text)

    def run(self, manager, other):
        a, b = (self.change(manager.create, str(uuid.uuid4())).ice_endpoints(manager.ice_getEndpoints()) for _ in "ab")
        to_a, to_b = (Peer.EventsPrx.uncheckedCast(t.getPublisher().ice_endpoints(other.ice_getEndpoints())) for t in (a, b))
        self.change(b.subscribeAndGetPublisher, {}, self.subscriber)
        self.publish(to_b, "subscribe", True)
        self.change(a.link, b, 0)
        self.publish(to_a, "link", True)
        self.change(a.unlink, b)
        self.publish(to_a, "unlink", False)
        self.change(b.unsubscribe, self.subscriber)
        self.publish(to_b, "unsubscribe", False)
        self.change(a.destroy)
        try:
            self.publish(to_a, "destroy", False)
            self.wrong.append("event %d, after destroy" % self.checks)
        except Ice.ObjectNotExistException:
            pass


def run(ice, options):
    managers = [IceStorm.TopicManagerPrx.checkedCast(ice.stringToProxy(m)) for m in options.managers]
    rounds = Rounds(ice, options.wait)
    for pair in list(itertools.permutations(managers, 2)) * options.rounds:
        rounds.run(*pair)
    wrong = rounds.wrong + [text for text in rounds.unwanted if rounds.receiver.receives(text, 0)]
    for text in wrong:
        peer.say("wrong " + text)
    peer.say("summary %d %d %d" % (rounds.checks, len(wrong), 1000 * rounds.slowest))


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--rounds", type=int, default=5, help="rounds for each pair of nodes")
parser.add_argument("--wait", type=float, default=10, help="seconds after which an event counts as missed")
parser.add_argument("managers", nargs="+", metavar="PROXY", help="the topic manager of each node")
peer.main(parser, run)
