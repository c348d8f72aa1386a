package relay_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/transport/rmr"
	"floe/transport/rmr/proto"
	"floe/transport/rmr/relay"
)

// record returns the next trace record.
func record(t *testing.T, trace *relay.Trace) *relay.Traced {
	t.Helper()
	seen, err := trace.Next(within(t))
	if err != nil {
		t.Fatal(err)
	}
	return seen
}

// settled returns the next trace record, once all its outcomes are known.
func settled(t *testing.T, trace *relay.Trace) *relay.Traced {
	t.Helper()
	seen := record(t, trace)
	settle(t, seen)
	return seen
}

// settle waits until all outcomes of a record are known, even beyond the two seconds that Settle allows.
func settle(t *testing.T, seen *relay.Traced) {
	t.Helper()
	eventually(t, "all outcomes are known", func() bool {
		seen.Settle(t.Context())
		return !slices.ContainsFunc(seen.Copies, func(c *relay.Copy) bool { return c.Fate == relay.Waiting })
	})
}

// next formats the next settled record: one line for the message and one for each copy.
func next(t *testing.T, trace *relay.Trace) []string {
	t.Helper()
	return lines(settled(t, trace))
}

func lines(seen *relay.Traced) []string {
	what := fmt.Sprintf("%s %d/%d from %s", seen.Came, seen.Type, seen.SubID, seen.Source)
	if seen.Record != "" {
		what += " by " + seen.Record
	}
	if seen.Lost {
		what += ", lost: " + seen.Reason.String()
	}
	if seen.Ours {
		what += ", for floe"
	}
	all := []string{what}
	for _, c := range seen.Copies {
		line := fmt.Sprintf("%v to %q %s", c.Group, c.To, c.Fate)
		if c.Group == nil && seen.Owner != "" {
			line = "owner " + line
		}
		if c.Before > 0 {
			line += fmt.Sprintf(", %d before", c.Before)
		}
		for _, reason := range relay.Reasons() {
			if n := c.Dropped[reason]; n > 0 {
				line += fmt.Sprintf(", %d %s", n, reason)
			}
		}
		for _, p := range c.Passed {
			line += ", not " + p.Member + ": " + p.Why
		}
		all = append(all, line)
	}
	return all
}

func same(t *testing.T, got []string, want ...string) {
	t.Helper()
	if diff := cmp.Diff(got, want); diff != "" {
		t.Errorf("(-got +want):\n%s", diff)
	}
}

func TestTraceListsDestinationsAndOutcomes(t *testing.T) {
	memnet.Test(t, testTraceListsDestinationsAndOutcomes)
}

