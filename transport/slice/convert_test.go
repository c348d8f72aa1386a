package slice

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"floe/transport/ice/proto"
)

func mustEncode(t testing.TB, defs *Definitions, operation, args string) []byte {
	t.Helper()
	encaps, _, err := defs.AppendEncapsulation(nil, operation, []byte(args), maxOutput)
	if err != nil {
		t.Fatalf("%.200s: %v", args, err)
	}
	return encaps
}

// nodeEvents are in the form that a node writes.
var nodeEvents = []struct{ operation, args string }{
	{"stamp", `{"n":"1"}`},
	{"stamp", `{"n":"-9223372036854775808"}`},
	{"set", `{"n":-1}`},
	{"longs", `{"d":{"9223372036854775807":"0","-1":"2"}}`},
	{"keys", `{"e":{"b":true,"a":false},"b":{"true":"NaN","false":-0.0}}`},
	{"pairs", `{"d":[{"key":{"x":1,"y":1e-07},"value":"a"}]}`},
	{"say", `{"s":"\"\\\n\u0001<>&ü` + "\u2028\u2029" + `"}`},
	{"blob", `{"b":"` + strings.Repeat("AAEC", 100) + `"}`},
	{"call", `{"p":"a -o -e 1.1:tcp -h 127.0.0.1 -p 1 -t infinite"}`},
	{"call", `{"p":null}`},
	{"maybe", `{}`},
	{"maybeNode", `{"n":null}`},
	{"node", `{"n":{"@type":"::Q","next":null,"big":null,"e":null,"ps":[]}}`},
	{"node", `{"n":{"@type":"::Q","@id":1,"next":{"@type":"::N","@id":2,"next":{"@ref":1}},"big":"5","other":{"@ref":2},"e":"a","ps":[]}}`},
	{"graph", `{"all":[null,{"@type":"::Ice::Object"}],"named":{"@id":{"@type":"::M","@id":1,"next":null},"@ref":{"@ref":1}},"s":""}`},
	{"nested", `{"d":{"a":{"a":1,"b":2},"b":{"b":3}}}`},
	{"ice_isA", `{"id":"::I"}`},
	{"ice_ping", `{}`},
}

func TestNodeConvertsAnEventBackToTheSameJSON(t *testing.T) {
	defs := mustParse(t, codecTypes)
	for _, c := range nodeEvents {
		got, err := defs.AppendJSON(nil, c.operation, mustEncode(t, defs, c.operation, c.args), maxOutput)
		if string(got) != c.args {
			t.Errorf("got %s, want %s: %v", got, c.args, err)
		}
	}
}

func TestUnsetMemberWithADefaultIsNullOnlyForANode(t *testing.T) {
	defs := mustParse(t, codecTypes)
	unset := encapsulate("01 03 04 00 20 00")
	if got, err := defs.JSON("node", unset); string(got) != `{"n":{"@type":"::Q","next":null,"ps":[]}}` {
		t.Errorf("the command line got %s: %v", got, err)
	}
	if got, err := defs.AppendJSON(nil, "node", unset, 100); string(got) != `{"n":{"@type":"::Q","next":null,"big":null,"e":null,"ps":[]}}` {
		t.Errorf("a node got %s: %v", got, err)
	}

	filled := mustEncode(t, defs, "node", `{"n":{"@type":"Q","next":null,"ps":[]}}`)
	if got, err := defs.AppendJSON(nil, "node", filled, 100); !strings.Contains(string(got), `"big":"9007199254740993","e":"b"`) {
		t.Errorf("got %s, want the defaults: %v", got, err)
	}
}

func TestNodeRefusesALongThatMayHaveBeenRounded(t *testing.T) {
	defs := mustParse(t, codecTypes)
	for _, safe := range []string{"9007199254740991", "-9007199254740991"} {
		asNumber := mustEncode(t, defs, "stamp", `{"n":`+safe+`}`)
		if asString := mustEncode(t, defs, "stamp", `{"n":"`+safe+`"}`); !bytes.Equal(asNumber, asString) {
			t.Errorf("%s is %x as a number, and %x as a string", safe, asNumber, asString)
		}
	}
	for _, unsafe := range []string{"9007199254740992", "-9007199254740992", "1e18"} {
		_, _, err := defs.AppendEncapsulation(nil, "longs", []byte(`{"d":{"7":`+unsafe+`}}`), 100)
		expectError(t, err, "d.7: the number "+unsafe+" is unsafe")
		expectError(t, err, "as a decimal string")
	}
}

