package ice

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/internal/linkkey"
	"floe/transport/ice/proto"
)

// diskNode is a node with the topics "durable" and "ordinary".
type diskNode struct {
	*testService
	spool string
}

type diskSettings struct{ noSpool, othersAreFull bool }

func startDiskNode(t *testing.T, with diskSettings) diskNode {
	g := newGroup(t, "IceStorm", makeTopics("durable", "ordinary")...)
	g.must(t, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "durable", Durable: true}},
		fsm.Subscribe{Topic: "durable", Subscription: topics.Subscription{Identity: topics.Identity{Name: "s"}}})

	limits := delivery.BudgetConfig{SpoolDir: filepath.Join(t.TempDir(), "spool"), SpoolBytes: 1 << 20}
	if with.noSpool {
		limits.SpoolBytes = 0
	}
	budget := delivery.NewBudget(limits)
	t.Cleanup(func() { budget.Close() })

	face := startService(t, g, func(c *Config) {
		c.Hub = FromHub(delivery.New(delivery.Config{Cluster: g, Opener: stalledSenders{}, Budget: budget}))
		c.RoomElsewhere = func(context.Context) bool { return !with.othersAreFull }
	})
	return diskNode{face, limits.SpoolDir}
}

// breakDisk makes the next sync fail. The node then refuses durable events.
func (n diskNode) breakDisk(t *testing.T) {
	c := n.dial(t)
	c.send(forwardTo("durable", nil))
	wantReplyWith(t, c, "")
	virtual.Wait()

	if err := os.RemoveAll(n.spool); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Millisecond) // so that the open connections are older than any redirect
}

func forwardTo(topic string, entries map[string]string) []byte {
	target := proto.AppendTarget(nil, obj("IceStorm", topic+".link"), "")
	return proto.AppendForward(nil, 1, target, proto.NewContext(entries), []proto.Event{{Operation: []byte("op")}})
}

// wantReplyWith returns the next reply, which must be an error that contains problem, or a success if that is empty.
func wantReplyWith(t *testing.T, c *peer, problem string) string {
	t.Helper()
	b, err := c.message()
	if err != nil || proto.MessageType(b[8]) != proto.MessageReply {
		t.Fatalf("got %q, %v; want a reply", b, err)
	}
	succeeded := proto.Status(b[18]) == proto.StatusOK
	if succeeded != (problem == "") || !strings.Contains(string(b), problem) {
		t.Fatalf("got the reply %q, want the problem %q", b, problem)
	}
	return string(b)
}

func wantGracefulClose(t *testing.T, c *peer) {
	t.Helper()
	b, err := c.message()
	if err != nil || proto.MessageType(b[8]) != proto.MessageCloseConnection {
		t.Fatalf("got %q, %v; want CloseConnection", b, err)
	}
}

func TestIceLinkLeavesABadDiskAfterAFailedSyncOrARefusal(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startDiskNode(t, diskSettings{})
		unsynced := n.dial(t)
		refused := n.dial(t)
		unsynced.send(forwardTo("durable", nil))
		wantReplyWith(t, unsynced, "")
		n.breakDisk(t)

		for _, link := range []*peer{unsynced, refused} {
			link.send(forwardTo("durable", nil))
			wantGracefulClose(t, link)

			retry := memnet.Dial(t, n.addr)
			if _, err := io.ReadFull(retry, make([]byte, proto.HeaderSize)); err == nil {
				t.Error("the same node accepted the retry")
			}
			retry.Close()
		}
	})
}

func TestFailedSyncRepeatsOnlyTheRequestOfALink(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startDiskNode(t, diskSettings{})
		n.breakDisk(t)

		c := n.dial(t)
		c.send(slices.Concat(forwardTo("durable", nil),
			request(2, obj("IceStorm", "durable.publish"), "op", 0, nil),
			request(3, obj("IceStorm", "ordinary.publish"), "op", 0, nil)))
		wantReplyWith(t, c, delivery.ErrNotSynced.Error())
		wantReplyWith(t, c, "")
		wantGracefulClose(t, c)
	})
}

func TestConnectionWithAnOrdinaryLinkIsClosedTwiceAndNeverRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startDiskNode(t, diskSettings{})
		c := n.dial(t)
		n.breakDisk(t)
		c.send(forwardTo("ordinary", nil))
		wantReplyWith(t, c, "")

		for range 2 {
			c.send(forwardTo("durable", nil))
			wantGracefulClose(t, c)
			c = n.dial(t)
		}

		c.send(forwardTo("durable", nil))
		wantReplyWith(t, c, delivery.ErrNotAccepted.Error())
		c.send(forwardTo("ordinary", nil))
		wantReplyWith(t, c, "")
	})
}

func TestIceLinkStaysIfNoOtherNodeHasRoom(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startDiskNode(t, diskSettings{othersAreFull: true})
		n.breakDisk(t)

		c := n.dial(t)
		for _, want := range []error{delivery.ErrNotSynced, delivery.ErrNotAccepted} {
			c.send(forwardTo("durable", nil))
			wantReplyWith(t, c, want.Error())
		}
	})
}

var clusterLinkContext = map[string]string{linkkey.Origin: "o", linkkey.Sequence: "1"}

func TestClusterLinkStaysAtABadDiskAndIsToldToDrainTheNode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startDiskNode(t, diskSettings{})
		n.breakDisk(t)

		c := n.dial(t)
		for _, want := range []string{delivery.ErrNotSynced.Error(), "`floe drain n1`"} {
			c.send(forwardTo("durable", clusterLinkContext))
			wantReplyWith(t, c, want)
		}
	})
}

func TestRefusalWithAHealthyDiskMovesNoLinkAndAdvisesNoDrain(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := startDiskNode(t, diskSettings{noSpool: true}).dial(t)
		for _, entries := range []map[string]string{nil, clusterLinkContext} {
			c.send(forwardTo("durable", entries))
			if reply := wantReplyWith(t, c, delivery.ErrNotAccepted.Error()); strings.Contains(reply, "drain") {
				t.Errorf("got the reply %q", reply)
			}
		}
	})
}
