package peers

import (
	"slices"
	"testing"
)

// ManualScript is an icestormadmin script that builds the federation example of the IceStorm manual.
const ManualScript = "create A B C\nlink A B 0\nlink A C 1\n"

// MakeManualGraph runs [ManualScript] with the stock icestormadmin and checks the resulting links.
func MakeManualGraph(t testing.TB, s Service) {
	t.Helper()
	stdout, stderr, exit := AdminScript(t, s.Manager, ManualScript, s.Properties...)
	if exit != 0 || stderr != "" {
		t.Fatalf("icestormadmin: exit %d: %s%s", exit, stdout, stderr)
	}
	CheckManualLinks(t, s)
}

// CheckManualLinks checks that the stock icestormadmin lists the links of [ManualScript].
func CheckManualLinks(t testing.TB, s Service) {
	t.Helper()
	stdout, stderr, exit := Admin(t, s.Manager, append(slices.Clone(s.Properties), "links")...)
	want := "A to B with cost 0\nA to C with cost 1\n"
	if stdout != want || exit != 0 {
		t.Fatalf("links: got %q (exit %d, stderr %q), want %q", stdout, exit, stderr, want)
	}
}

// CheckManualOutcome publishes events with costs 0, 1, 2 and 0 on A, and checks the result that the manual describes:
// the subscribers of A and B get every event, and the subscriber of C gets all except the one with cost 2. The
// subscribers of A, B and C and then the publisher are assigned to services round-robin, so each can use a different
// node. The graph must exist. The subscribers are removed afterwards.
func CheckManualOutcome(t testing.TB, pub, sub Language, services ...Service) {
	t.Helper()
	at := func(i int) Service { return services[i%len(services)] }
	all := []string{"0", "1", "2", "0"}
	want := map[string][]string{"A": all, "B": all, "C": {"0", "1", "0"}}
	subs := map[string]*Subscriber{}
	for i, topic := range []string{"A", "B", "C"} {
		// Oneway events arrive in order, so C's last event proves that the third was filtered out.
		subs[topic] = Subscribe(t, at(i), sub, topic, "--mode", "oneway", "--unsubscribe")
	}
	if settle := at(3).Settle; settle != nil {
		settle()
	}
	Publish(t, at(3), pub, "A", "--count", "4", "--cost", "0,1,2,0")
	for topic, costs := range want {
		subs[topic].WaitEvents(len(costs))
	}
	for topic, costs := range want {
		subs[topic].Stop() // flushes any event still in flight
		if got := costsOf(subs[topic].Events()); !slices.Equal(got, costs) {
			t.Errorf("%s publisher, %s subscriber of %s: got costs %v, want %v", pub, sub, topic, got, costs)
		}
	}
}

func costsOf(events []Event) []string {
	var out []string
	for _, e := range events {
		out = append(out, e.Cost)
	}
	return out
}
