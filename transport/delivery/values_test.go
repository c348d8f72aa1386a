package delivery

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/latest"
)

// valueHub is a hub in virtual time, with the topics a, b and c. Each has the subscriber s.
type valueHub struct {
	*Hub
	*fakeGroup
	t      *testing.T
	opener *fakeOpener
}

func testValues(t *testing.T, patterns []string, test func(*valueHub)) {
	virtual.Test(t, func(t *testing.T) {
		v := &valueHub{fakeGroup: newGroup(), t: t, opener: newOpener()}
		for _, topic := range []string{"a", "b", "c"} {
			v.create(topic)
			v.subscribe(topic, "s", topics.Setting{Key: "retryCount", Value: "-1"})
		}
		v.holdValues(patterns...)
		keyOf := func(topic, parameter string, operation, _ []byte) ([]byte, error) {
			return fmt.Appendf(nil, "%s/%s/%s", topic, parameter, operation), nil
		}
		store := latest.NewStore(latest.Config{View: v.View, Limit: 10_000, KeyOf: keyOf})
		v.Hub = start(t, Config{Cluster: v.fakeGroup, Opener: v.opener, Values: store})
		v.Resume()
		test(v)
	})
}

func (v *valueHub) holdValues(patterns ...string) {
	for _, pattern := range patterns {
		v.Commit(fsm.SetPolicy{Policy: fsm.Policy{Pattern: pattern, Latest: true}})
	}
}

func (v *valueHub) publish(topic string, operations ...string) {
	for _, operation := range operations {
		v.Topic(topic).Publish(event(operation, nil), nil)
	}
}

func (v *valueHub) want(receiver string, operations ...string) {
	v.t.Helper()
	time.Sleep(time.Minute)
	if diff := cmp.Diff(v.opener.got(receiver), operations); diff != "" {
		v.t.Errorf("%s got (-) want (+):\n%s", receiver, diff)
	}
}

func TestEachEndOfALinkFollowsItsOwnPolicy(t *testing.T) {
	for name, c := range map[string]struct {
		patterns                   []string
		lateAtSource, lateAtTarget []string
	}{
		"both":   {[]string{"a", "b"}, []string{"stop", "go"}, []string{"stop", "go"}},
		"source": {[]string{"a"}, []string{"stop", "go"}, nil},
		"target": {[]string{"b"}, nil, []string{"stop", "go"}},
	} {
		t.Run(name, func(t *testing.T) {
			testValues(t, c.patterns, func(v *valueHub) {
				v.link("a", "b", 0)
				v.link("b", "c", 0)
				v.Commit(fsm.Link{From: "b", Remote: &topics.Remote{Identity: topics.Identity{Name: "far"}}})
				v.publish("a", "go", "stop", "go")
				v.want("a/s", "go", "stop", "go")
				v.want("b/s", "go", "stop", "go")
				v.want("c/s")
				v.want("b/far")

				v.subscribe("a", "late")
				v.subscribe("b", "late")
				v.want("a/late", c.lateAtSource...)
				v.want("b/late", c.lateAtTarget...)
			})
		})
	}
}

// The publisher's node has not known the link, and so has not copied the value itself.
func TestOnlyTheLeaderCopiesAValueThatHasMissedALocalLink(t *testing.T) {
	for _, leads := range []bool{true, false} {
		testValues(t, []string{"a", "b"}, func(v *valueHub) {
			if leads {
				v.Values().Lead()
			}
			v.link("a", "b", 5)
			v.publish("a", "go")
			v.want("b/s", "go")

			for _, ev := range []latest.Value{{Tail: event("stop", nil).Tail}, {Tail: event("costly", nil).Tail, Cost: 6}} {
				if _, err := v.Values().Put(latest.Target{ID: v.Topic("a").ID()}, ev, nil); err != nil {
					t.Fatal(err)
				}
			}
			if leads {
				v.want("b/s", "go", "stop")
			} else {
				v.want("b/s", "go")
			}
		})
	}
}

func TestLeaderCopiesNoValueOverALinkThatWasRemovedBeforeItsPass(t *testing.T) {
	testValues(t, []string{"a", "b"}, func(v *valueHub) {
		v.Values().Lead()
		v.link("a", "b", 0)
		v.publish("a", "go")
		virtual.Wait()
		v.publish("a", "release")
		v.Commit(fsm.Unlink{From: "a", Target: v.View().Graph.Identity(v.View().Graph.Topic("b"))})
		v.publish("a", "stop")
		v.want("b/s", "go", "release")
	})
}

func TestEachTopicOfALinkTakesAMissingKeyByItsOwnPolicy(t *testing.T) {
	testValues(t, []string{"a"}, func(v *valueHub) {
		v.Commit(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "b", Latest: true, Key: "name"}})
		v.link("a", "b", 0)
		v.link("c", "b", 0)
		for _, topic := range []string{"a", "b", "c"} {
			v.publish(topic, "from-"+topic)
		}
		v.Topic("b").Deliver(event("from-far", nil), nil)

		for topic, want := range map[string]int{"a": 0, "b": 4} {
			page, err := v.Values().Page(v.t.Context(), v.Topic(topic).ID(), latest.Query{Search: "b/name/from-", Limit: 9})
			if err != nil || page.Keys != want {
				t.Errorf("%s has %d such keys, want %d: %v", topic, page.Keys, want, err)
			}
		}
	})
}

