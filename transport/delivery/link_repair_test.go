package delivery

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/internal/icelink"
)

func TestMovedLinkSendsItsBacklogWithoutANewEvent(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := retryForeverGroup()
		run := startRun(t, g, syncedConfig(t), "topic.x")
		id := topics.Identity{Name: "topic.x"}
		g.Commit(fsm.Link{From: "a", Remote: &topics.Remote{Identity: id, Proxy: []byte("one")}})
		want := run.publish(0, 10)
		time.Sleep(2 * time.Second)
		old := linkReceiver(run.Hub)
		g.Commit(fsm.Link{From: "a", Remote: &topics.Remote{Identity: id, Proxy: []byte("two")}, Replace: true})
		time.Sleep(2 * time.Second)
		if linkReceiver(run.Hub) == old {
			t.Fatal("the link still has the receiver for its old address")
		}
		run.opener.setFail("topic.x", nil)
		run.expect(t, "topic.x", want)
	})
}

func TestEventInFlightAtAMoveIsNotBlamedOnARemoval(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := retryForeverGroup()
		var discarded discards
		h := start(t, Config{Cluster: g, Opener: &pollingOpener{}, Discarded: discarded.add})
		id := topics.Identity{Name: "topic.x"}
		g.Commit(fsm.Link{From: "a", Remote: &topics.Remote{Identity: id, Proxy: []byte("one")}})
		syncedRun{Hub: h}.publish("a", 0, 3, 8)
		linkReceiver(h).Take(nil, 1, 1<<20)

		g.Commit(fsm.Link{From: "a", Remote: &topics.Remote{Identity: id, Proxy: []byte("two")}, Replace: true})
		h.sweep()
		virtual.Wait()

		if got := discarded.list; len(got) != 1 || got[0].Events != 1 || !errors.Is(got[0].Cause, errLinkMoved) {
			t.Errorf("discards = %+v, want one event of a moved link", got)
		}
	})
}

func TestIceLinkWithARefusedCertificateNamesItsConversion(t *testing.T) {
	alert := fmt.Errorf("getLinkProxy: %w", &net.OpError{Op: "remote error", Err: tls.AlertError(42)})
	link := &topics.Link{Remote: &topics.Remote{Identity: topics.Identity{Name: "topic.x y", Category: "west"}}}
	if got := linkAdvice("a", link, alert); !strings.Contains(got, "`floe link --replace -- a 'NAME/x y'`") {
		t.Errorf("after an alert: %q", got)
	}
	if got := linkAdvice("a", link, &net.OpError{Op: "dial", Err: errors.New("refused")}); !strings.Contains(got, "has moved") {
		t.Errorf("after a failed dial: %q", got)
	}
	link.Remote.Cluster = "id"
	if got := linkAdvice("a", link, alert); got != "" {
		t.Errorf("for a registered cluster: %q", got)
	}
}

func TestIceLinkThatIsDownNamesTheCommandThatMovesIt(t *testing.T) {
	for _, c := range []struct{ instance, cluster, want string }{
		{instance: "Old", want: "floe link a Old/x -7 --replace --at 'tcp -h HOST -p PORT'"},
		{instance: "-it's", want: `floe link --replace --at 'tcp -h HOST -p PORT' -- a '-it'"'"'s/x' -7`},
		{instance: "west", cluster: "id"},
	} {
		virtual.Test(t, func(t *testing.T) {
			g := retryForeverGroup()
			run := startRun(t, g, syncedConfig(t), "topic.x")
			target := &topics.Remote{Identity: topics.Identity{Name: "topic.x", Category: c.instance}, Cluster: c.cluster}
			g.Commit(fsm.Link{From: "a", Remote: target, Cost: 5})
			run.publish(0, 1)
			time.Sleep(2 * time.Second)
			g.Commit(fsm.Link{From: "a", Remote: target, Cost: -7, Replace: true})
			status := fmt.Sprint(run.Findings())
			_, command, _ := strings.Cut(status, "`")
			command, _, _ = strings.Cut(command, "`")
			if !strings.Contains(status, "is down") || command != c.want {
				t.Errorf("want the command %q in %s", c.want, status)
			}
		})
	}
}

func TestIceLinkThatIsDownIsNotAdvisedToMoveIfThatCannotHelp(t *testing.T) {
	for cause, want := range map[error]string{
		icelink.ErrInactive:                     "icegridnode",
		icelink.ErrOnlyLoopback:                 "Publish adapter",
		errors.New(icelink.ErrInactive.Error()): "--replace",
	} {
		virtual.Test(t, func(t *testing.T) {
			g := retryForeverGroup()
			run := startRun(t, g, syncedConfig(t))
			run.opener.setFail("topic.x", &Failure{Err: fmt.Errorf("%0*d: %w", maxErrorText, 0, cause)})
			g.Commit(fsm.Link{From: "a", Remote: &topics.Remote{Identity: topics.Identity{Name: "topic.x"}}})
			run.publish(0, 1)
			time.Sleep(2 * time.Second)

			status := fmt.Sprint(run.Problems())
			for _, advice := range []string{"icegridnode", "Publish adapter", "--replace"} {
				if strings.Contains(status, advice) != (advice == want) {
					t.Errorf("%v: want only the advice with %q in %s", cause, want, status)
				}
			}
		})
	}
}

func linkReceiver(h *Hub) *Receiver {
	all := h.receivers()
	return all[slices.IndexFunc(all, func(r *Receiver) bool { return r.link })]
}

// A new receiver would send the events that are about to be saved.
func TestSuspendedHubKeepsTheReceiverOfAMovedLink(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := retryForeverGroup()
		run := startRun(t, g, syncedConfig(t), "topic.x")
		id := topics.Identity{Name: "topic.x"}
		g.Commit(fsm.Link{From: "a", Remote: &topics.Remote{Identity: id, Proxy: []byte("one")}})
		run.publish(0, 10)
		time.Sleep(2 * time.Second)
		old := linkReceiver(run.Hub)

		run.Suspend()
		g.Commit(fsm.Link{From: "a", Remote: &topics.Remote{Identity: id, Proxy: []byte("two")}, Replace: true})
		time.Sleep(2 * time.Second)
		if linkReceiver(run.Hub) != old {
			t.Error("the link has a new receiver")
		}
	})
}
