package slice

import (
	"bytes"
	"runtime"
	"strings"
	"testing"

	"floe/scripts/floetest/needs"
	"floe/transport/ice/proto"
)

var largeTypes = `struct Tiny { byte b = 1; } sequence<Tiny> Tinies; sequence<byte> Bytes; sequence<Tinies> Lists;
class Empty(1) {} sequence<Empty> Empties; class Link(2) { optional(2) int a; optional(1) Empties all; Link next; }
dictionary<string, bool> Names; dictionary<byte, byte> Small;
class Wide(3) { ` + repeat(20_000, "optional(%d) bool m%d; ") + ` } sequence<Wide> Wides;
module M { class Inner(4) {} } sequence<Value> Values;
interface I { void tinies(Tinies v); void bytes(Bytes v); void lists(Lists v); void empties(Empties v); void link(Link v);
	void names(Names v); void small(Small v); void wides(Wides v); void values(Values v); void say(string v); }`

// allocated returns the bytes that a function allocates, which is more than it holds at any time.
func allocated(f func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

// repeated returns an encapsulation with a sequence or dictionary of n equal items.
func repeated(n int, item ...byte) []byte {
	encaps, _ := proto.BeginEncapsulation(nil, proto.Encoding11)
	return proto.EndEncapsulation(append(proto.AppendSize(encaps, n), bytes.Repeat(item, n)...), 0)
}

func TestDecodingAllocatesASmallMultipleOfTheEvent(t *testing.T) {
	needs.Time(t)
	defs := mustParse(t, largeTypes)
	dst := make([]byte, 0, 16<<20)
	for _, c := range []struct {
		name, operation string
		encaps          []byte
		multiple        float64
		wantError       string
	}{
		{"structs", "tinies", repeated(1<<20, 7), 0.1, ""},
		{"escapes", "say", repeated(1<<20, 1), 0.1, ""},
		{"instances", "empties", repeated(350_000, 1, 0x23, 1), 9, ""},
		{"wide instances", "wides", repeated(150_000, 1, 0x27, 3, 0xf0, 200, 1, 0xff), 4, ""},
		{"nested tables", "link", mustEncode(t, defs, "link", `{"v":`+strings.Repeat(`{"all":[`+joined(300, "{}")+`],"next":`, 390)+"null"+strings.Repeat("}", 391)), 4, ""},
		{"keys", "names", mustEncode(t, defs, "names", `{"v":{`+repeat(150_000, `"%[1]x":true,`)+`"":true}}`), 10, ""},
		{"equal keys", "small", repeated(500_000, 1, 1), 12, "entry 1 repeats a key"},
	} {
		var err error
		used := allocated(func() { _, err = defs.AppendJSON(dst, c.operation, c.encaps, cap(dst)) })
		checkAllocated(t, c.name, used, len(c.encaps), c.multiple, err, c.wantError)
	}
}

func TestEncodingAllocatesASmallMultipleOfTheJSON(t *testing.T) {
	needs.Time(t)
	defs := mustParse(t, largeTypes)
	dst := make([]byte, 0, 16<<20)
	for _, c := range []struct {
		name, operation, value string
		multiple               float64
		wantError              string
	}{
		{"structs", "tinies", "[" + joined(350_000, "{}") + "]", 7, ""},
		{"numbers", "bytes", "[" + joined(500_000, "0") + "]", 7, ""},
		{"fractions", "bytes", "[" + joined(250_000, "1.0") + "]", 4, ""},
		{"lists", "lists", "[" + joined(350_000, "[]") + "]", 7, ""},
		{"escapes", "say", `"` + strings.Repeat(`\n`, 500_000) + `"`, 1.1, ""},
		{"a table", "link", `{"next":null,"all":[` + joined(350_000, "{}") + "]}", 15, ""},
		{"wide instances", "wides", "[" + joined(65_000, `{"m20000":true}`) + "]", 4, ""},
		{"names without modules", "values", "[" + joined(60_000, `{"@type":"Inner"}`) + "]", 4, ""},
		{"ids", "empties", `[{"@ref":0},` + repeat(75_000, `{"@id":%[1]d},`) + "null]", 14, ""},
		{"keys", "names", "{" + repeat(90_000, `"%[1]x":true,`) + `"":true}`, 8, ""},
		{"equal names", "tinies", "[{" + joined(170_000, `"b":1`) + "}]", 9, `v[0]: "b" is given twice`},
		{"deep arrays", "lists", strings.Repeat("[", 500_000) + strings.Repeat("]", 500_000), 7, "v: values are nested more than"},
		{"deep objects", "link", strings.Repeat(`{"next":`, 110_000) + "null" + strings.Repeat("}", 110_000), 4, "nested more than"},
		{"open arrays", "lists", strings.Repeat("[", 1<<20), 7, "v: values are nested more than"},
	} {
		args := []byte(`{"v":` + c.value + "}")
		var err error
		used := allocated(func() { _, _, err = defs.AppendEncapsulation(dst, c.operation, args, cap(dst)) })
		checkAllocated(t, c.name, used, len(args), c.multiple, err, c.wantError)
	}
}

func checkAllocated(t *testing.T, name string, used, input int, multiple float64, err error, wantError string) {
	t.Helper()
	if wantError != "" {
		expectError(t, err, wantError)
	} else if err != nil {
		t.Errorf("%s: %v", name, err)
	}

	got := float64(used) / float64(input)
	t.Logf("%s: %.1f times %d bytes", name, got, input)
	if got > multiple {
		t.Errorf("%s: allocated %.1f times the input, want at most %g times", name, got, multiple)
	}
}

func TestLimitEndsAConversionBeforeItAllocatesMuch(t *testing.T) {
	const limit, most = 1000, 100_000
	defs := mustParse(t, largeTypes)
	for operation, encaps := range map[string][]byte{"tinies": repeated(1<<20, 7), "say": repeated(1<<20, 1), "bytes": repeated(1<<20, 1)} {
		used := allocated(func() {
			_, err := defs.AppendJSON(nil, operation, encaps, limit)
			expectError(t, err, "take more than 1000 bytes")
			if text, err := defs.ShortText(operation, encaps, limit); len(text) != limit+len("…") {
				t.Errorf("%s: got %d bytes: %v", operation, len(text), err)
			}
		})
		if used > most {
			t.Errorf("%s: allocated %d bytes, want at most %d", operation, used, most)
		}
	}
}

// Each use of a long type id takes six bytes of the event.
func TestLimitEndsAListOfUnknownClasses(t *testing.T) {
	const most = 1 << 20
	name := "ff 00000100" + strings.Repeat("61", 1<<16)
	encaps := encapsulate("01 01 11" + name + "04000000" + strings.Repeat("12 01 04000000", 500_000) + "33 01 04000000")
	defs := mustParse(t, largeTypes)
	var err error
	if used := allocated(func() { _, err = defs.ShortText("empties", encaps, 100) }); used > most || err != nil {
		t.Errorf("allocated %d bytes, want at most %d: %v", used, most, err)
	}
}

func TestSmallEventIsConvertedWithoutAllocating(t *testing.T) {
	defs := mustParse(t, weatherTypes)
	operation, args := []byte("report"), []byte(reportArgs)
	encaps, shown := make([]byte, 0, 200), make([]byte, 0, 200)

	// The least of several runs counts, because the race detector makes a pool drop some of its items.
	least := 1.0
	for range 100 {
		least = min(least, testing.AllocsPerRun(1, func() {
			encaps, _, _ = defs.AppendEncapsulation(encaps[:0], string(operation), args, cap(encaps))
			shown, _ = defs.AppendJSON(shown[:0], string(operation), encaps, cap(shown))
		}))
	}
	if least > 0 || string(shown) != reportArgs {
		t.Errorf("got %s, and never without allocating: %t", shown, least > 0)
	}
}
