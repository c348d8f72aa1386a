package check_test

import (
	"strings"
	"testing"
	"time"

	"floe/scripts/suite/check"
)

// latestHistory builds the records of one key. A value's first word is its operation. Times are in seconds.
type latestHistory struct{ check.LatestRun }

func latestSpan(from, to float64) check.Span {
	return check.Span{Start: int64(from * float64(time.Second)), End: int64(to * float64(time.Second))}
}

func (h *latestHistory) publish(value, node string, at float64) *check.LatestRecord {
	h.Records = append(h.Records, check.LatestRecord{Value: value, Key: "k", Operation: strings.Fields(value)[0], Site: "east",
		Node: node, Acknowledged: true, Span: latestSpan(at, at+0.01)})
	return &h.Records[len(h.Records)-1]
}

// connect begins a connection of a subscriber. One whose name is not that of a node is an Ice subscriber.
func (h *latestHistory) connect(subscriber string) *check.LatestRecord {
	r := check.LatestRecord{Subscriber: subscriber, Site: "east", Topic: check.StateTopic}
	if strings.HasPrefix(subscriber, "n") {
		r.Node = subscriber
	}
	h.Records = append(h.Records, r)
	return &h.Records[len(h.Records)-1]
}

func (h *latestHistory) deliver(subscriber string, at float64, values ...string) {
	for _, value := range values {
		h.Records = append(h.Records, check.LatestRecord{Subscriber: subscriber, Value: value, Key: "k",
			Operation: strings.Fields(value)[0], Span: latestSpan(at, at)})
	}
}

// late adds a subscriber that gets the values at the end.
func (h *latestHistory) late(subscriber string, values ...string) {
	h.connect(subscriber)
	h.deliver(subscriber, 100, values...)
}

func (h *latestHistory) fault(kind, verb string, from, to float64, nodes ...string) {
	s := latestSpan(from, to)
	h.Faults = append(h.Faults, defined(check.Fault{Kind: kind, Verb: verb, Nodes: nodes, Start: s.Start, End: s.End, Held: s}))
}

// judgeLatest checks a history in which n2 has accepted "go 1" at 1 s, and n1 "go 2" at 20 s.
func judgeLatest(build func(*latestHistory)) (last, forward check.Verdict) {
	h := &latestHistory{check.LatestRun{Settled: true, Sites: map[string][]string{"east": {"n1", "n2", "n3"}}}}
	h.publish("go 1", "n2", 1)
	h.publish("go 2", "n1", 20)
	build(h)

	h.Faults = check.MarkPlanned(h.Faults)
	verdicts := check.Latest(h.LatestRun)
	return verdicts[0], verdicts[1]
}

func TestLatestRequiresTheLastValueAtEverySubscriber(t *testing.T) {
	for _, c := range []struct {
		name   string
		build  func(*latestHistory)
		broken bool
	}{
		{"skips and repeats", func(h *latestHistory) {
			h.late("n1", "go 1", "go 2", "go 2")
			h.late("ice", "go 2")
		}, false},
		{"an old value", func(h *latestHistory) { h.late("ice", "go 2", "go 1") }, true},
		{"no value", func(h *latestHistory) { h.late("ice") }, true},
		{"no value on the last connection", func(h *latestHistory) {
			h.late("n1", "go 2")
			h.late("n1")
		}, true},
		{"an unpublished value", func(h *latestHistory) { h.late("n1", "go 9", "go 2") }, true},
		{"an old value behind a link", func(h *latestHistory) {
			h.connect("far").Site = "west"
			h.deliver("far", 100, "go 1")
		}, true},
		{"a second hop", func(h *latestHistory) {
			far := h.connect("far")
			far.Site, far.Topic = "west", check.StateCopy
			h.deliver("far", 100, "go 2")
		}, true},
		{"either of two concurrent values", func(h *latestHistory) {
			h.publish("go 3", "n3", 20.1)
			h.late("n1", "go 2")
			h.late("n3", "go 2")
		}, false},
		{"both of two concurrent values", func(h *latestHistory) {
			h.publish("go 3", "n3", 20.1)
			h.late("n1", "go 2")
			h.late("n3", "go 3")
		}, true},
		{"the earlier of two close values of one node", func(h *latestHistory) {
			h.publish("go 3", "n1", 20.1)
			h.late("n1", "go 2")
		}, true},
		{"the later operation last", func(h *latestHistory) {
			h.publish("stop 3", "n3", 30)
			h.late("ice", "go 2", "stop 3")
		}, false},
		{"the earlier operation last", func(h *latestHistory) {
			h.publish("stop 3", "n3", 30)
			h.late("ice", "stop 3", "go 2")
		}, true},
		{"an abandoned publish that arrives late", func(h *latestHistory) {
			r := h.publish("go 3", "n3", 10)
			r.Acknowledged, r.Abandoned = false, true
			h.late("n1", "go 3")
		}, false},
		{"a failed publish that arrives late", func(h *latestHistory) {
			h.publish("go 3", "n3", 10).Acknowledged = false
			h.late("n1", "go 3")
		}, true},
		{"a failed publish that never arrives", func(h *latestHistory) {
			h.publish("go 3", "n3", 30).Acknowledged = false
			h.late("n1", "go 2")
		}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			last, _ := judgeLatest(c.build)
			wantBroken(t, last, c.broken)
		})
	}
}

