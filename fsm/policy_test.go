package fsm_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"floe/fsm"
	"floe/topics"
)

func setPolicy(pattern string, durable bool, keep, maxAge time.Duration) fsm.SetPolicy {
	return fsm.SetPolicy{Policy: fsm.Policy{Pattern: pattern, Durable: durable, Keep: keep, MaxAge: maxAge}}
}

func TestMatchingPoliciesCombine(t *testing.T) {
	n := nodeAt(fsm.Version6)
	n.mustAll(t, setPolicy("a.>", true, 0, 0), setPolicy("*.b", true, 24*time.Hour, time.Minute),
		setPolicy("a.b", false, 0, time.Second), setPolicy("a.*", true, time.Minute, time.Hour),
		setPolicy("x%20y", true, 0, 0), setPolicy("x%20y", false, 0, 2*time.Second))
	for topic, want := range map[string]string{
		"a": "", "a.b.c": "--durable --keep 1h", "a.c": "--durable --keep 1h --max-age 1h",
		"a.b": "--durable --keep 24h --max-age 1s", "x y": "--max-age 2s",
	} {
		if got := n.View().PolicyOf(topic).String(); got != want {
			t.Errorf("policy of %q = %q, want %q", topic, got, want)
		}
	}
}

func TestTopicHasReceiptsIfAnyOfItsPoliciesDoes(t *testing.T) {
	n := nodeAt(fsm.Version11)
	n.mustAll(t, setPolicy("*.b", true, 0, 0), fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a.*", Durable: true, Receipts: true}},
		setPolicy("a.b", false, 0, time.Second))
	for topic, want := range map[string]bool{"a.b": true, "a.c": true, "x.b": false} {
		if got := n.View().PolicyOf(topic).Receipts; got != want {
			t.Errorf("%s has receipts: %t, want %t", topic, got, want)
		}
	}
	if err := n.op(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a.b", MaxAge: time.Second, Receipts: true}}).Err(); !errors.Is(err, fsm.ErrPolicy) {
		t.Errorf("receipts without durability: %v", err)
	}
}

func TestInvalidPoliciesAreRefused(t *testing.T) {
	n := nodeAt(fsm.Version6)
	refused := func(op fsm.Op, want error) {
		t.Helper()
		if err := n.op(op).Err(); !errors.Is(err, want) {
			t.Errorf("%v: got %v, want %v", op, err, want)
		}
	}
	for _, op := range []fsm.SetPolicy{
		setPolicy("", true, 0, 0), setPolicy("a b", true, 0, 0), setPolicy(">.a", true, 0, 0), setPolicy("a", false, 0, 0),
		setPolicy("a", false, time.Hour, time.Hour), setPolicy("a", true, -time.Hour, 0), setPolicy("a", true, 0, 1<<62),
	} {
		refused(op, fsm.ErrPolicy)
	}
	refused(fsm.DropPolicy{Pattern: "a"}, fsm.ErrNoPolicy)
	for i := range 1024 {
		n.mustAll(t, setPolicy(fmt.Sprint(i), true, 0, 0))
	}
	refused(setPolicy("more", true, 0, 0), fsm.ErrPolicy)
	n.mustAll(t, setPolicy("7", true, time.Second, 0), fsm.DropPolicy{Pattern: "8"}, setPolicy("more", true, 0, 0))
	n = nodeAt(fsm.Version5)
	refused(setPolicy("a", true, 0, 0), fsm.ErrVersion)
}

func TestPoliciesAreInDigestsSnapshotsAndBackups(t *testing.T) {
	n := nodeAt(fsm.Version6)
	before := n.View().Digest()
	n.mustAll(t, setPolicy("a.>", true, 0, time.Second))
	if n.View().Digest() == before {
		t.Error("the digest ignores policies")
	}
	var backup bytes.Buffer
	if err := n.View().WriteBackup(&backup); err != nil {
		t.Fatal(err)
	}
	if format := backup.Bytes()[len("floesnap")]; format != 5 {
		t.Errorf("format %d, want 5, which older binaries refuse", format)
	}
	other := nodeAt(fsm.Version6)
	other.mustAll(t, fsm.StageRestore{Restore: 1, Data: backup.Bytes()}, fsm.CommitRestore{Restore: 1, Parts: 1})
	for _, copied := range []*node{other, restored(t, snapshotOf(t, n.State))} {
		if got := copied.View().Policies; !slices.Equal(got, n.View().Policies) {
			t.Errorf("policies = %v", got)
		}
	}
}

func TestHistoryRecordsPolicies(t *testing.T) {
	n := nodeAt(fsm.Version6)
	from := n.View().Index
	n.mustAll(t, setPolicy("a.>", true, 0, 0),
		fsm.Batch{Ops: []fsm.Op{fsm.DropPolicy{Pattern: "a.>"}, setPolicy("b", false, 0, time.Second)}})
	changes, _ := n.View().History.After(from)
	var got []string
	for _, c := range changes {
		_, text := c.Describe()
		got = append(got, text)
	}
	if want := []string{"set policy a.> --durable", "remove policy a.>, set policy b --max-age 1s"}; !slices.Equal(got, want) {
		t.Fatalf("history = %q, want %q", got, want)
	}
	if !changes[0].Touches("a.b") || changes[0].Touches("b") {
		t.Error("a policy must be in the history of exactly the topics that it matches")
	}
}

