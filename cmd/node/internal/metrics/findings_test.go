package metrics

import (
	"slices"
	"testing"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/scripts/floetest/scrape"
	"floe/transport/native"
)

// The codes are spelled out, because alert rules depend on their names and levels.
func TestEachPublicCodeHasOneSeriesThatOnlyItRaises(t *testing.T) {
	released := map[string][]string{
		"floe_problem": {
			"app_unreachable", "certificate", "delivery_stuck", "events_failed", "events_lost", "events_stranded", "membership",
			"node", "relay", "reload", "ric_inventory", "routes", "spool", "status_hangs", "transient",
		},
		"floe_warning": {"advice", "backlog", "denied", "discarded", "expiring", "standby"},
	}
	for _, raised := range finding.Table() {
		got := gathered(t, Snapshot{View: fsm.New(fsm.Config{}).View(), Findings: finding.Of(raised.Code, "one", "two")})
		for name, want := range released {
			var codes []string
			for _, m := range got[name].GetMetric() {
				code := scrape.Labels(m)["code"]
				codes = append(codes, code)
				if scrape.Value(m) != boolValue(code == string(raised.Code)) {
					t.Errorf("with %s raised, %s is %v", raised.Code, code, scrape.Value(m))
				}
			}
			if !slices.Equal(codes, want) {
				t.Fatalf("%s has the codes %q, want %q", name, codes, want)
			}
		}
	}
}

func TestEventsThatAReaderLeftBehindAreNoOverflow(t *testing.T) {
	got := gathered(t, Snapshot{View: fsm.New(fsm.Config{}).View(), Native: native.Stats{Offered: 9, Dropped: 7, Removed: 5}})
	got.CheckSums(t)
	for reason, want := range map[string]float64{"queue_full": 2, "removed": 5} {
		if n := got.Of("floe_events_dropped_total", "face", "native", "reason", reason); n != want {
			t.Errorf("%s: got %v, want %v", reason, n, want)
		}
	}
}
