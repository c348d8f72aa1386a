package slice

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"floe/transport/ice/proto"
)

const codecTypes = `enum E { a, b = 2 } struct P { short x; float y; } sequence<P> Ps; sequence<byte> Bytes; sequence<bool> Bools;
dictionary<byte, string> D; class N(1) { N next; } class M(2) : N {} class O(3) {}
dictionary<string, byte> Names;
interface I { void set(int n); void flag(bool b); void say(string s); void pick(E e); void path(Ps ps); void map(D d);
	void maybe(optional(1) P p); void node(N n); void any(Value v); void blob(Bytes b); void call(I* p); void bits(Bools b);
	void names(optional(1) Names d); void maybeNode(optional(1) N n); }
class Q(4) : N { optional(40) long big = 9007199254740993; optional(1) N other; optional(2) E e = b; Ps ps; }
sequence<Value> Values; dictionary<long, long> Longs; dictionary<P, E> Pairs; dictionary<E, bool> ByEnum;
dictionary<bool, double> ByBool; dictionary<string, N> Nodes;
sequence<short> Shorts; sequence<double> Doubles; dictionary<string, Names> Nested; dictionary<float, bool> ByFloat;
interface K { void numbers(Shorts a, Doubles b, ByFloat c); void nested(Nested d); }
interface J { idempotent void stamp(long n); void longs(Longs d); void pairs(Pairs d); void keys(ByEnum e, ByBool b);
	void graph(Values all, optional(2) Nodes named, optional(1) string s); }`

func encapsulate(hexadecimal string) []byte {
	data, err := hex.AppendDecode([]byte{0, 0, 0, 0, 1, 1}, []byte(strings.ReplaceAll(hexadecimal, " ", "")))
	if err != nil {
		panic(err)
	}
	return proto.EndEncapsulation(data, 0)
}

func expectText(t *testing.T, defs *Definitions, operation, data, want string) {
	t.Helper()
	if got, err := defs.Text(operation, encapsulate(data)); got != want {
		t.Errorf("got %s, want %s: %v", got, want, err)
	}
}

var decodable = [][3]string{
	{"set", "03000000", "set(n=3)"},
	{"say", "03 610a1b", `say(s="a\n\x1b")`},
	{"path", "03 ffff cdcccc3d 0000 00000000 0000 ffff7f7f", "path(ps=[{x=-1, y=0.1}, {x=0, y=0}, {x=0, y=3.4028235e+38}])"},
	{"map", "02 ff0161 0100", `map(d={255: "a", 1: ""})`},
	{"blob", "02 00ff", "blob(b=hex:00ff)"},
	{"maybe", "0d 06 0100 00000080", "maybe(p={x=1, y=-0.0})"},
	{"names", "0e 04000000 01 0161 07", `names(d={"a": 7})`},
	{"maybe", "", "maybe()"},
	{"maybe", "0d 06 0100 0000c07f", "maybe(p={x=1, y=NaN})"},
	{"maybeNode", "0f 01 23 01 00", `maybeNode(n={@type="::N", next=null})`},
	{"call", "0161 00 00 00 00 0100 0101 00 0162", `call(p="a -t -e 1.1 @ b")`},
	{"node", "01 23 01 02", `node(n={@type="::N", @id=1, next={@ref=1}})`},
	{"node", "01 19 0158 05000000 01 01 02  33 01 05000000 00", `node(n={@type="::N", @sliced=["X"], next=null})`},
	{"node", "01 11 0158 04000000 12 01 04000000 13 09 04000000 33 01 05000000 00", `node(n={@type="::N", @sliced=["X", "X", "9"], next=null})`},
	{"node", "01 07 04 00 0f 02 14 00 f3 28 0100000000000000 ff 20 01 23 01 02",
		`node(n={@type="::Q", @id=1, next={@type="::N", next={@ref=1}}, big=1, other={@ref=1}, e=a, ps=[]})`},
	{"graph", "02 01 23 03 02  0d 0173  16 06000000 01 00 01 23 01 00", `graph(all=[{@type="::O", @id=1}, {@ref=1}], named={"": {@type="::N", next=null}}, s="s")`},
	{"any", "01 19 0158 05000000 01 01 01 23 01 02  33 01 05000000 00", `any(v={@type="::N", @id=1, @sliced=["X"], next=null})`},
	{"node", "01 3b 01 05000000 01 01  01 23 01 01 23 01 00", `node(n={@type="::N", next={@type="::N", next={@type="::N", next=null}}})`},
	{"node", "01 3b 01 05000000 01 01  01 07 04 00 0f 01 23 01 00 ff 20 00",
		`node(n={@type="::N", next={@type="::Q", next=null, other={@type="::N", next=null}, ps=[]}})`},
	{"node", "01 03 02  21 00 00", `node(n={@type="::M", next=null})`},
	{"numbers", "02 0100 0200  02 8dedb5a0f7c6b03e 00003426f56b0c43  01 0000003f 01", "numbers(a=[1, 2], b=[0.000001, 1e+15], c=[{key=0.5, value=true}])"},
	{"nested", "02 0161 01 0161 01  0162 01 0161 02", `nested(d={"a": {"a": 1}, "b": {"a": 2}})`},
	{"stamp", "0000000000000080", "stamp(n=-9223372036854775808)"},
	{"longs", "01 0100000000000000 0200000000000000", "longs(d={1: 2})"},
	{"pairs", "01 0100 0000804b 02", "pairs(d=[{key={x=1, y=16777216}, value=b}])"},
	{"keys", "02 00 01 02 00  01 01 000000000000f0ff", "keys(e={a: true, b: false}, b={true: -Infinity})"},
	{"any", "01 31 0158 04000000", `any(v={@type="::Ice::Object", @sliced=["X"]})`},
}

