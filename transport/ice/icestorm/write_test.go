package icestorm

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"floe/transport/ice/proto"
)

func TestExportRepeatsTheRecordsOfARealOne(t *testing.T) {
	original, _ := os.ReadFile("testdata/odd.export")
	c, err := ParseExport(original, "")
	if err != nil {
		t.Fatal(err)
	}
	c.Left, c.Stamp = nil, 7
	want := fmt.Sprint(c)
	if again, err := ParseExport(c.Export(), ""); err != nil || fmt.Sprint(again) != want {
		t.Errorf("got %v (%v), want %s", again, err, want)
	}
}

func TestExportHoldsOnlyWhatBothVersionsAccept(t *testing.T) {
	c := &Contents{Instance: "I", Topics: []string{"b", "a"}}
	const fits = maxKey - len("7topic.a1I") - 5 - 1 // a long name's size, and the empty category
	for _, n := range []int{fits, fits + 1} {
		c.Receivers = append(c.Receivers, Receiver{Topic: "a", Proxy: proto.NewProxy(proto.Identity{Name: strings.Repeat("s", n)}),
			QoS: map[string]string{"retryCount": "5x", "locatorCacheTimeout": "-2"}})
	}
	got, err := ParseExport(c.Export(), "")
	if err != nil || len(c.Left) != 1 || len(got.Receivers) != 1 ||
		fmt.Sprint(got.Receivers[0].QoS) != "map[locatorCacheTimeout:-1 retryCount:5]" {
		t.Errorf("got %v (%v), left %q", got, err, c.Left)
	}
	if c.NeedsSortingImport() || !(&Contents{Topics: []string{"aa", "b"}}).NeedsSortingImport() {
		t.Error("only a longer name before a shorter one is sorted wrongly")
	}
}

func TestExportNamesTheTopicInItsReceiversAndOmitsALongOne(t *testing.T) {
	c := &Contents{Topics: []string{"a", strings.Repeat("t", maxKey)},
		Receivers: []Receiver{{Topic: "a", Proxy: proto.NewProxy(proto.Identity{Name: "s"})}}}
	if b := string(c.Export()); strings.Count(b, "\x01a") != 1 || len(c.Topics) != 1 || len(c.Left) != 1 {
		t.Errorf("got %q, left %q", b, c.Left)
	}
}
