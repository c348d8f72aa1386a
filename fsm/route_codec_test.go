package fsm

import (
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"pgregory.net/rapid"

	"floe/routing"
)

// byCodec decodes records with the generic codec.
func byCodec(b []byte) (records []RouteRecord, err error) {
	err = codec.NewDecoderBytes(b, handle).Decode(&records)
	return records, err
}

func byOwnReader(b []byte) (records RouteRecords, err error) {
	err = codec.NewDecoderBytes(b, handle).Decode(&records)
	return records, err
}

func encoded(t testing.TB, v any) []byte {
	t.Helper()
	var b []byte
	if err := codec.NewEncoderBytes(&b, handle).Encode(v); err != nil {
		t.Fatal(err)
	}
	return b
}

func someRecord(t *rapid.T) RouteRecord {
	name := rapid.StringN(0, 20, 300)
	list := rapid.Custom(func(t *rapid.T) []string {
		if rapid.Bool().Draw(t, "nil") {
			return nil
		}
		return rapid.SliceOfN(name, 0, 70).Draw(t, "names")
	})
	r := RouteRecord{Verb: routing.Verb(rapid.Uint8().Draw(t, "verb")), MType: rapid.Int32().Draw(t, "type"), SubID: rapid.Int32().Draw(t, "sub"),
		Senders: list.Draw(t, "senders"), ByMEID: rapid.Bool().Draw(t, "by MEID"), Owner: name.Draw(t, "owner"), MEIDs: list.Draw(t, "meids")}
	if rapid.Bool().Draw(t, "groups") {
		r.Groups = rapid.SliceOfN(list, 0, 20).Draw(t, "groups")
	}
	return r
}

func TestRouteRecordsMatchGenericCodec(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		want := rapid.SliceOfN(rapid.Custom(someRecord), 0, 20).Draw(rt, "records")
		b := encoded(t, RouteRecords(want))
		if plain := encoded(t, want); string(plain) != string(b) {
			rt.Fatalf("written as %x, by the codec as %x", b, plain)
		}
		got, err := byOwnReader(b)
		if err != nil || !reflect.DeepEqual([]RouteRecord(got), want) {
			rt.Fatalf("%x: %+v, %v; want %+v", b, got, err, want)
		}
	})
}

// The sizes cover every msgpack encoding of an integer and of a length.
func TestRouteRecordsRoundTripAtSizeBoundaries(t *testing.T) {
	for _, n := range []int{0, 1, 15, 16, 31, 32, 127, 128, 255, 256, 32767, 32768, 65535, 65536} {
		names := slices.Repeat([]string{"a"}, n)
		want := slices.Repeat([]RouteRecord{{Verb: routing.Verb(n), MType: int32(n), SubID: int32(-n - 1)}}, min(n, 16))
		want = append(want, RouteRecord{MEIDs: names, Groups: [][]string{names, nil}, Owner: strings.Repeat("x", n)})
		b := encoded(t, RouteRecords(want))
		if plain := encoded(t, want); string(plain) != string(b) {
			t.Errorf("size %d: encoding differs from the generic codec's", n)
		}
		if got, err := byOwnReader(b); err != nil || !reflect.DeepEqual([]RouteRecord(got), want) {
			t.Errorf("size %d: records changed in a round trip (error %v)", n, err)
		}
	}
}

func TestRouteRecordsSkipUnknownFields(t *testing.T) {
	b := encoded(t, []any{[]any{1, 20, -1, nil, false, []any{[]any{"a:1"}}, "", nil, "new", -70000, true, []any{"x", []byte{1}, uint64(1 << 40)}}, []any{2, 21}})
	got, err := byOwnReader(b)
	want := RouteRecords{{Verb: 1, MType: 20, SubID: -1, Groups: [][]string{{"a:1"}}}, {Verb: 2, MType: 21}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v; want %+v", got, err, want)
	}
}

func TestRouteRecordsRejectInvalidFields(t *testing.T) {
	invalidField := regexp.MustCompile(`decode route record: (unexpected msgpack type|.* is not between|.* is too large)`)
	for name, records := range map[string]any{
		"a verb too large":      []any{[]any{256}},
		"a type too large":      []any{[]any{1, int64(1) << 31}},
		"type beyond int64":     []any{[]any{1, uint64(1) << 63}},
		"a negative verb":       []any{[]any{-1}},
		"type that wraps to -1": []any{[]any{1, uint64(1<<64 - 1)}},
		"map for a type":        []any{[]any{1, map[string]int{}}},
		"long text for a type":  []any{[]any{1, strings.Repeat("x", 32)}},
		"long list as owner":    []any{[]any{1, 20, -1, nil, false, nil, make([]int, 16)}},
		"number as owner":       []any{[]any{1, 20, -1, nil, false, nil, 7}},
		"number as flag":        []any{[]any{1, 20, -1, nil, 7}},
		"text for a type":       []any{[]any{1, "20"}},
		"text for a record":     []any{"x"},
		"map as extra field":    []any{[]any{1, 20, -1, nil, false, nil, "", nil, map[string]int{"a": 1}}},
	} {
		b := encoded(t, map[string]any{"k": 1, "r": records})
		var block RouteBlock
		if err := codec.NewDecoderBytes(b, handle).Decode(&block); err == nil || !invalidField.MatchString(err.Error()) {
			t.Errorf("%s: error = %v, want a match of %v", name, err, invalidField)
		}
	}
}

// FuzzRecords looks for input on which recordReader panics or disagrees with the generic codec.
func FuzzRecords(f *testing.F) {
	f.Add(encoded(f, []RouteRecord{{Verb: routing.Route, MType: 20, SubID: -1, Groups: [][]string{{"a:1", "b:1"}, {"c:1"}}}, {Verb: routing.Assign, Owner: "e:1", MEIDs: []string{"g1"}}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		(&recordReader{rest: string(b)}).records() // also input that the codec has not validated
		got, err := byOwnReader(b)
		if err != nil {
			return
		}
		want, err := byCodec(b)
		if err != nil || !slices.EqualFunc(got, want, RouteRecord.Equal) {
			t.Errorf("%x: %+v; the codec says %+v, %v", b, got, want, err)
		}
	})
}

func TestRecordReaderConsumesExactlyOneValueOfEachType(t *testing.T) {
	const one32, zero64 = "\x00\x00\x00\x01", "\x00\x00\x00\x00\x00\x00\x00\x00"
	for _, value := range []string{
		"\x00", "\xff", "\xc0", "\xc2", "\xc3", "\xcc\x00", "\xcf" + zero64, "\xd0\x00", "\xd3" + zero64,
		"\xa0", "\xa1x", "\xd9\x01x", "\xdb" + one32 + "x", "\xc4\x01x", "\xc6" + one32 + "x",
		"\x91\x01", "\xdc\x00\x01\x01", "\xdd" + one32 + "\x01",
	} {
		for n := range len(value) + 1 {
			r := recordReader{rest: value[:n]}
			if r.skip(); r.rest != "" || (r.err == nil) != (n == len(value)) {
				t.Errorf("%d bytes of %q: rest = %q, error = %v", n, value, r.rest, r.err)
			}
		}
	}
	if r := (recordReader{rest: "\xdc\xff\xffx"}); r.strings() != nil || r.err == nil || r.rest != "" {
		t.Error("a list that is longer than its input was allocated")
	}
}