func TestNodeRefusesAnEventThatItsJSONWouldNotStandFor(t *testing.T) {
	defs := mustParse(t, codecTypes)
	for _, c := range []struct {
		operation string
		encaps    []byte
		want      string
	}{
		{"node", encapsulate("01 11 0158 05000000 07  33 01 05000000 00"), `n: the class "X" is not defined`},
		{"node", encapsulate("01 3b 01 05000000 00 01 01 23 03"), "a class instance that no value refers to"},
		{"set", append(encapsulate("03000000"), 0), "data follows the known parameters at byte 10"},
		{"call", encapsulate("00 0161 00 00 00 0100 0101 00 00"), `p: no string stands for the proxy "a/ -t -e 1.1"`},
		{"call", encapsulate("0161 00 00 00 00 0100 0101 01 0100 13000000 0101 03276127 01000000 01000000 00"), "no string stands for"},
	} {
		if _, err := defs.JSON(c.operation, c.encaps); err != nil {
			t.Errorf("the command line refuses %x: %v", c.encaps, err)
		}
		_, err := defs.AppendJSON(nil, c.operation, c.encaps, maxOutput)
		expectError(t, err, c.want)
	}

	_, _, err := defs.AppendEncapsulation(nil, "node", []byte(`{"n":{"@sliced":["X"],"next":null}}`), 100)
	expectError(t, err, `n: "@sliced" lists classes whose members are missing; remove it`)
	for _, proxy := range []string{`a:tcp -h \"'b'\"`, "a" + strings.Repeat(":udp", 5000)} {
		_, _, err = defs.AppendEncapsulation(nil, "call", []byte(`{"p":"`+proxy+`"}`), maxOutput)
		expectError(t, err, "p: a subscriber could not get the proxy")
	}
}

func TestModeComesFromTheSliceOrIsBuiltIn(t *testing.T) {
	defs, err := mustParse(t, codecTypes).Only([]string{"J"})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		operation, args string
		want            byte
	}{
		{"stamp", `{"n":1}`, proto.ModeIdempotent},
		{"longs", `{"d":{}}`, proto.ModeNormal},
		{"ice_ping", "", proto.ModeNonmutating},
		{"ice_id", "", proto.ModeNonmutating},
		{"ice_ids", "{}", proto.ModeNonmutating},
		{"ice_isA", `{"id":"::J"}`, proto.ModeNonmutating},
	} {
		if _, mode, err := defs.AppendEncapsulation(nil, c.operation, []byte(c.args), 100); mode != c.want || err != nil {
			t.Errorf("%s has mode %d, want %d: %v", c.operation, mode, c.want, err)
		}
	}

	_, _, err = defs.AppendEncapsulation(nil, "ice_other", nil, 100)
	expectError(t, err, `no operation "ice_other"`)
	_, err = defs.AppendJSON(nil, "set", encapsulate("03000000"), 100)
	expectError(t, err, `no operation "set"`)
	_, err = defs.AppendJSON(nil, "ice_ping", encapsulate("00"), 100)
	expectError(t, err, "does not match ::Ice::Object::ice_ping")
	_, _, err = mustParse(t, "interface A { void f(); } interface B { idempotent void f(); }").AppendEncapsulation(nil, "f", nil, 100)
	expectError(t, err, "is ambiguous")

	own := mustParse(t, "interface A { void ice_isA(string typeId); }")
	mustEncode(t, own, "ice_isA", `{"typeId":""}`)
}

func TestLimitCountsOnlyTheBytesAppended(t *testing.T) {
	const before = "before"
	defs := mustParse(t, codecTypes)
	for _, c := range nodeEvents {
		encaps := mustEncode(t, defs, c.operation, c.args)
		toJSON := func(limit int) ([]byte, error) { return defs.AppendJSON([]byte(before), c.operation, encaps, limit) }
		toIce := func(limit int) ([]byte, error) {
			out, _, err := defs.AppendEncapsulation([]byte(before), c.operation, []byte(c.args), limit)
			return out, err
		}

		for want, convert := range map[string]func(int) ([]byte, error){c.args: toJSON, string(encaps): toIce} {
			if got, err := convert(len(want)); string(got) != before+want {
				t.Errorf("got %q, want %q: %v", got, before+want, err)
			}
			for limit := range len(want) {
				if got, err := convert(limit); string(got) != before || !errors.Is(err, ErrTooLarge) {
					t.Fatalf("%s with the limit %d: got %q, %v", c.args, limit, got, err)
				}
			}
		}
	}
}

