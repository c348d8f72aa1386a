package relay_test

import (
	"fmt"
	"strings"
	"testing"

	"floe/scripts/floetest/memnet"
	"floe/transport/rmr/proto"
	"floe/transport/rmr/relay"
)

// An application whose queue is full sends an alarm to floe as its alarm manager. The alarm shows as raised until the
// application clears it.
func TestAlarmIsRaisedAndCleared(t *testing.T) {
	memnet.Test(t, testAlarmIsRaisedAndCleared)
}

func testAlarmIsRaisedAndCleared(t *testing.T) {
	n := start(t, relay.Config{})
	nc := dial(t, n.rmr)
	report := func(body string) {
		m := text(110, body)
		m.Src = []byte("app0:45610")
		write(t, nc, frame(t, m))
	}
	alarm := func(times uint64, raised bool) func() bool {
		return func() bool {
			s := n.Stats()
			return len(s.Alarms) == 1 && s.Alarms[0].Times == times && s.Alarms[0].Raised == raised
		}
	}
	report(`{ "applicationId": "rtdump", "identifyingInfo": "application running slow; RMR is dropping messages", "AlarmAction": "RAISE", "AlarmTime": 1795986526085 }`)
	eventually(t, "the alarm is raised", alarm(1, true))
	if got := n.Stats().Alarms[0]; got.Source != "app0:45610" || !strings.Contains(got.Text, "running slow") {
		t.Errorf("unexpected result: %+v", got)
	}
	report(`{ "AlarmAction": "CLEAR" }`)
	eventually(t, "the alarm is cleared", alarm(1, false))
	report(`no JSON`)
	report(`{ "identifyingInfo": "` + strings.Repeat("x", 10_000) + `", "AlarmAction": "RAISE" }`)
	eventually(t, "the alarm is raised again", alarm(2, true))
	if s := n.Stats(); len(s.Alarms[0].Text) > 200 || s.Total.Lost() != 0 {
		t.Errorf("unexpected stats: %+v", s)
	}

	other := text(110, `{ "AlarmAction": "RAISE" }`)
	other.Src = nil
	write(t, nc, frame(t, other))
	m := proto.Message{Type: 999, SubID: proto.NoSubID}
	write(t, nc, frame(t, m))
	eventually(t, "all messages are processed", func() bool { return n.Stats().Total.Lost() == 1 })
	if got := n.Stats().Alarms; len(got) != 1 {
		t.Errorf("alarms = %+v, want the one without a source ignored", got)
	}
}

// The input is a capture of the alarm that the RMR library sent when its queue overflowed.
func TestCapturedAlarmIsParsed(t *testing.T) { memnet.Test(t, testCapturedAlarmIsParsed) }

func testCapturedAlarmIsParsed(t *testing.T) {
	n := start(t, relay.Config{})
	write(t, dial(t, n.rmr), vectors(t, "alarm")[0])
	eventually(t, "the alarm is raised", func() bool { return len(n.Stats().Alarms) == 1 })
	if s := n.Stats(); s.Alarms[0].Source != "app0:45610" || s.Alarms[0].Text != "application running slow; RMR is dropping messages" || !s.Alarms[0].Raised || s.Alarms[0].Times != 1 || s.Total.Lost() != 0 {
		t.Errorf("unexpected stats: %+v", s)
	}
}

// Alarms from applications beyond the limit are ignored. Those of known applications are still updated.
func TestAlarmsOfTooManyApplications(t *testing.T) { memnet.Test(t, testAlarmsOfTooManyApplications) }

func testAlarmsOfTooManyApplications(t *testing.T) {
	const limit = 1000
	n := start(t, relay.Config{})
	nc := dial(t, n.rmr)
	report := func(app int, action string) {
		m := text(110, `{ "AlarmAction": "`+action+`" }`)
		m.Src = fmt.Appendf(nil, "app%04d:4561", app)
		write(t, nc, frame(t, m))
	}
	for app := range limit + 3 {
		report(app, "RAISE")
	}
	report(0, "CLEAR")
	eventually(t, "the first alarm is cleared", func() bool {
		s := n.Stats()
		return len(s.Alarms) > 0 && !s.Alarms[0].Raised
	})
	got := n.Stats().Alarms
	if last := got[len(got)-1]; len(got) != limit || last.Source != "app0999:4561" || !last.Raised {
		t.Errorf("%d alarms, the last of them %+v", len(got), last)
	}
}
