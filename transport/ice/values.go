package ice

import (
	"context"
	"sync/atomic"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/server"
)

// repeatValues gives a subscriber that has subscribed again all values of its topic. It may be a restarted program.
func (svc *Service) repeatValues(topic string, subscriber topics.Identity) {
	s := svc.cluster.View().Graph.FindSubscription(topic, subscriber)
	if t, ours := svc.hub.Topic(topic).(*delivery.Topic); ours && s != nil {
		t.RepeatValues(s.Serial)
	}
}

// holder identifies the topic that has a name, and the period for which it holds values. It is zero if there is no such period.
type holder struct {
	id    topics.ID
	since uint64
}

func holderOf(v *fsm.View, name string) holder {
	id, since := v.Graph.ID(name), v.LatestSince(name)
	if id == 0 || since == 0 {
		return holder{}
	}
	return holder{id, since}
}

// closeWhenValuesBegin arranges to close a link's connection if its target gains the policy --latest, or is created again or restored with it.
// A link that carries values sends them all again on a new connection, and has no other way to learn that they are missing.
func (svc *Service) closeWhenValuesBegin(r *server.Request, topic string) {
	if r.HasCloseIf(topic) {
		return
	}

	was := holderOf(svc.cluster.View(), topic)
	var interrupted atomic.Bool // a restore can bring the same holder back, without its values
	r.CloseIf(topic, func() bool {
		is := holderOf(svc.cluster.View(), topic)
		if is == (holder{}) {
			interrupted.Store(true)
			return false
		}
		return is != was || interrupted.Load()
	})
}

// refillEvery is the least time between two passes of [Service.RefillValues] over the connections.
const refillEvery = 100 * time.Millisecond

// RefillValues makes incoming links repeat their values when a topic begins to hold some, until ctx is done. It returns nil.
func (svc *Service) RefillValues(ctx context.Context) error {
	for ctx.Err() == nil {
		changed := svc.cluster.Changed()
		if len(svc.cluster.View().LatestPeriods) > 0 {
			for _, s := range svc.servers {
				s.CloseOutdated()
			}
		}
		wake.After(ctx, refillEvery)
		wake.On(ctx, changed)
	}
	return nil
}