func TestLatestExcusesOnlyAValueThatNoSurvivorHad(t *testing.T) {
	for _, c := range []struct {
		name    string
		build   func(*latestHistory)
		excused bool
	}{
		{"a crash at once", func(h *latestHistory) { h.fault("kill", "kill", 20.1, 22, "n1") }, true},
		{"a crash after another node has delivered it", func(h *latestHistory) {
			h.connect("n2")
			h.deliver("n2", 20.05, "go 2")
			h.fault("kill", "kill", 20.1, 22, "n1")
		}, false},
		{"a crash after only an Ice subscriber has got it", func(h *latestHistory) {
			h.connect("ice")
			h.deliver("ice", 20.05, "go 2")
			h.fault("kill", "kill", 20.1, 22, "n1")
		}, true},
		{"a crash long after", func(h *latestHistory) { h.fault("kill", "kill", 25, 26, "n1") }, false},
		{"a crash before", func(h *latestHistory) { h.fault("kill", "kill", 18, 19.9, "n1") }, false},
		{"a crash of another node", func(h *latestHistory) { h.fault("kill", "kill", 20.1, 22, "n2") }, false},
		{"a crash of all nodes at once", func(h *latestHistory) { h.fault("kill", "kill", 21, 23, "n1", "n2", "n3") }, true},
		{"a later crash of all nodes", func(h *latestHistory) { h.fault("kill", "kill", 23, 25, "n1", "n2", "n3") }, false},
		{"a later power cut", func(h *latestHistory) { h.fault("power", "power", 23, 25, "n1", "n2", "n3") }, false},
		{"the later loss of all files", func(h *latestHistory) { h.fault("empty", "empty", 50, 52, "n1", "n2", "n3") }, true},
		{"a leave, and a crash of the nodes that may just have taken it", func(h *latestHistory) {
			h.fault("partition", "partition", 19, 30, "n2", "n3")
			h.fault("churn", "leave", 30.1, 31, "n1")
			h.fault("kill", "kill", 31.5, 33, "n2", "n3")
		}, true},
		{"a crash during a cut", func(h *latestHistory) {
			h.fault("partition", "partition", 19, 30, "n1")
			h.fault("kill", "kill", 25, 26, "n1")
		}, true},
		{"a crash long after a cut", func(h *latestHistory) {
			h.fault("partition", "partition", 19, 30, "n1")
			h.fault("kill", "kill", 40, 41, "n1")
		}, false},
		{"a cut", func(h *latestHistory) { h.fault("partition", "partition", 19, 30, "n1") }, false},
		{"a pause", func(h *latestHistory) { h.fault("pause", "pause", 20.1, 30, "n1") }, false},
		{"a stop of all nodes", func(h *latestHistory) { h.fault("kill", "stop", 20.1, 22, "n1", "n2", "n3") }, false},
		{"a stop, and a crash of a node that may have taken it", func(h *latestHistory) {
			h.fault("kill", "stop", 20.1, 30, "n1")
			h.fault("kill", "kill", 20.5, 30, "n2")
		}, true},
		{"a leave", func(h *latestHistory) { h.fault("churn", "leave", 20.1, 22, "n1") }, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			last, _ := judgeLatest(func(h *latestHistory) {
				c.build(h)
				h.late("n3", "go 1")
			})
			wantBroken(t, last, !c.excused)
		})
	}
}

func TestLatestIsKeptOnlyIfAValueHadToSurvive(t *testing.T) {
	healthy, _ := judgeLatest(func(h *latestHistory) { h.late("n1", "go 2") })
	crashed, _ := judgeLatest(func(h *latestHistory) {
		h.fault("empty", "empty", 50, 52, "n1", "n2", "n3")
		h.late("n1")
	})
	unsettled, _ := judgeLatest(func(h *latestHistory) {
		h.Settled = false
		h.late("n1")
	})

	if !healthy.IsKept() || crashed.Result != check.NotTested || unsettled.Result != check.NotTested {
		t.Errorf("want kept, and twice not tested:\n%s\n%s\n%s", healthy, crashed, unsettled)
	}
}

func TestLatestForbidsGoingBackOnOneConnection(t *testing.T) {
	for _, c := range []struct {
		name   string
		build  func(*latestHistory)
		broken bool
	}{
		{"a repeat", func(h *latestHistory) { h.late("n1", "go 1", "go 1", "go 2") }, false},
		{"an older value", func(h *latestHistory) { h.late("n1", "go 2", "go 1", "go 2") }, true},
		{"an Ice subscriber", func(h *latestHistory) { h.late("ice", "go 2", "go 1", "go 2") }, false},
		{"a new connection", func(h *latestHistory) {
			h.late("n1", "go 2")
			h.late("n1", "go 1", "go 2")
		}, false},
		{"a return to a concurrent value", func(h *latestHistory) {
			h.publish("go 3", "n3", 20)
			h.late("n1", "go 2", "go 3", "go 2")
		}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, forward := judgeLatest(c.build)
			wantBroken(t, forward, c.broken)
		})
	}
}