func testTraceListsDestinationsAndOutcomes(t *testing.T) {
	_, a := app(t)
	_, b := app(t)
	dead, ours := memnet.RefusingAddress(t), listen(t)
	n := startOn(t, relay.Config{Access: access(t, "66=none")}, ours, listen(t))
	n.load(t, "mse | 1 | -1 | "+a+";topic:news", "mse | 2 | 7 | %meid", "mse | 3 | -1 | s:1", "mse | 4 | -1 | "+n.rmr, "mse | 5 | -1 | topic:news",
		"mse | 6 | -1 | "+a+","+b+",s:1", "mse | 7 | -1 | "+dead, "mse | 8 | -1 | topic:gone", "mse | 9 | -1 | topic:gone;topic:news", "mme_ar | "+b+" | gnb_1", "mme_ar | s:1 | gnb_2")
	n.group.apply(fsm.SetProbed{Dead: []string{a}})
	n.current(t)
	trace := n.Trace(relay.Filter{}, 100)
	defer trace.End()
	sender := newClient("s:1")
	say := func(m proto.Message) []string { send(t, sender, n.rmr, m); return next(t, trace) }

	same(t, say(text(1, "")), "sent 1/-1 from s:1 by mse|1|-1|"+a+";topic:news", "["+a+"] to \""+a+"\" delivered, not "+a+": the nodes that probe found it dead", `[topic:news] to "topic:news" delivered`)
	same(t, say(text(99, "")), "sent 99/-1 from s:1, lost: no_entry")
	same(t, say(text(66, "")), "sent 66/-1 from s:1, lost: not_allowed")
	same(t, say(text(110, "{}")), "sent 110/-1 from s:1, for floe")
	same(t, say(proto.Message{Type: 2, SubID: 7, MEID: []byte("gnb_1")}), "sent 2/7 from s:1 by mse|2|7|%meid", "owner [] to \""+b+"\" delivered")
	same(t, say(proto.Message{Type: 2, SubID: 7, MEID: []byte("gnb_2")}), "sent 2/7 from s:1 by mse|2|7|%meid, lost: dead_endpoint", `owner [] to "" nobody, not s:1: it is the sender itself`)
	same(t, say(proto.Message{Type: 2, SubID: 7, MEID: []byte("gnb_3")}), "sent 2/7 from s:1 by mse|2|7|%meid, lost: unknown_meid")
	same(t, say(text(3, "")), "sent 3/-1 from s:1 by mse|3|-1|s:1, lost: dead_endpoint", `[s:1] to "" nobody, not s:1: it is the sender itself`)
	same(t, say(text(6, "")), "sent 6/-1 from s:1 by mse|6|-1|"+a+","+b+",s:1",
		"["+a+" "+b+" s:1] to \""+b+"\" delivered, not "+a+": the nodes that probe found it dead, not s:1: it is the sender itself")
	same(t, say(text(7, "")), "sent 7/-1 from s:1 by mse|7|-1|"+dead, "["+dead+"] to \""+dead+"\" dropped, 1 dead_endpoint")
	same(t, say(text(8, "")), "sent 8/-1 from s:1 by mse|8|-1|topic:gone, lost: no_topic", `[topic:gone] to "topic:gone" dropped, 1 no_topic`)
	same(t, say(text(9, "")), "sent 9/-1 from s:1 by mse|9|-1|topic:gone;topic:news", `[topic:gone] to "topic:gone" dropped, 1 no_topic`, `[topic:news] to "topic:news" delivered`)
	if s := n.Stats(); s.Published != 2 || s.Total.Dropped[relay.NoTopic] != 2 {
		t.Errorf("%d published, dropped %v", s.Published, s.Total.Dropped)
	}

	if err := n.Send(new(text(5, ""))); err == nil {
		t.Error("a message made of an event went to a topic")
	}
	same(t, next(t, trace), "event 5/-1 from "+n.rmr+" by mse|5|-1|topic:news, lost: no_entry")
	if err := n.Send(new(text(6, ""))); err != nil {
		t.Error(err)
	}
	if got := next(t, trace)[0]; !strings.HasPrefix(got, "event 6/-1 from "+n.rmr) {
		t.Error(got)
	}

	send(t, sender, n.rmrTopics, text(1, ""))
	same(t, next(t, trace), "sent 1/-1 from s:1 by mse|1|-1|"+a+";topic:news", `[topic:news] to "topic:news" delivered`)
	// The relay detects the loop only when this first message makes it connect.
	if got := say(text(4, "")); len(got) != 2 || !strings.Contains(got[1], "dropped, 1 dead_endpoint") {
		t.Errorf("trace of a loop = %q, want one dropped copy", got)
	}
	same(t, say(text(4, "")), "sent 4/-1 from s:1 by mse|4|-1|"+n.rmr+", lost: dead_endpoint", "["+n.rmr+"] to \"\" nobody, not "+n.rmr+": it is a listener of this cluster")
}

func TestTraceRecordsForwardedReply(t *testing.T) {
	server, to := app(t)
	answerAll(t, server)
	n := start(t, relay.Config{})
	n.load(t, "mse | 1 | -1 | "+to)
	trace := n.Trace(relay.Filter{Sender: to}, 10)
	defer trace.End()
	caller := appOn(t, rmr.Config{Source: memnet.RefusingAddress(t)})
	if _, err := caller.Call(within(t), n.rmr, text(1, "?")); err != nil {
		t.Fatal(err)
	}
	seen := settled(t, trace)
	if got := lines(seen); len(got) != 2 || got[0] != "answer 2/-1 from "+to || !strings.Contains(got[1], "delivered") || seen.Peer != to {
		t.Errorf("got %q from %s", got, seen.Peer)
	}
}

func TestTraceFilterSelectsMessages(t *testing.T) { memnet.Test(t, testTraceFilterSelectsMessages) }

func testTraceFilterSelectsMessages(t *testing.T) {
	_, to := app(t)
	n := start(t, relay.Config{})
	n.load(t, "mse | 1 | -1 | "+to, "mse | 2 | -1 | "+to)
	n.group.apply(fsm.RegisterApp{Name: "app:1", Control: []string{"10.0.0.1:2"}, Node: "n1"})
	n.current(t)
	for want, f := range map[string]relay.Filter{
		"2/-1": {MType: new(int32(2))}, "1/7": {SubID: new(int32(7))}, "1/-1": {Sender: "10.0.0.9:1"}, "2/9": {Sender: "app:1"}, "1/5": {MEID: "g"},
	} {
		trace, nc := n.Trace(f, 1), dial(t, n.rmr)
		for _, m := range []proto.Message{
			{Type: 2, SubID: -1, Src: []byte("x:1")}, {Type: 1, SubID: 7, Src: []byte("x:1")}, {Type: 1, SubID: -1, Src: []byte("x:1"), SrcIP: []byte("10.0.0.9:1")},
			{Type: 2, SubID: 9, Src: []byte("app:2"), SrcIP: []byte("10.0.0.1:2")}, {Type: 1, SubID: 5, Src: []byte("x:1"), MEID: []byte("g")},
		} {
			write(t, nc, frame(t, m))
		}
		if seen := settled(t, trace); fmt.Sprintf("%d/%d", seen.Type, seen.SubID) != want {
			t.Errorf("%s: got %q", want, lines(seen))
		}
		virtual.Wait() // the next trace must not see these messages
		trace.End()
	}
}