func TestGrantHidesPoliciesOfOtherTopics(t *testing.T) {
	n := nodeAt(fsm.Version6)
	n.mustAll(t, setPolicy("a.>", true, 0, 0), setPolicy("b.>", true, 0, 0), mayOnlySubscribe("cert:x", "a.b"))
	v := n.View()
	if got := v.VisibleTo(v.Grants.Of("cert:x")).Policies; !slices.Equal(got, v.Policies[:1]) {
		t.Errorf("visible policies = %v", got)
	}
}

func TestShortestAgeAppliesInAnyOrderAndARemovalKeepsOtherPolicies(t *testing.T) {
	n := nodeAt(fsm.Version6)
	n.mustAll(t, setPolicy("*", false, 0, time.Millisecond), setPolicy("a", true, 87600*time.Hour, time.Hour))
	if got := n.View().PolicyOf("a"); got.MaxAge != time.Millisecond {
		t.Errorf("policy = %v", got)
	}
	n.mustAll(t, fsm.DropPolicy{Pattern: "*"})
	if got := n.View().PolicyOf("a"); !got.Durable || got.MaxAge != time.Hour {
		t.Errorf("policy after the removal = %v", got)
	}
}

func TestDurationTextOmitsZeroUnits(t *testing.T) {
	for d, want := range map[time.Duration]string{time.Minute: "1m", 24 * time.Hour: "24h", 90 * time.Second: "1m30s", 5 * time.Second: "5s",
		90 * time.Minute: "1h30m", time.Hour + 10*time.Second: "1h0m10s", 10 * time.Minute: "10m", 500 * time.Millisecond: "500ms", 0: "0s"} {
		if got := fsm.DurationText(d); got != want {
			t.Errorf("%v: got %s, want %s", d, got, want)
		}
		if back, err := time.ParseDuration(fsm.DurationText(d)); err != nil || back != d {
			t.Errorf("%v comes back as %v, %v", d, back, err)
		}
	}
}

func TestPolicyWithoutKeepIsUnlimitedFromVersion12(t *testing.T) {
	n := nodeAt(fsm.Version11)
	n.must(t, setPolicy("early", true, 0, 0))
	digest := n.View().Digest()
	n.must(t, fsm.RaiseVersion{Version: fsm.Version12})
	wantEqual(t, "the digest after the upgrade", n.View().Digest(), digest)

	n.mustAll(t, setPolicy("late", true, 0, 0), setPolicy("typed", true, time.Hour, 0))
	v := restored(t, snapshotOf(t, n.State)).View()
	for topic, want := range map[string]string{"early": "1h", "late": "unlimited", "typed": "1h"} {
		wantEqual(t, topic, v.PolicyOf(topic).KeepText(), want)
	}
	wantEqual(t, "the snapshot's digest", v.Digest(), n.View().Digest())

	n.must(t, setPolicy("early", true, 0, 0))
	wantEqual(t, "set again", n.View().PolicyOf("early").Unlimited(), true)
	if n.View().Digest() == v.Digest() {
		t.Error("the digest does not tell an hour from no limit")
	}
}

func TestOverlappingPoliciesGiveEachReceiverItsLongestTime(t *testing.T) {
	n := nodeAt(fsm.Version12)
	n.mustAll(t, setPolicy("*.long", true, 24*time.Hour, 0), setPolicy("*.short", true, time.Second, 0), setPolicy(">", false, 0, time.Hour),
		setPolicy("open.*", true, 0, 0), setPolicy("open.later", true, 2*time.Hour, 0))
	for _, c := range []struct {
		topic     string
		unlimited bool
		grace     time.Duration
	}{
		{"open.x", true, time.Hour},
		{"open.long", true, 24 * time.Hour},
		{"open.later", true, 2 * time.Hour},
		{"open.short", true, time.Hour},
		{"x.short", false, time.Second},
		{"ordinary", false, 0},
	} {
		wantEqual(t, c.topic+" is unlimited", n.View().PolicyOf(c.topic).Unlimited(), c.unlimited)
		wantEqual(t, "the grace of "+c.topic, n.View().GraceOf(c.topic), c.grace)
	}
}

func TestUnlimitedPolicyKeepsAnExpiredSubscriptionForAnHour(t *testing.T) {
	n := nodeAt(fsm.Version12)
	n.must(t, setPolicy("a", true, 0, 0))
	s := &topics.Subscription{Credentials: []topics.Credential{{Ends: 1000, Authorities: []string{"ca"}}}}
	for expired, want := range map[int64]bool{3599: false, 3600: true} {
		wantEqual(t, fmt.Sprint("ends after ", expired), fsm.EndSubscriptions{Now: 1000 + expired}.Ends(n.View(), "a", s), want)
	}
}