func TestErrorForTheLimitNamesTheField(t *testing.T) {
	defs := mustParse(t, codecTypes)
	const args = `{"all":[],"s":"some text"}`
	_, _, err := defs.AppendEncapsulation(nil, "graph", []byte(args), 10)
	expectError(t, err, "s: the values take more than 10 bytes")
	_, err = defs.AppendJSON(nil, "graph", mustEncode(t, defs, "graph", args), 20)
	expectError(t, err, "s: the values take more than 20 bytes")
}

func TestShortTextIsThePrefixOfTheText(t *testing.T) {
	defs := mustParse(t, codecTypes)
	for _, c := range append([][3]string{{"say", "09 f09f9880 c3bc e282ac", `say(s="😀ü€")`}, {"ice_ping", "", "ice_ping()"}}, decodable...) {
		operation, encaps, whole := c[0], encapsulate(c[1]), c[2]
		for limit := range len(whole) + 1 {
			want := whole
			if limit < len(whole) {
				want = strings.ToValidUTF8(whole[:limit], "") + "…"
			}
			if got, err := defs.ShortText(operation, encaps, limit); got != want {
				t.Fatalf("with the limit %d: got %s, want %s: %v", limit, got, want, err)
			}
		}
	}

	_, err := defs.ShortText("bits", encapsulate("05 0101010102"), 5)
	expectError(t, err, "b[4]: 2 is not a bool")
	_, err = defs.ShortText("other", encapsulate(""), 5)
	expectError(t, err, "no operation")
}

func TestValuesMayBeNestedUpToTheLimit(t *testing.T) {
	defs := mustParse(t, codecTypes)
	chain := func(instances int) string {
		return `{"n":` + strings.Repeat(`{"@type":"::N","next":`, instances) + "null" + strings.Repeat("}", instances+1)
	}
	deepest := chain(maxDepth - 1)
	if got, err := defs.AppendJSON(nil, "node", mustEncode(t, defs, "node", deepest), maxOutput); string(got) != deepest {
		t.Errorf("got %.100s: %v", got, err)
	}
	_, _, err := defs.AppendEncapsulation(nil, "node", []byte(chain(maxDepth)), maxOutput)
	expectError(t, err, "n: values are nested more than 400 deep")
}

// No instance is deep in the JSON, but the last one is encoded first, and contains all the others.
func TestSharedInstancesAreNotEncodedDeeperThanTheLimit(t *testing.T) {
	defs := mustParse(t, `class N { N next; } sequence<N> All; interface I { void f(N last, All all); }`)
	links := repeat(maxDepth, `,{"@id":%[2]d,"next":{"@ref":%[1]d}}`)
	_, err := defs.Encode("f", fmt.Appendf(nil, `{"all":[{"@id":0,"next":null}%s],"last":{"@ref":%d}}`, links, maxDepth))
	expectError(t, err, "values are nested more than 400 deep")
}

// Each instance is encoded at the top, in the optional value with the lower tag, but shown within the next one.
func TestSharedInstancesAreNotShownDeeperThanTheLimit(t *testing.T) {
	defs := mustParse(t, `class N { N next; } sequence<N> All; interface I { void f(optional(2) N last, optional(1) All all); }`)
	event := func(instances int) []byte {
		links := repeat(instances-1, `,{"@id":%[2]d,"next":{"@ref":%[1]d}}`)
		return mustEncode(t, defs, "f", fmt.Sprintf(`{"all":[{"@id":0,"next":null}%s],"last":{"@ref":%d}}`, links, instances-1))
	}
	if _, err := defs.AppendJSON(nil, "f", event(maxDepth-1), maxOutput); err != nil {
		t.Error(err)
	}
	_, err := defs.AppendJSON(nil, "f", event(maxDepth), maxOutput)
	expectError(t, err, "last: values are nested more than 400 deep")
}

// checkError checks that an error fits in a header or a line of a protocol.
func checkError(t *testing.T, err error) {
	t.Helper()
	if text := err.Error(); len(text) > 2000 || !utf8.ValidString(text) || strings.ContainsAny(text, "\r\n\x00") {
		t.Fatalf("an error of %d bytes: %.3000q", len(text), text)
	}
}