// A trace shows the drop at a full queue, and that groups then skip that endpoint.
func TestTraceReportsFullQueue(t *testing.T) { memnet.Test(t, testTraceReportsFullQueue) }

func testTraceReportsFullQueue(t *testing.T) {
	stuck := listen(t) // never accepts, so little can be written
	defer stuck.Close()
	to := stuck.Addr().String()
	_, other := app(t)
	n := start(t, relay.Config{Queue: 2})
	n.load(t, "mse | 1 | -1 | "+to, "mse | 2 | -1 | "+to+","+other)
	nc, large := dial(t, n.rmr), text(1, strings.Repeat("x", memnet.BufferSize))
	for range 3 {
		write(t, nc, frame(t, large))
	}
	virtual.Wait()
	trace := n.Trace(relay.Filter{}, 100)
	defer trace.End()
	write(t, nc, bytes.Join([][]byte{frame(t, text(1, "")), frame(t, text(2, "")), frame(t, text(2, ""))}, nil))
	seen := settled(t, trace)
	same(t, lines(seen), "sent 1/-1 from  by mse|1|-1|"+to, "["+to+"] to \""+to+"\" dropped, 1 queue_full, not "+to+": its queue was full a moment ago")
	for before := range 2 {
		seen := settled(t, trace)
		if seen.Copies[0].Before > uint64(before) {
			t.Errorf("%d before", seen.Copies[0].Before)
		}
		seen.Copies[0].Before = 0
		same(t, lines(seen), "sent 2/-1 from  by mse|2|-1|"+to+","+other, "["+to+" "+other+"] to \""+other+"\" delivered, not "+to+": its queue was full a moment ago")
	}
}

func TestTraceReportsWaitingCopies(t *testing.T) { memnet.Test(t, testTraceReportsWaitingCopies) }

func testTraceReportsWaitingCopies(t *testing.T) {
	n := start(t, relay.Config{Backoff: time.Hour, MaxBackoff: time.Hour})
	dead := memnet.RefusingAddress(t)
	n.load(t, "mse | 1 | -1 | "+dead)
	sender := newClient("s:1")
	send(t, sender, n.rmr, text(1, ""))
	// Wait for LastError too: a slow attempt also sets Dead, and its failure would drop the traced messages.
	eventually(t, "the endpoint is marked dead", func() bool { e := endpoint(n, dead); return e.Dead && e.LastError != "" })
	trace := n.Trace(relay.Filter{}, 2)
	defer trace.End()
	now, cancel := context.WithCancel(t.Context())
	cancel()
	send(t, sender, n.rmr, text(1, ""))
	send(t, sender, n.rmr, text(1, ""))
	for before := range uint64(2) {
		seen := record(t, trace)
		seen.Settle(now)
		if seen.Copies[0].Fate != relay.Waiting || seen.Copies[0].Before != before || seen.Copies[0].Connected || !strings.Contains(seen.Copies[0].LastError, "refused") {
			t.Errorf("got %q: %+v", lines(seen), seen.Copies[0])
		}
	}
}

// Traces start and stop while messages are forwarded.
func TestTracesDuringForwarding(t *testing.T) {
	l := listen(t)
	to := l.Addr().String()
	var taking, all, tracers sync.WaitGroup
	t.Cleanup(taking.Wait)
	n := start(t, relay.Config{})
	n.load(t, "mse | 1 | -1 | "+to)
	ctx, stop := context.WithCancel(t.Context())
	taking.Go(func() { // discards everything
		defer l.Close()
		nc, err := l.Accept()
		if err != nil {
			t.Error(err)
			return
		}
		defer nc.Close()
		_, _ = io.Copy(io.Discard, nc) // until the relay closes it
	})
	for range 2 {
		all.Go(func() {
			nc, err := net.Dial("tcp", n.rmr)
			if err != nil {
				t.Error(err)
				return
			}
			defer nc.Close()
			for f := frame(t, text(1, "x")); ctx.Err() == nil; {
				if _, err := nc.Write(f); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for range 3 {
		tracers.Go(func() {
			for range 20 {
				trace := n.Trace(relay.Filter{}, 5)
				for range 5 {
					seen, err := trace.Next(t.Context())
					if err != nil {
						t.Error(err)
						continue
					}
					seen.Settle(t.Context())
					if len(seen.Copies) != 1 || seen.Copies[0].To != to {
						t.Errorf("got %q", lines(seen))
					}
				}
				trace.End()
			}
		})
	}
	tracers.Wait()
	stop()
	all.Wait()
	balanced(t, n.Stats())
}
