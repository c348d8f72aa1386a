package federation_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/federation"
)

// linkedPair returns two clusters, with a link from the topic a of west to the topic b of east.
func linkedPair(t *testing.T) (west, east *member) {
	w := newNetwork()
	west, east = w.cluster(t, "west-id", "w:1"), w.cluster(t, "east-id", "e:1")
	east.do(t, fsm.CreateTopic{Name: "b"})
	west.do(t, fsm.CreateTopic{Name: "a"})
	west.do(t, fsm.SetCluster{Cluster: fsm.Peer{Name: "east", ID: "east-id", Addresses: []string{"e:1"}}})
	remote, err := west.Topic(t.Context(), "east", "b")
	if err != nil {
		t.Fatal(err)
	}
	west.do(t, fsm.Link{From: "a", Remote: &remote, Cost: 5})
	return west, east
}

func announcedLinks(m *member) (links []federation.AnnouncedLink) {
	for _, a := range m.Announced() {
		links = append(links, a.Links...)
	}
	return links
}

func TestAnnouncedLinksLastWhileTheSenderRuns(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		west, east := linkedPair(t)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() { _ = west.Run(ctx) }()
		want := []federation.AnnouncedLink{{From: "a", To: east.View().Graph.Topic("b").ID, Cost: 5}}
		for _, wait := range []time.Duration{2 * time.Second, time.Hour} {
			time.Sleep(wait)
			if got := announcedLinks(east); !slices.Equal(got, want) {
				t.Errorf("links after %s = %v, want %v", wait, got, want)
			}
		}
		stop()
		time.Sleep(time.Minute)
		if got := east.Announced(); got != nil {
			t.Errorf("announcements after the sender stopped = %v, want none", got)
		}
	})
}

func TestRemovedLinkIsAnnounced(t *testing.T) {
	west, east := linkedPair(t)
	west.Announce(t.Context())
	before := announcedLinks(east)
	west.do(t, fsm.DestroyTopic{Name: "a"})
	west.Announce(t.Context())
	if after := announcedLinks(east); len(before) != 1 || len(after) != 0 {
		t.Errorf("links = %v, then %v; want one, then none", before, after)
	}
}

func TestOutdatedAndExcessAnnouncementsAreIgnored(t *testing.T) {
	west, east := linkedPair(t)
	send := func(cluster, target string, index uint64, links ...federation.AnnouncedLink) error {
		body, _ := json.Marshal(federation.Announcement{ClusterID: cluster, Target: target, Index: index, Links: links})
		_, err := west.Ask(t.Context(), "e:1", "federation.links", body)
		return err
	}
	link := federation.AnnouncedLink{From: "a", To: 1}
	_ = send("west-id", "east-id", 9)
	_ = send("west-id", "east-id", 8, link)
	_ = send("north-id", "south-id", 1, link)
	tooMany := slices.Repeat([]federation.AnnouncedLink{link}, 1001)
	if send("", "east-id", 1, link) == nil || send("x", "east-id", 1, tooMany...) == nil {
		t.Error("an invalid announcement was accepted")
	}
	if got := announcedLinks(east); got != nil {
		t.Errorf("links = %v, want none", got)
	}
	for i := range 100 {
		_ = send(fmt.Sprint(i), "east-id", 1, link)
	}
	if got := len(east.Announced()); got != 64 {
		t.Errorf("clusters = %d, want 64", got)
	}
}

func TestRestoredCopyAnnouncesNoLinks(t *testing.T) {
	west, east := linkedPair(t)
	west.BecomeCopy(t)
	west.Announce(t.Context())
	during := announcedLinks(east)
	west.do(t, fsm.SetStandby{})
	west.Announce(t.Context())
	if after := announcedLinks(east); len(during) != 0 || len(after) != 1 {
		t.Errorf("links = %v, then %v; want none, then one", during, after)
	}
}

func TestGatewaysBehindABalancerShareAnnouncements(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		west, east := (&world{t: t}).replica("W", "w1"), (&world{t: t}).replica("E", "e1", "e2")
		east.start("e1", plain)
		hidden := &member{Federation: east.start("e2", plain)}
		chosen, _ := east.nodes.Load("e1:1")
		west.nodes.Store("balancer:1", chosen)
		target := topics.Remote{Identity: federation.Identity("east", "b"), Cluster: "E", Topic: 1}
		west.do(fsm.SetCluster{Cluster: fsm.Peer{Name: "east", ID: "E", Addresses: []string{"balancer:1"}}},
			fsm.CreateTopic{Name: "a"}, fsm.Link{From: "a", Remote: &target})
		west.start("w1", plain)
		after := func(wait time.Duration, want int) {
			time.Sleep(wait)
			if got := announcedLinks(hidden); len(got) != want {
				t.Errorf("after %v: links %v, want %d", wait, got, want)
			}
		}
		after(2*time.Second, 1)
		after(time.Minute, 1)
		west.do(fsm.Unlink{From: "a", Target: target.Identity})
		after(2*time.Second, 0)
	})
}
