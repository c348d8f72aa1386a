package check_test

import (
	"testing"

	"floe/scripts/suite/check"
)

func TestRelayRequiresEachCopyOnceUnlessAFaultIsNear(t *testing.T) {
	const sink, topic = check.RelaySink, check.RelayTopic
	kill := []check.Fault{verbAt("kill", "kill", 29, 31, "n2")}

	for name, c := range map[string]struct {
		mtype   int32
		err     string
		reached []string
		faults  []check.Fault
		want    check.Result
		losses  map[string]int
	}{
		"relayed":             {mtype: check.TypeRelayed, reached: []string{sink}, want: check.Kept},
		"both copies":         {mtype: check.TypeToBoth, reached: []string{topic, sink}, want: check.Kept},
		"twice":               {mtype: check.TypeToTopic, reached: []string{topic, topic}, faults: kill, want: check.Broken},
		"against its route":   {mtype: check.TypeToTopic, reached: []string{topic, sink}, want: check.Broken},
		"by the former route": {mtype: check.TypeMoving, reached: []string{sink}, want: check.Kept},
		"by the new route":    {mtype: check.TypeMoving, reached: []string{topic}, want: check.Kept},
		"by both routes":      {mtype: check.TypeMoving, reached: []string{topic, sink}, want: check.Broken},
		"by neither route":    {mtype: check.TypeMoving, want: check.Broken, losses: map[string]int{"no fault explains it": 1}},
		"one copy lost": {mtype: check.TypeToBoth, reached: []string{sink}, want: check.Broken,
			losses: map[string]int{"no fault explains it": 1}},
		"lost in a planned step": {mtype: check.TypeToTopic, faults: planned("n2", 29, 31), want: check.Broken,
			losses: map[string]int{"planned step": 1}},
		"failed in a planned step": {mtype: check.TypeRelayed, err: "refused", faults: planned("n1", 29, 31),
			want: check.Broken, losses: map[string]int{"planned step": 1}},
		"lost in a crash": {mtype: check.TypeToBoth, faults: kill, want: check.NotTested,
			losses: map[string]int{"node or network fault": 2}},
	} {
		t.Run(name, func(t *testing.T) {
			records := []check.RelayRecord{{Number: 1, Node: "n1", Type: c.mtype, Error: c.err, Span: secondsSpan(30, 30)}}
			for _, receiver := range c.reached {
				records = append(records, check.RelayRecord{Number: 1, Receiver: receiver})
			}

			v := check.Relay(records, c.faults)
			wantResults(t, []check.Verdict{v}, c.want)
			wantLosses(t, v, c.losses)
		})
	}
}

func TestRelayReportsAMessageThatWasNeverSent(t *testing.T) {
	wantBroken(t, check.Relay([]check.RelayRecord{{Number: 1, Receiver: check.RelaySink}}, nil), true)
}
