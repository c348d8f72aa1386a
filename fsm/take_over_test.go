package fsm_test

import (
	"errors"
	"testing"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
)

func takeOverBy(owner string, old *topics.Subscription) fsm.TakeOver {
	s := *old
	s.Owner, s.Proxy = owner, []byte("new port")
	return fsm.TakeOver{Topic: "t", Subscription: s}
}

func TestOnlyTheSamePrincipalTakesOver(t *testing.T) {
	for owners, want := range map[[2]string]bool{
		{"cert:a", "cert:a"}: true, {"cert:a", "cert:b"}: false, {"cert:a", "10.9.0.1"}: false, {"10.9.0.1", "cert:a"}: false,
		{"10.1.0.1", "10.1.0.2"}: true, {"10.9.0.1", "10.8.0.1"}: true, {"10.1.0.1", "10.9.0.1"}: false,
		{"", "10.1.0.1"}: true, {"token:root", "10.1.0.1"}: true, {"", "cert:a"}: true, {"", "cert:b"}: false,
		{"", "10.2.0.1"}: false,
	} {
		n := nodeAt(fsm.Version7)
		n.mustAll(t, fsm.CreateTopic{Name: "t"}, mayOnlySubscribe("10.1.0.0/16", "t"), mayOnlySubscribe("cert:b", "t"),
			mayOnlySubscribe("10.2.0.0/16", "other"), subscribeAs(owners[0], "t"))
		err := n.op(takeOverBy(owners[1], &n.View().Graph.Topic("t").Subscriptions[0])).Err()
		wantEqual(t, owners[0]+" by "+owners[1], err == nil, want)
	}
}

func TestCertificateTakesOverFromItsOwnAddressFromVersion12(t *testing.T) {
	for _, c := range []struct {
		version     uint32
		owner, from string
		want        bool
	}{
		{fsm.Version12, "10.9.0.1", "10.9.0.1", true},
		{fsm.Version11, "10.9.0.1", "10.9.0.1", false},
		{fsm.Version12, "10.9.0.1", "10.9.0.2", false},
		{fsm.Version12, "cert:a", "10.9.0.1", false},
		{fsm.Version12, "", "", false},
	} {
		n := nodeAt(c.version)
		n.mustAll(t, fsm.CreateTopic{Name: "t"}, mayOnlySubscribe("cert:b", "t"), subscribeAs(c.owner, "t"))
		op := takeOverBy("cert:b", &n.View().Graph.Topic("t").Subscriptions[0])
		op.Subscription.Credentials = []topics.Credential{{ID: "b", From: c.from}}
		if err := n.op(op).Err(); (err == nil) != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestTakeOverKeepsTheSerialAndVoidsEarlierVerdicts(t *testing.T) {
	n := nodeAt(fsm.Version7)
	n.mustAll(t, fsm.CreateTopic{Name: "t"}, subscribeAs("cert:a", "t"))
	topic, digest := n.View().Graph.Topic("t"), n.View().Digest()
	old := topic.Subscriptions[0]
	op := takeOverBy("cert:a", &old)
	wantEqual(t, "serial", n.mustAll(t, op).Serial, old.Serial)
	taken := n.View().Graph.Topic("t").Subscriptions[0]
	wantEqual(t, "proxy", string(taken.Proxy), "new port")
	wantEqual(t, "same digest", n.View().Digest() == digest, false)
	wantEqual(t, "a rival is refused", errors.Is(n.op(op).Err(), topics.ErrSubscribed), true)
	reap := func(s topics.Subscription) int {
		verdict := fsm.Verdict{Topic: topic.ID, Identity: s.Identity, Serial: s.Serial, TakenOver: s.TakenOver}
		return n.mustAll(t, fsm.Reap{Verdicts: []fsm.Verdict{verdict}}).Count
	}
	wantEqual(t, "removed", []int{reap(old), reap(taken)}, []int{0, 1})
	wantEqual(t, "serial after a removal", n.mustAll(t, op).Serial, old.Serial+1)
	wantEqual(t, "a later subscription stays", errors.Is(n.op(op).Err(), topics.ErrSubscribed), true)
}

func TestDurableSubscriptionOutlastsOnlyTheExpiryOfItsCertificate(t *testing.T) {
	for name, c := range map[string]struct {
		version uint32
		op      fsm.Op
		removed int
	}{
		"within keep": {fsm.Version7, fsm.EndSubscriptions{Now: 69}, 0},
		"after keep":  {fsm.Version7, fsm.EndSubscriptions{Now: 70}, 1},
		"version 6":   {fsm.Version6, fsm.EndSubscriptions{Now: 10}, 1},
		"lost CA":     {fsm.Version7, fsm.EndSubscriptions{Lost: []string{"ca"}}, 1},
		"revoked":     {fsm.Version7, fsm.RevokeCertificate{Certificate: access.Revocation{ID: "c"}, Now: 20}, 1},
	} {
		n := nodeAt(c.version)
		n.mustAll(t, fsm.CreateTopic{Name: "t"}, subscribeWith("s", credential("c", 10, "ca")),
			fsm.SetPolicy{Policy: fsm.Policy{Pattern: "t", Durable: true, Keep: time.Minute}})
		wantEqual(t, name, n.mustAll(t, c.op).Count, c.removed)
	}
}

func TestLongestRetryApplies(t *testing.T) {
	n := nodeAt(fsm.Version7)
	for pattern, retry := range map[string]time.Duration{"*": time.Second, ">": time.Hour, "t": 0} {
		n.mustAll(t, fsm.SetPolicy{Policy: fsm.Policy{Pattern: pattern, Durable: true, Retry: retry}})
	}
	wantEqual(t, "retry", n.View().PolicyOf("t").Retry, time.Hour)
}
