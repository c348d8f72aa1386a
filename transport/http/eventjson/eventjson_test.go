package eventjson

import (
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