func TestTextShowsACall(t *testing.T) {
	defs := mustParse(t, codecTypes)
	for _, c := range decodable {
		expectText(t, defs, c[0], c[1], c[2])
	}
}

func TestConditionsSelectOneBranch(t *testing.T) {
	defs := mustParse(t, "#if 1 >= 2\nwrong\n#elif 0\nwrong\n#elif 1 < 2\ninterface I { void f(); }\n#else\nwrong\n#endif\n")
	expectText(t, defs, "f", "", "f()")
}

func TestDecoderNeverGuesses(t *testing.T) {
	defs := mustParse(t, codecTypes)
	for _, c := range [][3]string{
		{"other", "", `no operation "other"`},
		{"set", "0300", "does not match ::I::set: n: data ends too early"},
		{"set", "03000000 00000000", "data follows the known parameters at byte 10"}, // Ice would skip two optional bytes
		{"flag", "02", "2 is not a bool"},
		{"say", "01 ff", "not UTF-8"},
		{"pick", "01", "1 is not a value of ::E"},
		{"pick", "03", "out of range"},
		{"path", "ff ffffff7f", "sequence longer than the data"},
		{"map", "02 0100 0100", "entry 1 repeats a key"},
		{"map", "04 0300 0200 0200 0300", "entry 2 repeats a key"},
		{"names", "0e 0b000000 02 0161 07 ff01000000 61 07", "entry 1 repeats a key"},
		{"names", "0e 05000000 02 00 07 00 07", "entry 1 repeats a key"},
		{"keys", "02 02 00 ff02000000 00  00", "e: entry 1 repeats a key"},
		{"call", "0161 00 00 09", "p: proxy mode out of range"},
		{"call", "0161 00 00 00 00 0100 0101 01 0100 11000000 0101 01ff 01000000 01000000 00", "not UTF-8"},
		{"call", "ff 00000100" + strings.Repeat("61", maxProxy) + "00 00 00 00 0100 0101 00 00", "a proxy that may take 65536 bytes"},
		{"node", "01 31 01ff 04000000", "not UTF-8"},
		{"node", "01 31 00 04000000", `the class "" is not defined`},
		{"node", "01 23 09", `the class "9" is not defined`},
		{"any", "01 19 0158 05000000 01 01 01 23 01 02  33 03 04000000", `the class "X" is not defined`},
		{"map", "03 0100 0200 0100", "entry 2 repeats a key"},
		{"map", "02 0100 0201ff", "d[1]: the text is not UTF-8"},
		{"nested", "02 0000 01ff00", "d[1]: the text is not UTF-8"},
		{"nested", "02 0161 01 0162 01  0161 00", "d: entry 1 repeats a key"},
		{"maybeNode", "0f 00 0f 00", "data follows"},
		{"graph", "00 f5", "data follows"},
		{"pick", "", "data ends too early"},
		{"node", "01 23", "data ends too early"},
		{"node", "01 33 01 06000000 00", "n: data ends too early"},
		{"node", "01 3b 01 05000000 01 02 02 01 3b 01 05000000 02 01 02", "instance that does not exist"},
		{"graph", "00 16 0b000000 02 00 01 23 03 0161 01 23 01 00", "::O does not derive from ::N"},
		{"graph", "01 01 19 0158 05000000 01 01 01 23 01 02 33 01 05000000 00  16 05000000 01 00 01 23 03", "::O does not derive from ::N"},
		{"ice_ping", "", "no operation"},
		{"maybe", "0a 00000000", "has another type"},
		{"maybe", "0d 05 0100 00000000", "has another length"},
		{"maybe", "10 00", "data follows"},
		{"node", "02", "instance that does not exist"},
		{"node", "01 33 01 05000000 01", "instance that does not exist"},
		{"node", "01 3b 01 05000000 01 01 00", "instance that does not exist"},
		{"node", "01 22 01", "type id that does not exist"},
		{"node", "01 22 00", "type id that does not exist"},
		{"node", "01 21 0158", `the class "X" is not defined`},
		{"node", "01 31 0158 04000000", `the class "X" is not defined`},
		{"node", "01 23 03", "::O does not derive from ::N"},
		{"node", "01 23 02", "other base classes"},
		{"node", "01 03 01 00 20", "other base classes"},
		{"node", "01 03 02 23 03 00", "other base classes"},
		{"node", "01 03 02 23 09 00", "other base classes"},
		{"node", "01 33 01 06000000 0000", "other members"},
		{"node", "01 27 01 00 0801 ff", "other optional members"},
		{"node", strings.Repeat("01 23 01", maxDepth), "nested more than"},
		{"node", strings.Repeat("01 3b 01 05000000 01 01", maxDepth+1), "nested more than"},
		{"bits", "ff 00004000" + strings.Repeat("00", maxValues), "more than 4194304 values"},
	} {
		_, err := defs.JSON(c[0], encapsulate(c[1]))
		expectError(t, err, c[2])
	}
	_, err := defs.JSON("node", []byte{7, 0, 0, 0, 1, 0, 0})
	expectError(t, err, "classes in encoding 1.0")
	_, err = defs.JSON("maybe", []byte{14, 0, 0, 0, 1, 0, 0x0d, 6, 0, 0, 0, 0, 0, 0})
	expectError(t, err, "data follows")
	_, err = defs.JSON("maybe", []byte{6, 0, 0, 0, 2, 0})
	expectError(t, err, "unsupported encoding")
}

