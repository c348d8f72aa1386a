package client

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// noHomeFile lets several senders share a farCluster.
type noHomeFile struct{ *farCluster }

func (noHomeFile) HomeFile() string { return "" }

// member starts another node with the same link, and with its spool in dir.
func (f *farCluster) member(c Config, dir string) *fixture {
	budget := delivery.NewBudget(delivery.BudgetConfig{SpoolDir: dir, SpoolBytes: 1 << 20})
	wantEqual(f.t, budget.Open(), nil)
	f.t.Cleanup(budget.Close)
	c.Clusters = noHomeFile{f}
	st := newFixture(f.t, c, delivery.Config{Budget: budget, Interval: time.Minute})
	st.group.linkTo(otherCluster)
	st.Resume()
	return st
}

// taker starts a member whose own home will be the other node.
func (f *farCluster) taker(dir string) *fixture {
	return f.member(Config{Origin: "taker", Selection: Selection{Ordered: true}}, dir)
}

// handOver moves all events, in batches that are as small as possible.
func handOver(t *testing.T, from, to *fixture) {
	t.Helper()
	defer from.Pause()()
	for waiting, _ := from.Backlog(); waiting > 0; waiting, _ = from.Backlog() {
		parcels, err := from.Peek(t.Context(), 1, 1<<20)
		wantEqual(t, err, nil)
		wantEqual(t, from.Release(t.Context()), nil)
		_, err = to.Adopt(t.Context(), parcels)
		wantEqual(t, err, nil)
		time.Sleep(100 * time.Millisecond)
	}
}

func TestHandedOverEventsGoToTheGiversHomeAndTheTakersOwnDoNot(t *testing.T) {
	for _, durable := range []bool{false, true} {
		withHome(t, true, func(f *farCluster) {
			first, second := f.taker(f.t.TempDir()), f.taker(f.t.TempDir())
			if durable {
				second.group.setPolicy(fsm.Policy{Durable: true})
			}
			first.publish("w")
			f.after(time.Second, "[a] [w]")
			f.Pause()
			first.Pause()
			resume := second.Pause()
			f.publish("b", "c")
			first.publish("x")
			second.publish("y")
			handOver(f.t, f.fixture, first)
			handOver(f.t, first, second)
			resume()
			f.after(time.Second, "[a b c] [w x y]")
			wantEqual(f.t, second.Stats().Total, delivery.Counts{Offered: 4, Delivered: 4})
		})
	}
}

func TestUnansweredRequestIsHandedOverAndArrivesOnce(t *testing.T) {
	for _, fault := range []action{crash, closeGracefully, holdReply} {
		withHome(t, true, func(f *farCluster) {
			f.home.set(once("forward", fault))
			f.home.set(func(s *server) { s.skipValidate = true })
			resume := f.Pause()
			f.publish("b", "c", "d")
			resume()
			time.Sleep(time.Second)
			first, second := f.taker(f.t.TempDir()), f.taker(f.t.TempDir())
			first.Pause()
			handOver(f.t, f.fixture, first)
			f.home.set(func(s *server) { s.skipValidate = false })
			handOver(f.t, first, second) // which splits the request
			f.after(time.Second, "[a b c d] []")
			f.home.cut()
			f.publish("e")
			f.after(time.Minute, "[a b c d e] []")
			wantEqual(f.t, second.Stats().Total, delivery.Counts{Offered: 3, Delivered: 3})
			wantEqual(f.t, f.Stats().Total, delivery.Counts{Offered: 5, Delivered: 5})
		})
	}
}

func TestHandedOverRequestIsNoDuplicateAfterManyLaterOnes(t *testing.T) {
	withHome(t, true, func(f *farCluster) {
		f.home.set(once("forward", closeGracefully))
		f.home.set(func(s *server) { s.skipValidate = true })
		f.publish("b")
		time.Sleep(time.Second)
		taker := f.taker(f.t.TempDir())
		resume := taker.Pause()
		handOver(f.t, f.fixture, taker)
		f.home.set(func(s *server) { s.skipValidate = false })
		f.home.cut()
		for _, name := range names(2 * dedupeWindow) {
			f.publish(name)
			time.Sleep(time.Second)
		}
		resume()
		f.after(time.Second, fmt.Sprint(slices.Concat([]string{"a"}, names(2*dedupeWindow), []string{"b"}), " []"))
	})
}

func TestTakerRepeatsARequestAtTheGiversHomeAfterARestart(t *testing.T) {
	withHome(t, true, func(f *farCluster) {
		dir := f.t.TempDir()
		taker := f.taker(dir)
		f.Pause()
		f.publish("b", "c", "d")
		f.home.set(once("forward", holdReply))
		handOver(f.t, f.fixture, taker)
		taker.Suspend()
		f.home.set(func(s *server) { s.skipValidate = true })
		f.home.cut()
		time.Sleep(time.Second)
		saved, _ := taker.Save(f.t.Context())
		wantEqual(f.t, saved, 3)
		taker.stop()
		f.home.set(func(s *server) { s.skipValidate = false })
		f.taker(dir)
		f.after(time.Second, "[a b c d] []")
	})
}

func TestTakerDoesNotDependOnTheGiversHomeOnceThatIsGoneOrServed(t *testing.T) {
	for gone, want := range map[bool]string{true: "[a] [b c x]", false: "[a b c] [x]"} {
		withHome(t, true, func(f *farCluster) {
			taker := f.taker(f.t.TempDir())
			f.Pause()
			f.publish("b", "c")
			if f.gone.Store(gone); gone {
				f.home.stop()
			}
			handOver(f.t, f.fixture, taker)
			f.home.stop()
			time.Sleep(time.Second)
			taker.publish("x")
			f.after(time.Second, want)
		})
	}
}

