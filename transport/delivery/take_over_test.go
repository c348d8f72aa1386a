package delivery

import (
	"testing"
	"time"

	"floe/fsm"
	"floe/topics"
)

func TestOnlyASettingOfTheSenderWaitsForTheEventsInFlight(t *testing.T) {
	for _, c := range []struct {
		key, value   string
		taken, retry int
	}{
		{"retryCount", "5", 1, 5}, {"unknown", "x", 1, 0}, {"reliability", "", 1, 0},
		{"reliability", "ordered", 0, 0}, {"locatorCacheTimeout", "1", 0, 0}, {"connectionCached", "0", 0, 0},
	} {
		withDurableTopic(t, func(t *testing.T, run *durableRun) {
			run.acknowledged("a", 0, 3)
			r := run.subscriber()
			r.Take(nil, 1, 1<<20)
			s := run.g.View().Graph.Topic("a").Subscriptions[0]
			s.QoS = []topics.Setting{{Key: c.key, Value: c.value}}
			run.g.Commit(fsm.TakeOver{Topic: "a", Subscription: s})
			time.Sleep(time.Second)
			taken := len(r.Take(nil, 1, 1<<20))
			if taken == 0 { // the first call only starts the read from the spool
				time.Sleep(time.Millisecond)
				taken = len(r.Take(nil, 1, 1<<20))
			}
			if run.subscriber() != r || taken != c.taken || r.failures.rules.Retry != c.retry {
				t.Errorf("%+v: %d taken, and the retry count is %d", c, taken, r.failures.rules.Retry)
			}
		})
	}
}