func TestSmallInputCannotCauseHugeOutput(t *testing.T) {
	defs := mustParse(t, fmt.Sprintf(`enum E { %s } sequence<E> Es; struct S { string s = "%s"; } sequence<S> Ss;
		interface I { void f(Es e); void g(Ss s); }`, strings.Repeat("x", 900), strings.Repeat("x", 1<<20)))
	_, err := defs.Text("f", encapsulate("ff 00000100"+strings.Repeat("00", 1<<16)))
	expectError(t, err, "take more than")
	_, err = defs.Encode("g", []byte(`{"s":[{}`+strings.Repeat(",{}", 32)+"]}"))
	expectError(t, err, "take more than")
}

var unencodable = [][3]string{
	{"other", `{}`, "no operation"},
	{"set", `{}`, `"n" (int) is missing`},
	{"set", `[1]`, "expected an object, found an array"},
	{"set", `{"n":1} 2`, "not JSON"},
	{"set", `{"N":1}`, `unknown name "N"; expected {n}`},
	{"set", `{"n":1,"n":2}`, "given twice"},
	{"set", `{"n":2147483648}`, "n: expected an integer from -2147483648 to 2147483647, found 2147483648"},
	{"set", `{"n":-2147483649}`, "expected an integer"},
	{"set", `{"n":1.5}`, "expected an integer"},
	{"set", `{"n":null}`, "found null"},
	{"set", `{"n":"1"}`, `found "1"`},
	{"set", `{"n":1e10}`, "expected an integer"},
	{"set", `{"\u006e":1,"n":2}`, `"n" is given twice`},
	{"stamp", `{"n":"1.0"}`, "expected an integer"},
	{"stamp", `{"n":""}`, "expected an integer"},
	{"stamp", `{"n":"9223372036854775808"}`, "expected an integer"},
	{"stamp", `{"n":1.2345678901234568e18}`, "n: the number 1.2345678901234568e18 is unsafe"},
	{"say", `{"s":"\ud83d"}`, `s: the text has the unpaired surrogate \ud83d`},
	{"say", `{"s":"\ude00\ud83d"}`, "unpaired surrogate"},
	{"say", `{"s":"\ud83d\u0041"}`, "unpaired surrogate"},
	{"say", `{"s":"\ud83d\ude00\\u0041\udc00\n"}`, `s: the text has the unpaired surrogate \udc00,`},
	{"say", "{\"s\":\"\xff\"}", "s: the text is not UTF-8"},
	{"say", `{"s":1}`, "s: expected a string, found 1"},
	{"names", `{"d":{"\ud83d":1}}`, "d: the text has the unpaired surrogate"},
	{"names", `{"d":{"b":1,"a":1,"\u0061":1,"b":1}}`, `d: "a" is given twice`},
	{"names", `{"d":{"a":1,"":true}}`, "d[1]: expected an integer"},
	{"names", `{"d":["a",1]}`, "d: expected an object, found an array"},
	{"names", `{"d":{"a":1,"b":1,"a":1}}`, `d: "a" is given twice`},
	{"node", `{"n":{"@typ":"N"}}`, `unknown name "@typ"`},
	{"keys", `{"e":{},"b":{"yes":1}}`, "b: expected true or false"},
	{"keys", `{"e":{},"b":{"true":"1"}}`, "b.true: expected a number"},
	{"pairs", `{"d":[{"key":{"x":1,"y":1},"value":0}]}`, "d[0].value: expected one of a, b"},
	{"call", `{"p":1}`, "p: expected a proxy string or null"},
	{"call", `{"p":"` + strings.Repeat("a", maxProxy+1) + `"}`, "p: the proxy is longer than 65536 bytes"},
	{"node", `{"n":[]}`, "n: expected an object or null, found an array"},
	{"node", `{"n":{"@type":1}}`, `n: expected a string as "@type"`},
	{"node", `{"n":{"@type":"N","\u0040type":"N"}}`, `n: "@type" is given twice`},
	{"node", `{"n":{"@id":"1"}}`, `n: expected a number as "@id"`},
	{"node", `{"n":{"@type":"Q","next":null,"ps":[],"next":null}}`, `n: "next" is given twice`},
	{"node", `{"n":{"@type":"Q","x":1}}`, `expected {next, big, other, e, ps, @type, @id`},
	{"graph", `{"named":{"a":{"@ref":1}},"all":[{"@id":1,"@type":"O"}]}`, "named.a: ::O does not derive from ::N"},
	{"flag", `{"b":1}`, "true or false"},
	{"say", "{\"s\":\"\xff\"}", "not UTF-8"},
	{"pick", `{"e":"c"}`, `expected one of a, b, found "c"`},
	{"path", `{"ps":[{"x":1,"y":1},{"x":1,"y":1e39}]}`, "ps[1].y: expected a number in the range of a float"},
	{"path", `{"ps":"AA=="}`, "expected an array"},
	{"map", `{"d":{"1":"","01":""}}`, "given twice"},
	{"map", `{"d":{"-1":""}}`, "from 0 to 255"},
	{"blob", `{"b":"?"}`, "base64 or an array"},
	{"call", `{"p":"a -x"}`, "p: "},
	{"node", `{"n":{"next":{}}}`, `n.next: "next" (::N) is missing`},
	{"node", `{"n":{"nxt":null}}`, `unknown name "nxt"`},
	{"node", `{"n":{"@type":"O"}}`, "::O does not derive from ::N"},
	{"node", `{"n":{"@type":"X"}}`, `the class "::X" is not defined`},
	{"node", `{"n":{"@ref":1}}`, `no instance has the "@id" 1`},
	{"node", `{"n":{"@id":1,"next":{"@ref":1,"next":null}}}`, "no other field"},
	{"node", `{"n":{"@id":1,"next":{"@id":1,"next":null}}}`, "two instances"},
	{"node", `{"n":` + strings.Repeat(`{"next":`, maxDepth) + "null" + strings.Repeat("}", maxDepth+1), "nested more than"},
	{"any", `{"v":{}}`, `"@type" is missing`},
}