func TestGiverWithoutAHomeAndItsTakerChooseTheSameOne(t *testing.T) {
	for _, peer := range []bool{false, true} {
		memnet.Test(t, func(t *testing.T) {
			f := &farCluster{t: t, home: asTopic(newServer(t)), other: asTopic(newServer(t))}
			f.set(nil, f.home.endpoint(), f.other.endpoint())
			f.startSender()
			ports := &peerPorts{}
			ports.accepts.Store(peer)
			taker := f.member(Config{Origin: "taker", PeerPorts: ports}, t.TempDir())
			for _, node := range names(24) {
				giver := f.member(Config{Origin: node, PeerPorts: ports}, t.TempDir())
				resume := giver.Pause()
				giver.publish(node)
				handOver(t, giver, taker)
				resume()
				giver.publish(node)
				time.Sleep(time.Second)
			}
			for _, got := range [][]string{f.home.events(), f.other.events()} {
				if len(got) == 0 || len(got) != 2*len(firstOfEach(got)) {
					t.Errorf("peer port %v: a node got %v, want both events of some givers", peer, got)
				}
			}
		})
	}
}

func TestRequestKeepsItsNumberIfItsTakerGetsNoAnswerEither(t *testing.T) {
	withHome(t, true, func(f *farCluster) {
		first, second := f.taker(f.t.TempDir()), f.taker(f.t.TempDir())
		f.home.set(always(holdReply))
		f.publish("b")
		time.Sleep(time.Second)
		handOver(f.t, f.fixture, first)
		f.home.set(always(replyOK))
		handOver(f.t, first, second)
		f.after(time.Second, "[a b] []")
		wantEqual(f.t, f.home.repeats, 2)
	})
}

func TestUnansweredRequestStaysOnlyIfAnIceStormMayGetItOnce(t *testing.T) {
	for _, durable := range []bool{false, true} {
		memnet.Test(t, func(t *testing.T) {
			s := asTopic(newServer(t))
			s.set(once("forward", holdReply))
			st := newDurable(t, Config{Clusters: &clusters{nodes: []proto.Endpoint{s.endpoint()}}})
			if durable {
				st.group.linkTo(otherCluster)
			} else {
				st.group.must(fsm.DropPolicy{Pattern: "a"})
				st.group.linkTo(remoteTopic(s.server))
			}
			st.publish("a")
			time.Sleep(time.Second)
			st.Pause()
			parcels, err := st.Peek(t.Context(), 10, 1<<20)
			if _, inFlight := st.Backlog(); (len(parcels) == 1) != durable || err != nil || (inFlight == 0) != durable {
				t.Errorf("durable %v: Peek = %v, %v, with %d in flight", durable, parcels, err, inFlight)
			}
		})
	}
}

func TestOwnEventsDoNotWaitForTheHomeOfEventsThatWerePassedOn(t *testing.T) {
	withHome(t, true, func(f *farCluster) {
		taker := f.taker(f.t.TempDir())
		f.Pause()
		f.publish("b")
		f.home.stop()
		handOver(f.t, f.fixture, taker)
		handOver(f.t, taker, f.fixture)
		taker.publish("x")
		f.after(time.Minute, "[a] [x]")
	})
}

func FuzzHandoverNote(f *testing.F) {
	f.Add(proto.AppendEvent(linkPath{node: "n", home: address{endpointPeer, "h", 1, "c"}, origin: "o", seq: 7}.note(), new(event("e").Parts())))
	f.Fuzz(func(t *testing.T, note []byte) {
		ev := event("e").WithNote(note)
		p := parsePath(encodedPath(ev))
		p.appendEvents(nil, ev)
		if again := parsePath(encodedPath(ev.WithNote(p.note()))); p.inherited && again != p {
			t.Errorf("%+v became %+v", p, again)
		}
	})
}

func TestDurableBacklogMovesAlthoughItsSubscriberOwesReplies(t *testing.T) {
	eachReplyingMode(t, func(t *testing.T, s *server, st *fixture, _ bool) {
		s.set(always(holdReply))
		st.publish(names(200)...)
		time.Sleep(2 * time.Second)
		resume := st.Pause()
		parcels, err := st.Peek(t.Context(), 1000, 1<<20)
		wantEqual(t, err, nil)
		events := 0
		for _, p := range parcels {
			events += len(p.Events)
		}
		wantEqual(t, events, 200)

		// No member takes them, so this node delivers them after all.
		s.set(always(replyOK))
		resume()
		time.Sleep(2 * time.Second)
		wantEqual(t, len(firstOfEach(s.executed())), 200)
		wantEqual(t, st.receiver().Counts, delivery.Counts{Offered: 200, Delivered: 200})
	})
}

func TestUnansweredEventOfAnOrdinarySubscriberIsNotHandedOver(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, st := newServer(t), newFixture(t, Config{}, delivery.Config{})
		s.set(always(holdReply))
		st.group.subscribe("s", proxyTo(proto.Twoway, s.endpoint()))
		st.publish("a")
		time.Sleep(time.Second)
		st.Pause()
		if parcels, err := st.Peek(t.Context(), 10, 1<<20); len(parcels) > 0 || err != nil {
			t.Errorf("Peek = %v, %v", parcels, err)
		}
	})
}