func TestNewLinkAndTargetThatGainsThePolicyGetThePresentValues(t *testing.T) {
	testValues(t, []string{"a", "b"}, func(v *valueHub) {
		v.Values().Lead()
		v.publish("a", "stop")
		v.Topic("a").Publish(event("costly", map[string]string{"cost": "9"}), nil)
		v.link("a", "b", 5)
		v.link("a", "c", 5)
		v.Commit(fsm.Link{From: "a", Cost: 5, Remote: &topics.Remote{Identity: topics.Identity{Name: "far"}}})
		v.want("b/s", "stop")
		v.want("a/far", "stop")
		v.want("c/s")

		v.holdValues("c")
		v.want("c/s", "stop")
		v.want("b/s", "stop")
	})
}

func TestValueFromALinkOrAMessageCrossesNoOtherLink(t *testing.T) {
	testValues(t, []string{"a"}, func(v *valueHub) {
		v.Commit(fsm.Link{From: "a", Remote: &topics.Remote{Identity: topics.Identity{Name: "far"}}})
		v.Topic("a").Deliver(event("linked", nil), nil)
		if err := v.DeliverMessage("a", event("message", nil)); err != nil {
			t.Fatal(err)
		}
		v.subscribe("a", "late")
		v.want("a/late", "linked", "message")
		v.want("a/far")
	})
}

func TestShortcutsToTheSinkFollowThePolicy(t *testing.T) {
	testValues(t, nil, func(v *valueHub) {
		v.create("bare")
		for _, hasPolicy := range []bool{false, true} {
			if hasPolicy {
				v.holdValues("bare")
			}
			topic, sinkOnly := v.Lookup("bare")
			if sinkOnly == hasPolicy || topic.DeliverToSink(nil, nil) == hasPolicy {
				t.Errorf("with the policy %t, a shortcut is wrong", hasPolicy)
			}
		}
	})
}

func TestBacklogFromBeforeThePolicyIsFollowedByTheValues(t *testing.T) {
	testValues(t, nil, func(v *valueHub) {
		v.opener.setFail("s", &Failure{Class: Unreachable, Err: errors.New("down")})
		v.publish("a", "go", "go")
		v.holdValues("a")
		v.publish("a", "stop", "release", "stop")
		v.opener.setFail("s", nil)
		v.want("a/s", "go", "go", "release", "stop")

		v.Topic("a").PublishTo(topics.Identity{Name: "s"}, event("private", nil), nil)
		v.Commit(fsm.DropPolicy{Pattern: "a"})
		v.publish("a", "go", "go")
		v.want("a/s", "go", "go", "release", "stop", "private", "go", "go")
		if problems := v.Problems(); len(problems) > 0 {
			t.Error(problems)
		}
	})
}

func TestRefusedValueReachesNobodyAndIsReported(t *testing.T) {
	testValues(t, []string{"a"}, func(v *valueHub) {
		v.link("a", "b", 0)
		large := event("large", map[string]string{"padding": string(make([]byte, 70_000))})
		if err := v.Topic("a").PublishAndConfirm(v.t.Context(), large); !errors.Is(err, ErrNotKept) || !errors.Is(err, latest.ErrFull) {
			t.Errorf("got %v, want %v", err, latest.ErrFull)
		}
		if err := v.Topic("a").PublishAndConfirm(v.t.Context(), event("ice_ping", nil)); err != nil {
			t.Error(err)
		}

		v.publish("a", "stop")
		v.want("a/s", "stop")
		v.want("b/s", "stop")
		if len(v.Problems()) != 1 {
			t.Errorf("the problems are %q", v.Problems())
		}
	})
}

func TestLinksCarryEachValueOnceAndOnlyIfItsCostPasses(t *testing.T) {
	testValues(t, []string{"a", "b"}, func(v *valueHub) {
		v.link("a", "b", 5)
		v.link("a", "c", 5)
		v.Commit(fsm.Link{From: "a", Cost: 5, Remote: &topics.Remote{Identity: topics.Identity{Name: "far"}}})
		v.unsubscribe("a", "s")
		v.want("a/far")

		v.Topic("a").Publish(event("costly", map[string]string{"cost": "9"}), nil)
		v.publish("a", "stop")
		for _, receiver := range []string{"b/s", "c/s", "a/far"} {
			v.want(receiver, "stop")
		}
	})
}

// limitOf1000 is a sender that takes no events, and has a size limit.
type limitOf1000 struct{ noSender }

func (limitOf1000) MaxTail() int { return 1000 }

func TestValueThatWouldNotFitInAMessageWithItsIDIsRefused(t *testing.T) {
	testValues(t, []string{"a"}, func(v *valueHub) {
		v.Topic("a").current().own[0].sender = limitOf1000{}
		for size, want := range map[int]error{850: nil, 970: latest.ErrTooLarge} {
			err := v.Topic("a").PublishAndConfirm(v.t.Context(), event("e", map[string]string{"p": string(make([]byte, size))}))
			if !errors.Is(err, want) {
				t.Errorf("%d bytes: got %v, want %v", size, err, want)
			}
		}
	})
}
