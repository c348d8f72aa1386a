"""Exchanges random values with floe's Slice codec: values.py Values.ice SEED ROUNDS

For each call it prints a line of JSON with the values, as the command line and as a node shows them, and Ice's encoding
of them. It then reads floe's encoding, in base64, and exits unless Ice decodes that to the same values. An empty line
skips this check.
"""

import base64
import contextlib
import importlib
import json
import math
import random
import struct
import sys
from typing import Any, Callable

Ice: Any = importlib.import_module("Ice")  # it has no type annotations
Ice.loadSlice("", [sys.argv[1]])
V: Any = importlib.import_module("Values")
rng = random.Random(int(sys.argv[2]))
communicator = Ice.initialize()

# A generator returns a value for Ice, and the JSON that floe should show for it.
Pair = tuple[Any, Any]
Generator = Callable[[], Pair]


def same(value: Any) -> Pair:
    return value, value


def boolean() -> Pair:
    return same(rng.random() < 0.5)


def integer(low: int, high: int) -> Generator:
    return lambda: same(rng.choice([low, high, 0, 3, rng.randint(low, high), rng.randint(low, high)]))


class Long(int):
    """A number that a node shows as a string."""


def int64() -> Pair:
    value = integer(-1 << 63, (1 << 63) - 1)()[0]
    return value, Long(value)


def for_node(shown: Any) -> Any:
    """Returns what a node shows in place of the command line's JSON."""
    if isinstance(shown, list):
        return [for_node(v) for v in shown]
    if isinstance(shown, dict):
        unset = {"size": None, "unit": None} if shown.get("@type") == "::Values::Preset" else {}
        return unset | {name: for_node(v) for name, v in shown.items()}
    return str(shown) if isinstance(shown, Long) else shown


def single() -> Pair:
    return same(float(f"{rng.uniform(-1, 1):.5f}e{rng.randint(-30, 30)}"))  # a float keeps six digits


def double() -> Pair:
    value = struct.unpack("d", rng.randbytes(8))[0]
    if math.isfinite(value) and rng.random() < 0.8:
        return same(value)
    return rng.choice([(math.nan, "NaN"), (math.inf, "Infinity"), (-math.inf, "-Infinity"), (48.0, 48)])


def string() -> Pair:
    return same("".join(rng.choices('ab "\\\n\x01<ü€😀', k=rng.choice([0, 1, 5, 5, 300]))))


def blob() -> Pair:
    value = rng.randbytes(rng.choice([0, 3, 254, 255]))
    return value, base64.b64encode(value).decode()


def proxy() -> Pair:
    text = rng.choice(["", "a/b -f c -o:tcp -h 127.0.0.1 -p 1 -z:udp -h 127.0.0.1 -p 2", '"a b"@c', "a -s"])
    value = V.SinkPrx.uncheckedCast(communicator.stringToProxy(text))
    if value is None:
        return None, None
    value = value.ice_encodingVersion(Ice.Encoding_1_0)  # all that encoding 1.0 can express
    return value, str(value)


def enum(*values: Any) -> Generator:
    return lambda: rng.choice([(value, value.name) for value in values])


def record(make: Any, **members: Generator) -> Generator:
    def generate() -> Pair:
        pairs = {name: member() for name, member in members.items()}
        return make(*(p[0] for p in pairs.values())), {name: p[1] for name, p in pairs.items() if p[0] is not Ice.Unset}
    return generate


def sequence(element: Generator, longest: int = 260) -> Generator:
    def generate() -> Pair:
        pairs = [element() for _ in range(rng.choice([0, 1, 2, 3, longest]))]
        return [p[0] for p in pairs], [p[1] for p in pairs]
    return generate


def dictionary(key: Generator, value: Generator) -> Generator:
    def generate() -> Pair:
        keys = dict(key() for _ in range(rng.choice([0, 1, 20])))
        values = {k: value() for k in keys}
        shown: Any = {s if isinstance(s, str) else json.dumps(s): values[k][1] for k, s in keys.items()}
        if key is point:
            shown = [{"key": s, "value": values[k][1]} for k, s in keys.items()]
        return {k: v[0] for k, v in values.items()}, shown
    return generate


def optional(value: Generator) -> Generator:
    return lambda: value() if rng.random() < 0.6 else (Ice.Unset, None)


def parameters(*types: Generator) -> Generator:
    return record(lambda *values: values, **{chr(ord("a") + i): t for i, t in enumerate(types)})


