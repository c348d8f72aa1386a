package client

import (
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// newExpiringLink returns a link whose events expire after a second, and whose target may be missing for ten.
func newExpiringLink(t *testing.T, config Config, to topics.Remote) *fixture {
	const grace = 10 * time.Second
	config.DiscardInterval = grace
	config.SendTimeout = grace
	st := newFixture(t, config, delivery.Config{Interval: grace, MaxDelay: time.Second, ReapEvery: time.Second})
	st.group.setPolicy(fsm.Policy{MaxAge: time.Second})
	st.group.linkTo(to)
	return st
}

func (s *fixture) linkIsDown() bool { return s.receiver().State != "idle" }

func TestLinkWithoutEventsIsDownUntilItsTargetReturns(t *testing.T) {
	for _, kind := range []string{"IceStorm", "floe"} {
		memnet.Run(t, kind, func(t *testing.T) {
			far := newServer(t)
			to := otherCluster
			if kind == "IceStorm" {
				to = remoteTopic(far)
			}
			known := &clusters{nodes: []proto.Endpoint{far.endpoint()}}
			st := newExpiringLink(t, Config{Clusters: known, Origin: "n1"}, to)
			far.stop()
			st.publish("expires")
			time.Sleep(time.Minute)
			known.set(ErrGone) // without an event, not even this removes the link
			time.Sleep(time.Minute)
			wantEqual(t, st.linkIsDown(), true)

			known.set(nil, far.endpoint())
			back := asTopic(serverAt(t, far.address()))
			time.Sleep(6 * time.Second)
			wantEqual(t, st.linkIsDown(), false)

			st.publish("arrives")
			time.Sleep(time.Second)
			wantEqual(t, back.events(), []string{"arrives"})
		})
	}
}

func TestLinkThatLosesItsLastEventInFlightIsDownUntilItsTargetReturns(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		far := asTopic(newServer(t, once("forward", holdReply)))
		st := newFixture(t, Config{}, delivery.Config{})
		st.group.linkTo(remoteTopic(far.server))
		st.publish("doubtful")
		time.Sleep(time.Second)
		far.stop()
		time.Sleep(time.Minute)
		wantEqual(t, st.linkIsDown(), true)

		back := asTopic(serverAt(t, far.address()))
		time.Sleep(6 * time.Second)
		wantEqual(t, st.linkIsDown(), false)
		wantEqual(t, len(back.events()), 0)
	})
}

func TestLinkRecoversIfItsEventExpiresBetweenClosedConnections(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		far := asTopic(newServer(t))
		far.set(func(s *server) {
			s.decide = func(r *proto.Request) action {
				if string(r.Operation) == "forward" {
					return closeGracefully
				}
				return replyOK
			}
		})
		st := newExpiringLink(t, Config{}, remoteTopic(far.server))
		st.publish("expires")
		time.Sleep(3 * time.Second)
		wantEqual(t, st.linkIsDown(), true)

		far.set(always(replyOK))
		time.Sleep(6 * time.Second)
		wantEqual(t, st.linkIsDown(), false)
	})
}

func TestLinkWithoutEventsStaysDownAfterARefusal(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		far := asTopic(newServer(t, always(crash)))
		st := newExpiringLink(t, Config{}, remoteTopic(far.server))
		st.publish("refused")
		time.Sleep(10 * time.Millisecond)
		far.set(once("forward", replyUnknown))
		time.Sleep(time.Minute)
		wantEqual(t, st.linkIsDown(), true)
	})
}

func TestEventThatArrivesDuringARecheckIsSent(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		far := asTopic(newServer(t, always(crash)))
		st := newExpiringLink(t, Config{}, remoteTopic(far.server))
		st.publish("expires")
		time.Sleep(time.Minute)
		far.set(once("getLinkProxy", holdReply))
		time.Sleep(6 * time.Second)

		st.publish("arrives")
		far.release()
		time.Sleep(time.Second)
		wantEqual(t, far.events(), []string{"arrives"})
	})
}

func TestOnlyEventsCountAgainstAMissingTarget(t *testing.T) {
	type phase struct {
		target  string
		publish bool
	}
	for name, tt := range map[string]struct {
		phases  []phase
		removed bool
	}{
		"two gaps":               {phases: []phase{{"missing", true}, {"present", false}, {"missing", true}}},
		"one quiet gap":          {phases: []phase{{"missing", true}, {"missing", false}}},
		"an event late in a gap": {phases: []phase{{"down", true}, {"missing", false}, {"missing", true}}},
		"two events in a gap":    {phases: []phase{{"missing", true}, {"missing", true}}, removed: true},
	} {
		for _, missingAt := range []string{"server", "locator"} {
			memnet.Run(t, name+" at the "+missingAt, func(t *testing.T) {
				far := asTopic(newServer(t))
				registry := newServer(t)
				st := newExpiringLink(t, Config{Locator: proxyTo(proto.Twoway, registry.endpoint())}, remoteAt(indirect("manager")))
				registry.set(returns(proxyTo(proto.Twoway, far.endpoint())))
				replies := map[string]action{"present": replyOK, "down": crash, "missing": replyObjectNotExist}
				failing := far.server
				if missingAt == "locator" {
					failing = registry
					replies["missing"] = replyUserException
				}

				for _, p := range tt.phases {
					failing.set(always(replies[p.target]))
					if p.publish {
						st.publish("a")
					}
					time.Sleep(20 * time.Second)
				}
				wantEqual(t, !st.linked(), tt.removed)
			})
		}
	}
}