func TestEncoderNamesTheWrongValue(t *testing.T) {
	defs := mustParse(t, codecTypes)
	for _, c := range unencodable {
		_, err := defs.Encode(c[0], []byte(c[1]))
		expectError(t, err, c[2])
		_, _, err = defs.AppendEncapsulation(nil, c[0], []byte(c[1]), maxOutput)
		expectError(t, err, c[2])
	}
}

func TestEncoderAcceptsOtherSpellings(t *testing.T) {
	defs := mustParse(t, codecTypes)
	for _, c := range [][3]string{{"blob", `{"b":[0,255]}`, "02 00ff"}, {"maybe", `{"p":null}`, ""}, {"maybe", " \r\n\t", ""},
		{"set", `{"n":1.0}`, "01000000"}, {"set", ` { "n" : -1e3 } `, "18fcffff"}, {"set", `{"n":-0.0}`, "00000000"},
		{"stamp", `{"n":"9007199254740993"}`, "0100000000002000"}, {"stamp", `{"n":9007199254740993}`, "0100000000002000"},
		{"node", `{"n":{"@type":"Q","ps":[],"e":"a","next":null}}`, "01 17 04 12000000 00 14 00 f3 28 0100000000002000 ff  33 01 05000000 00"},
		{"call", `{"p":"a:tcp -h \"'b'\" -t 1"}`, "0161 00 00 00 00 0100 0101 01 0100 13000000 0101 03276227 00000000 01000000 00"},
		{"say", `{"s":"\ud83d\ude00\ufffd\/ü"}`, "0a f09f9880 efbfbd 2f c3bc"},
		{"node", `{"n":{"next":null}}`, "01 33 01 05000000 00"},
		{"node", `{"n":{"@sliced":["X"],"next":null}}`, "01 33 01 05000000 00"},
		{"names", `{"d":{"true":7}}`, "0e 07000000 01 0474727565 07"}, {"maybeNode", `{"n":null}`, "0f 00"}} {
		if got, err := defs.Encode(c[0], []byte(c[1])); !bytes.Equal(got, encapsulate(c[2])) {
			t.Errorf("%s: got %x, want %s: %v", c[1], got, c[2], err)
		}
	}
}

// checkDecoding checks that whatever is decoded is JSON and one line of text. It returns the JSON, or nil.
func checkDecoding(t *testing.T, defs *Definitions, operation string, encaps []byte) []byte {
	args, err := defs.JSON(operation, encaps)
	if err != nil {
		return nil
	}
	if text, err := defs.Text(operation, encaps); err != nil || strings.ContainsAny(text, "\n\t\x1b") || !json.Valid(args) {
		t.Fatalf("JSON %s, text %q: %v", args, text, err)
	}
	return args
}
