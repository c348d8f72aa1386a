package client

import (
	"slices"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// holdingValues returns a fixture whose topic has the policy --latest. Each operation is a value of the one key.
func holdingValues(t *testing.T, hub delivery.Config) *fixture {
	f := newFixture(t, Config{}, hub)
	f.group.must(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Latest: true, MaxAge: time.Second}})
	f.Resume()
	return f
}

func eachMode(t *testing.T, test func(*testing.T, proto.ProxyMode)) {
	for _, mode := range []proto.ProxyMode{proto.Twoway, proto.Oneway, proto.BatchOneway} {
		memnet.Test(t, func(t *testing.T) { test(t, mode) })
	}
}

func TestLateSubscriberGetsAllValuesDespiteQueueLimitsAndAge(t *testing.T) {
	eachMode(t, func(t *testing.T, mode proto.ProxyMode) {
		s, f := newServer(t), holdingValues(t, delivery.Config{Queue: delivery.Limits{Events: 3, Policy: delivery.RemoveSubscriber}})
		f.publish(names(100)...)
		time.Sleep(time.Minute)

		f.group.subscribe("s", proxyTo(mode, s.endpoint()))
		time.Sleep(time.Minute)
		wantEqual(t, s.executed(), names(100))
		wantEqual(t, f.receiver().Counts, delivery.Counts{Offered: 100, Delivered: 100})
		wantEqual(t, len(f.Problems()), 0)
	})
}

func TestSlowSubscriberSkipsValuesAndEndsOnTheLast(t *testing.T) {
	eachMode(t, func(t *testing.T, mode proto.ProxyMode) {
		s, f := newServer(t, always(holdReply)), holdingValues(t, delivery.Config{})
		f.group.subscribe("s", proxyTo(mode, s.endpoint()))
		f.publish("go")
		time.Sleep(time.Second)
		f.publish("stop", "go", "stop", "go", "release", "stop")
		time.Sleep(time.Second)
		wantEqual(t, s.executed(), []string{"go"})

		s.set(always(replyOK))
		s.release()
		time.Sleep(time.Second)
		wantEqual(t, s.executed(), []string{"go", "go", "release", "stop"})
	})
}

func TestValueIsRepeatedAfterALostConnectionAndCountsAsNoLoss(t *testing.T) {
	eachMode(t, func(t *testing.T, mode proto.ProxyMode) {
		s, f := newServer(t, always(holdReply)), holdingValues(t, delivery.Config{})
		f.group.subscribe("s", proxyTo(mode, s.endpoint()), retry("-1"))
		f.publish("stop")
		time.Sleep(time.Second)

		s.set(always(replyOK))
		s.cut()
		time.Sleep(time.Second)
		wantEqual(t, s.executed(), []string{"stop", "stop"})
		wantEqual(t, f.receiver().Counts, delivery.Counts{Offered: 1, Delivered: 1})
	})
}

func TestOnewaySubscriberThatThrowsOnAValueStaysAndGetsItOnce(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, f := newServer(t, failOn("bad", replyUnknown)), holdingValues(t, delivery.Config{})
		f.group.subscribe("s", proxyTo(proto.Oneway, s.endpoint()))
		f.publish("bad", "stop")
		time.Sleep(time.Minute)
		wantEqual(t, f.group.subscribed("s"), true)
		wantEqual(t, f.receiver().Delivered, uint64(1))
		wantEqual(t, f.receiver().Offered, uint64(2))
	})
}

func TestIdleLinkStaysConnectedAndRepeatsItsValuesOnANewConnection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, f := asTopic(newServer(t)), holdingValues(t, delivery.Config{})
		f.publish("go", "stop", "go")
		f.group.linkTo(remoteTopic(s.server))
		time.Sleep(10 * time.Minute)
		values := []string{"stop", "go"}
		wantEqual(t, s.events(), values)

		s.cut()
		time.Sleep(time.Minute)
		wantEqual(t, s.events(), slices.Repeat(values, 2))
		wantEqual(t, len(f.Problems()), 0)
	})
}

func TestSubscriberThatKeepsCrashingOnAValueIsReportedUnlikeAnAbsentOne(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, f := newServer(t, failOn("large", crash)), holdingValues(t, delivery.Config{})
		f.group.subscribe("s", proxyTo(proto.Twoway, s.endpoint()), retry("-1"))
		f.publish("large", "stop")
		time.Sleep(time.Minute)
		wantEqual(t, len(f.Problems()), 1)

		s.stop()
		time.Sleep(time.Minute)
		wantEqual(t, len(f.Problems()), 0)
	})
}