func TestErrorsQuoteLittleAndHaveOneLine(t *testing.T) {
	defs := mustParse(t, codecTypes)
	long := strings.Repeat(`ü\r\n`, 5000)
	for _, c := range []struct{ operation, args, want string }{
		{strings.Repeat("\n", 5000), `{}`, "no operation"},
		{"set", `{"` + long + `":1}`, "unknown name"},
		{"set", `{"n":"` + long + `"}`, "expected an integer"},
		{"set", `{"n":` + strings.Repeat("9", 5000) + `}`, "expected an integer"},
		{"names", `{"d":{"` + long + `":null}}`, "expected an integer"},
		{"call", `{"p":"a:tcp '-` + long + `'"}`, "no argument, or unrecognized"},
		{"any", `{"v":{"@type":"` + long + `"}}`, "is not defined"},
		{"node", `{"n":` + strings.Repeat(`{"next":`, 390) + "1" + strings.Repeat("}", 391), "next.next: expected an object"},
	} {
		_, _, err := defs.AppendEncapsulation(nil, c.operation, []byte(c.args), maxOutput)
		expectError(t, err, c.want)
		checkError(t, err)
	}
}

func TestFailureLeavesNothingForTheNextEvent(t *testing.T) {
	defs := mustParse(t, codecTypes)
	for _, c := range nodeEvents {
		want := mustEncode(t, defs, c.operation, c.args)
		for _, bad := range unencodable {
			if _, err := defs.Encode(bad[0], []byte(bad[1])); err == nil {
				t.Fatalf("%s was encoded", bad[1])
			}
			if got := mustEncode(t, defs, c.operation, c.args); !bytes.Equal(got, want) {
				t.Fatalf("after %.100s: got %x, want %x", bad[1], got, want)
			}
		}

		for end := 6; end < len(want); end++ {
			_, _ = defs.JSON(c.operation, proto.EndEncapsulation(bytes.Clone(want[:end]), 0)) // fails unless it ends before an optional value
			if got, err := defs.AppendJSON(nil, c.operation, want, maxOutput); string(got) != c.args {
				t.Fatalf("after %x: got %s, want %s: %v", want[:end], got, c.args, err)
			}
		}
	}
}

// checkNodeRoundTrip checks that a node's JSON can be published, and then arrives as the same JSON.
func checkNodeRoundTrip(t *testing.T, defs *Definitions, operation string, args []byte) {
	again, err := defs.AppendJSON(nil, operation, mustEncode(t, defs, operation, string(args)), maxOutput)
	if !bytes.Equal(again, args) || bytes.ContainsAny(args, "\r\n") {
		t.Fatalf("%s became %s: %v", args, again, err)
	}
}

func FuzzDecode(f *testing.F) {
	defs := mustParse(f, codecTypes)
	for _, c := range decodable {
		f.Add(c[0], encapsulate(c[1])[5:])
	}
	for _, c := range nodeEvents {
		f.Add(c.operation, mustEncode(f, defs, c.operation, c.args)[5:])
	}

	f.Fuzz(func(t *testing.T, operation string, data []byte) {
		encaps := proto.EndEncapsulation(append([]byte{0, 0, 0, 0, 1}, data...), 0)
		shown := checkDecoding(t, defs, operation, encaps)

		args, err := defs.AppendJSON(nil, operation, encaps, maxOutput)
		if err != nil {
			checkError(t, err)
			return
		}
		checkNodeRoundTrip(t, defs, operation, args)

		if shown == nil || bytes.Contains(shown, []byte("::Q")) { // a built-in operation, or a class with defaults
			return
		}
		encoded, err := defs.Encode(operation, shown)
		if again := checkDecoding(t, defs, operation, encoded); !bytes.Equal(again, shown) {
			t.Fatalf("%s became %s: %v", shown, again, err)
		}
	})
}

func FuzzEncode(f *testing.F) {
	defs := mustParse(f, codecTypes)
	for _, c := range unencodable {
		if len(c[1]) < maxProxy {
			f.Add(c[0], []byte(c[1]))
		}
	}
	for _, c := range nodeEvents {
		f.Add(c.operation, []byte(c.args))
	}

	f.Fuzz(func(t *testing.T, operation string, args []byte) {
		byCommandLine, _ := defs.Encode(operation, args)
		encaps, _, err := defs.AppendEncapsulation(nil, operation, args, maxOutput)
		if err != nil {
			checkError(t, err)
			return
		}
		if !bytes.Equal(encaps, byCommandLine) {
			t.Fatalf("a node writes %x, and the command line %x", encaps, byCommandLine)
		}

		shown, err := defs.AppendJSON(nil, operation, encaps, maxOutput)
		if err != nil {
			t.Fatalf("cannot decode %x: %v", encaps, err)
		}
		checkNodeRoundTrip(t, defs, operation, shown)
	})
}
