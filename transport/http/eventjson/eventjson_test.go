package eventjson

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"floe/transport/http/api"
)

func agrees(t *testing.T, text []byte) (accepted bool) {
	got, accepted := Decode(text)
	var want api.Publish
	if accepted {
		if err := json.Unmarshal(text, &want); err != nil {
			t.Fatalf("accepted %q: %v", text, err)
		}
	}
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%q: got %+v, want %+v", text, got, want)
	}
	return accepted
}

func usual(entries int) []byte {
	ev := api.Received{Topic: "ü", Subject: "s", Operation: "f", Cost: 314748364, Context: map[string]string{},
		Data: []byte("data"), Encapsulation: true, Mode: new(uint8(26)), Time: time.Unix(1, 5).UTC(), Via: new("A")}
	for i := range entries {
		ev.Context[fmt.Sprint(i)] = "v"
	}
	text, _ := json.Marshal(ev)
	return text
}

func TestUsualEventsTakeTheShortcut(t *testing.T) {
	for _, entries := range []int{0, 1, maxEntries, maxEntries + 1} {
		if got := agrees(t, usual(entries)); got != (entries <= maxEntries) {
			t.Errorf("%d context entries: accepted is %t", entries, got)
		}
	}
}

func TestDamagedEventsAreDeclinedOrDecodedAlike(t *testing.T) {
	text := usual(2)
	for i := range text {
		for j := i; j <= len(text); j++ {
			agrees(t, slices.Concat(text[:i], text[j:]))
		}
		for _, c := range []byte("\"\\\n\xff0-,:{} x") {
			agrees(t, slices.Concat(text[:i], []byte{c}, text[i:]))
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(usual(2))
	f.Add([]byte(`{"topic":"","data":"","cost":0,"context":{"a":"b"},"context":{}}`))
	f.Add([]byte(`{"topic":"","x":}`))
	f.Fuzz(func(t *testing.T, text []byte) { agrees(t, text) })
}

// The vector instructions handle only long runs of base64.
func TestDamagedLongDataIsDeclinedOrDecodedAlike(t *testing.T) {
	text, _ := json.Marshal(api.Publish{Data: bytes.Repeat([]byte{0xfb, 0xff, 0, 17}, 40)})
	if !agrees(t, text) {
		t.Fatal("the event is declined")
	}
	for i := range text {
		for c := range 256 {
			agrees(t, slices.Concat(text[:i], []byte{byte(c)}, text[i+1:]))
		}
	}
}

func FuzzEncoder(f *testing.F) {
	f.Add("t", "", []byte(nil), int32(0), int64(0), uint8(0))
	f.Add("<ü\xff>", "a\"\\\n\x7f&", bytes.Repeat([]byte{0xfb, 0xff, 0}, 50), int32(-5), int64(1e18), uint8(255))
	f.Add("", "\u2028", []byte{}, int32(7), int64(1), uint8(1))
	for _, special := range `"\<>&` {
		f.Add(string(special), "v", []byte("x"), int32(0), int64(2), uint8(2))
	}

	var e Encoder // keeps its last time
	f.Fuzz(func(t *testing.T, name, value string, data []byte, cost int32, nanoseconds int64, with uint8) {
		ev := api.Received{Topic: name, Subject: value, Operation: value, Cost: cost, Data: data}
		if with&1 != 0 {
			ev.Context = map[string]string{}
		}
		if with&2 != 0 {
			ev.Context = map[string]string{name: value, value: name, "m": ""}
			ev.Mode, ev.Via, ev.RawContext, ev.Encapsulation = &with, &name, data, true
		}

		for _, at := range []time.Time{{}, time.Unix(0, nanoseconds).UTC(), time.Unix(0, nanoseconds).In(time.FixedZone("", 3600))} {
			ev.Time = at
			want, _ := json.Marshal(ev)
			for range 2 {
				if got, err := e.AppendOpen([]byte(" "), &ev); string(got)+"}" != " "+string(want) || err != nil {
					t.Fatalf("got %s, %v; want %s", got, err, want)
				}
			}
		}

		ev.Time = time.Date(10_000, 1, 1, 0, 0, 0, 0, time.UTC)
		if _, err := e.AppendOpen(nil, &ev); err == nil {
			t.Error("the year 10000 is encoded")
		}
	})
}