def graph() -> Pair:
    """Returns parameters with instances that are shared and form cycles."""
    nodes = [rng.choice([V.Node, V.Branch, V.Leaf])() for _ in range(6)]
    members: dict[int, dict[str, Any]] = {}

    def node() -> Pair:
        return same(rng.choice([None, *nodes]))

    for n in nodes:
        types = {"id": int32, "next": node, "note": optional(string), "at": optional(point), "other": node,
                 "weight": optional(int64)}
        members[id(n)] = record(n.__init__, **{name: t for name, t in types.items() if hasattr(n, name)})()[1]
    shown: dict[int, dict[str, Any]] = {}
    references: list[tuple[int, dict[str, int]]] = []

    def show(value: Any) -> Any:
        if not isinstance(value, V.Node):
            return value
        if id(value) in shown:
            references.append((id(value), {}))
            return references[-1][1]
        out = shown[id(value)] = {"@type": value.ice_id()}
        out.update({name: show(member) for name, member in members[id(value)].items()})
        return out

    a, b = sequence(node, 4)()[0], node()[0]
    args = {"a": [show(n) for n in a], "b": show(b)}
    shared = [key for key in shown if key in dict(references)]
    for key, reference in references:
        reference["@ref"] = shown[key]["@id"] = shared.index(key) + 1
    return (a, b), args


def preset() -> Pair:
    value, shown = record(V.Preset, size=optional(int64), unit=optional(string), at=optional(point))()
    return value, {"@type": value.ice_id(), **shown}


byte = integer(0, 255)
int16, int32 = (integer(-1 << bits, (1 << bits) - 1) for bits in (15, 31))
colour, small = enum(V.Colour.red, V.Colour.green, V.Colour.blue), enum(V.Small.no, V.Small.yes)
point, flag = record(V.Point, x=int16, y=int32), record(V.Flag, on=boolean)
label = record(V.Label, text=string, colour=colour, at=point)
OPERATIONS = {
    "basics": parameters(boolean, byte, int16, int32, int64, single, double, string),
    "compounds": parameters(small, enum(V.Medium.low, V.Medium.high), label, sequence(sequence(point), 4),
                            dictionary(string, label), dictionary(point, string), dictionary(colour, blob),
                            dictionary(boolean, byte), proxy),
    "optionals": parameters(optional(boolean), int32, *map(optional, [
        byte, int16, int32, int64, single, double, string, colour, point, label, blob, sequence(boolean),
        sequence(flag), sequence(point), sequence(small), dictionary(int64, double), dictionary(string, label), proxy,
        flag])),
    "compact": graph,
    "sliced": graph,
    "defaults": parameters(preset),
}
BUILT_IN = {"ice_ping": {}, "ice_id": {}, "ice_ids": {}, "ice_isA": {"id": "::Values::Sink"}}
received: list[Any] = []


def receive_bytes(_: Any, data: bytes, current: Any) -> tuple[bool, bytes]:
    received.append((bytes(data), current.mode))
    return True, b""


def describe(value: Any, seen: dict[int, int]) -> Any:
    """Returns a comparable form of a value. Ice's own repr rounds the numbers in a struct, and fails for Unset."""
    if value is Ice.Unset:
        return "unset"
    if isinstance(value, (list, tuple)):
        return [describe(v, seen) for v in value]
    if isinstance(value, dict):
        return describe(list(value.items()), seen)
    if isinstance(value, V.Node):
        if id(value) in seen:
            return seen[id(value)]
        seen[id(value)] = len(seen)
        return [value.ice_id(), describe(sorted(vars(value).items()), seen)]
    return describe(vars(value), seen) if isinstance(value, (V.Point, V.Flag, V.Label, V.Preset)) else repr(value)


def receive_values(_: Any, *args: Any) -> None:
    received.append(describe(args[:-1], {}))


def exchange(name: str, args: Any) -> tuple[Any, bytes]:
    """Prints the call that was received last, and returns its mode and floe's encoding."""
    data, mode = received.pop()
    call = {"operation": name, "mode": mode.value, "data": base64.b64encode(data).decode()}
    print(json.dumps(call | {"args": args, "nodeArgs": for_node(args)}), flush=True)
    return mode, base64.b64decode(input())


def main() -> None:
    adapter = communicator.createObjectAdapter("")
    raw = V.SinkPrx.uncheckedCast(adapter.addWithUUID(type("Raw", (Ice.Blobject,), {"ice_invoke": receive_bytes})()))
    typed = adapter.addWithUUID(type("Typed", (V.Sink,), dict.fromkeys(OPERATIONS, receive_values))())
    calls = [(name, Ice.Encoding_1_1) for name in OPERATIONS] + [(name, Ice.Encoding_1_0) for name in ("basics", "compounds")]
    for name, encoding in calls * int(sys.argv[3]):
        values, args = OPERATIONS[name]()
        getattr(raw.ice_encodingVersion(encoding), name)(*values)
        mode, encoded = exchange(name, args)
        if encoded:
            typed.ice_invoke(name, mode, encoded)
            getattr(V.SinkPrx.uncheckedCast(typed), name)(*values)
            want, got = received.pop(), received.pop()
            if got != want:
                sys.exit(f"{name}: Ice decoded {got}, want {want}")

    for name, args in BUILT_IN.items():
        with contextlib.suppress(Ice.MarshalException):  # the raw servant returns no result
            getattr(raw, name)(*args.values())
        mode, encoded = exchange(name, args)
        if encoded and not typed.ice_invoke(name, mode, encoded)[0]:
            sys.exit(f"{name} failed")


with communicator:
    main()
