// The types that scripts/peers/py/values.py sends and receives.
#pragma once

module Values
{
    enum Colour { red, green = 200, blue = 40000 }
    enum Small { no, yes }
    enum Medium { low, high = 127 }
    struct Point { short x; int y; }
    struct Flag { bool on; }
    struct Label { string text; Colour colour; Point at; }
    sequence<byte> Bytes;
    sequence<bool> Bools;
    sequence<Flag> Flags;
    sequence<Point> Points;
    sequence<Points> Paths;
    sequence<Small> Smalls;
    dictionary<string, Label> Labels;
    dictionary<long, double> Samples;
    dictionary<Point, string> Places;
    dictionary<Colour, Bytes> Palette;
    dictionary<bool, byte> Truths;

    class Node { int id; Node next; optional(31) string note; optional(2) Point at; }
    class Branch(7) extends Node { Node other; }
    class Leaf extends Branch { optional(1) long weight; }
    sequence<Node> Nodes;
    class Preset { optional(3) long size = 9007199254740993; optional(1) string unit = "m"; optional(2) Point at; }

    interface Base
    {
        idempotent void basics(bool a, byte b, short c, int d, long e, float f, double g, string h);
    }

    interface Sink extends Base
    {
        void compounds(Small a, Medium b, Label c, Paths d, Labels e, Places f, Palette g, Truths h, Sink* i);
        void optionals(optional(300) bool a, int b, optional(0) byte c, optional(30) short d, optional(29) int e,
            optional(3) long f, optional(4) float g, optional(5) double h, optional(6) string i, optional(7) Colour j,
            optional(8) Point k, optional(9) Label l, optional(10) Bytes m, optional(11) Bools n, optional(12) Flags o,
            optional(13) Points p, optional(14) Smalls q, optional(15) Samples r, optional(16) Labels s,
            optional(17) Object* t, optional(18) Flag u);
        ["nonmutating", "cpp:const"] idempotent void compact(Nodes a, Value b);
        ["format:sliced"] void sliced(Nodes a, Value b);
        ["format:sliced"] void defaults(Preset a);
    }
}
