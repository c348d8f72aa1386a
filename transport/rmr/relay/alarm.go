package relay

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"floe/transport/rmr/proto"
)

// typeAlarm is the message type with which the RMR library reports that it is dropping messages because its application
// is too slow (RIC_ALARM in src/rmr/common/include/RIC_message_types.h). The library sends it to the alarm manager
// named in its environment, with or without a route.
const typeAlarm = 110

// maxAlarms limits the applications whose alarms are stored, and maxAlarmText the bytes of each alarm's text.
const (
	maxAlarms    = 1000
	maxAlarmText = 200
)

// alarmAge is how long an alarm is kept after its last message. An application that has ended never clears its alarm.
const alarmAge = 24 * time.Hour

// Alarm is an RMR application's latest report about dropping messages.
type Alarm struct {
	// Source is the HOST:PORT of the alarm's sender. The port is not the application's data port.
	Source string
	// Text is the application's description of the problem.
	Text string
	// Raised is false once the application has cleared the alarm.
	Raised bool
	// Times counts how often the alarm was raised.
	Times uint64
	// At is when the last alarm message arrived.
	At time.Time
}

// alarms holds the latest alarm of each application.
type alarms struct {
	mu sync.Mutex
	by map[string]*Alarm
}

// record stores an alarm message. It ignores a malformed one.
func (a *alarms) record(m *proto.Message, now time.Time) {
	var body struct {
		Text   string `json:"identifyingInfo"`
		Action string `json:"AlarmAction"`
	}
	source := string(m.Src)
	if json.Unmarshal(m.Payload, &body) != nil || source == "" || !utf8.ValidString(source) {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	alarm := a.by[source]
	if alarm == nil {
		a.expire(now)
		if len(a.by) >= maxAlarms {
			return
		}
		alarm = &Alarm{Source: source}
		if a.by == nil {
			a.by = map[string]*Alarm{}
		}
		a.by[source] = alarm
	}
	alarm.Raised, alarm.At = body.Action != "CLEAR", now
	if alarm.Raised {
		alarm.Times++
		alarm.Text = strings.ToValidUTF8(body.Text[:min(len(body.Text), maxAlarmText)], "")
	}
}

// expire drops the alarms that are older than alarmAge. The caller holds a.mu.
func (a *alarms) expire(now time.Time) {
	maps.DeleteFunc(a.by, func(_ string, alarm *Alarm) bool { return now.Sub(alarm.At) > alarmAge })
}

// list returns the alarms, sorted by source.
func (a *alarms) list() []Alarm {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.expire(time.Now())
	out := make([]Alarm, 0, len(a.by))
	for _, one := range a.by {
		out = append(out, *one)
	}
	slices.SortFunc(out, func(a, b Alarm) int { return strings.Compare(a.Source, b.Source) })
	return out
}
