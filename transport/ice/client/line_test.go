package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/transport/delivery"
	"floe/transport/ice/internal/linkkey"
	"floe/transport/ice/proto"
)

const oceanTrip = 80 * time.Millisecond

func overOcean(t *testing.T, name string, test func(t *testing.T, f *farNode)) {
	memnet.Run(t, name, func(t *testing.T) { test(t, newFarNode(t, 4e6, oceanTrip)) })
}

func TestBusyLinksFillTheLineAndDoNotDelayAQuietOne(t *testing.T) {
	for _, links := range []int{1, 16, 100, 300} {
		overOcean(t, fmt.Sprint(links), func(t *testing.T, f *farNode) {
			st := f.sender(Config{}, "")
			st.saturate(links, 6000)
			time.Sleep(time.Duration(max(1, links/100)) * time.Second) // until each has had its first turn
			f.with(func() { f.received = 0 })
			st.publish("quiet")
			published := time.Now()
			time.Sleep(time.Second)
			f.with(func() {
				took := f.arrived["quiet"].Sub(published)
				if f.received < 3.8e6 || f.peakBytes > 900e3 || took < 0 || took > 3*oceanTrip {
					t.Errorf("%d bytes a second, %d in flight, and the quiet link took %v", f.received, f.peakBytes, took)
				}
			})
		})
	}
}

func TestSteadyEventsTakeLittleMoreThanTheOneWayDelay(t *testing.T) {
	for _, pause := range []time.Duration{5 * time.Millisecond, 500 * time.Microsecond} {
		overOcean(t, pause.String(), func(t *testing.T, f *farNode) {
			st := f.sender(Config{}, "")
			st.stream(0, 1000, 100, pause)
			began := time.Now()
			st.stream(1000, 1400, 100, pause)
			f.wantAll(1400)
			for i, name := range names(1400)[1000:] {
				if took := f.arrived[name].Sub(began) - time.Duration(i)*pause; took > oceanTrip/2+5*time.Millisecond {
					t.Fatalf("%s took %v", name, took)
				}
			}
		})
	}
}

func TestWindowStaysWithinItsShareOfTheMemoryBudget(t *testing.T) {
	overOcean(t, "", func(t *testing.T, f *farNode) {
		f.sender(Config{QueueMemory: 800e3}, "").stream(0, 500, 4096, 0)
		if f.wantAll(500); f.peakBytes < 80e3 || f.peakBytes > 120e3 {
			t.Errorf("%d bytes were in flight", f.peakBytes)
		}
	})
}

func TestRequestsInFlightArriveOnceAndInOrderThroughFaults(t *testing.T) {
	refuse := func(status proto.Status) func(*farNode) {
		return func(f *farNode) { f.with(func() { f.refusals = []proto.Status{status} }) }
	}
	faults := map[string]func(*farNode){
		"cut": (*farNode).cut, "full": refuse(linkkey.StatusNotNow), "lagging": refuse(proto.StatusObjectNotExist),
	}
	for name, fault := range faults {
		for _, policy := range []fsm.Policy{{MaxAge: time.Hour}, {Durable: true}} {
			overOcean(t, name, func(t *testing.T, f *farNode) {
				st := f.sender(Config{}, t.TempDir())
				st.group.setPolicy(policy)
				for i := 0; i < 90; i += 30 {
					st.stream(i, i+30, 1000, 10*time.Millisecond)
					fault(f)
				}
				f.wantAll(90)
				wantEqual(t, f.peak > 5, true)
				wantEqual(t, st.receiver().Counts, delivery.Counts{Offered: 90, Delivered: 90})
			})
		}
	}
}

func TestRefusedRequestIsDroppedAndReportedOnlyIfItsEventsAreBadAndOrdinary(t *testing.T) {
	const denied, bad = proto.StatusUnknownException, proto.StatusUnknownLocalException
	for _, c := range []struct {
		refusal proto.Status
		durable bool
		want    []string
	}{
		{refusal: denied, want: names(40)},
		{refusal: denied, durable: true, want: names(40)},
		{refusal: bad, want: slices.Delete(names(40), 26, 27)},
		{refusal: bad, durable: true, want: names(40)},
	} {
		overOcean(t, "", func(t *testing.T, f *farNode) {
			st := f.sender(Config{}, t.TempDir())
			st.group.setPolicy(fsm.Policy{Durable: c.durable, MaxAge: time.Hour})
			st.stream(0, 30, 100, 10*time.Millisecond)
			f.with(func() { f.refusals = []proto.Status{c.refusal} })
			st.stream(30, 40, 100, 10*time.Millisecond)
			time.Sleep(time.Second)

			f.with(func() { wantEqual(t, f.got, c.want) })
			wantEqual(t, int(st.receiver().Dropped[delivery.Refused]), 40-len(c.want))
			wantEqual(t, strings.Contains(fmt.Sprint(st.Problems()), "its target refused them"), len(c.want) < 40)
		})
	}
}

func TestDeniedEventsWaitOnlyForTheirMaxAge(t *testing.T) {
	overOcean(t, "", func(t *testing.T, f *farNode) {
		st := f.sender(Config{}, t.TempDir())
		st.group.setPolicy(fsm.Policy{MaxAge: time.Minute})
		f.with(func() { f.refusals = slices.Repeat([]proto.Status{proto.StatusUnknownException}, 1000) })
		st.stream(0, 10, 100, 10*time.Millisecond)
		time.Sleep(time.Minute)
		st.stream(10, 20, 100, 10*time.Millisecond)

		f.with(func() { f.refusals = nil })
		time.Sleep(30 * time.Second)
		f.with(func() { wantEqual(t, f.got, names(20)[10:]) })
	})
}

func TestLinkThatWaitsForTheOtherSpoolPointsToThatClustersStatus(t *testing.T) {
	overOcean(t, "", func(t *testing.T, f *farNode) {
		st := f.sender(Config{}, t.TempDir())
		st.group.setPolicy(fsm.Policy{Durable: true})
		f.with(func() { f.refusals = slices.Repeat([]proto.Status{linkkey.StatusNotNow}, 1000) })
		st.stream(0, 1, 100, 0)
		time.Sleep(5 * time.Second)

		problems := fmt.Sprint(st.Problems())
		if !strings.Contains(problems, "`floe status` in that cluster") || strings.Contains(problems, "unlink") {
			t.Errorf("problems = %s", problems)
		}
	})
}

func TestUnansweredRequestsArriveOnceAfterARestartOrHandOver(t *testing.T) {
	for _, how := range []string{"restart", "hand-over"} {
		overOcean(t, how, func(t *testing.T, f *farNode) {
			dir := t.TempDir()
			st := f.sender(Config{Origin: "giver"}, dir)
			st.stream(0, 100, 10, 2*time.Millisecond)
			f.with(func() { f.silent = true })
			st.stream(100, 250, 10, 2*time.Millisecond)
			if how == "restart" {
				st.Suspend()
				st.client.Close(expired())
				_, lost := st.Save(t.Context())
				wantEqual(t, lost, 0)
				st.stop()
				f.with(func() { f.silent = false })
				f.sender(Config{Origin: "giver"}, dir).stream(250, 260, 10, 0)
			} else {
				time.Sleep(time.Second)
				f.with(func() { f.silent = false })
				handOver(t, st, f.sender(Config{Origin: "taker"}, ""))
				time.Sleep(10 * time.Second)
				st.stream(250, 260, 10, 0)
			}
			f.wantAll(260)
		})
	}
}

func TestFullWindowIsRepeatedInAFewRoundTripsAfterARestart(t *testing.T) {
	overOcean(t, "", func(t *testing.T, f *farNode) {
		dir := t.TempDir()
		st := f.sender(Config{}, dir)
		st.stream(0, 1000, 4096, 0)
		time.Sleep(time.Second)
		f.with(func() { f.silent = true })
		st.Suspend()
		st.client.Close(expired())
		saved, _ := st.Save(t.Context())
		st.stop()
		f.with(func() { f.silent = false })
		st = f.sender(Config{}, dir)
		time.Sleep(20 * oceanTrip)
		wantEqual(t, saved > 100, true)
		wantEqual(t, int(st.receiver().Delivered), saved)
		f.wantAll(1000)
	})
}

func TestCleanStopRepeatsNoDurableEventAndUsesAShortLineToTheEnd(t *testing.T) {
	for trip, leastSent := range map[time.Duration]int{oceanTrip: 390e3, 1500 * time.Millisecond: 200e3} {
		memnet.Run(t, trip.String(), func(t *testing.T) {
			f := newFarNode(t, 100e3, trip)
			st := f.sender(Config{}, t.TempDir())
			st.group.setPolicy(fsm.Policy{Durable: true})
			st.stream(0, 800, 4096, 0)
			time.Sleep(20 * time.Second)

			f.with(func() { f.received = 0 })
			deadline := time.Now().Add(4*time.Second + FarewellTime)
			ctx, cancel := context.WithDeadline(t.Context(), deadline)
			defer cancel()
			st.client.ExpectClose(deadline)
			time.Sleep(4 * time.Second)
			st.Suspend()
			st.client.Close(ctx)
			time.Sleep(2 * trip)
			confirmed := int(st.receiver().Delivered)
			f.with(func() {
				wantEqual(t, len(f.got), confirmed)
				wantEqual(t, f.received >= leastSent, true)
			})
		})
	}
}

func expired() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func TestSilentConnectionIsReplacedAndASlowOneIsNot(t *testing.T) {
	for silent, want := range map[bool]int{true: 2, false: 1} {
		memnet.Test(t, func(t *testing.T) {
			f := newFarNode(t, 16e3, oceanTrip)
			st := f.sender(Config{}, "")
			st.stream(0, 1, 10, time.Second)
			f.with(func() { f.silent = silent })
			st.stream(1, 2, 10, time.Second)
			f.with(func() { f.silent = false })
			time.Sleep(12 * time.Second)
			wantEqual(t, st.receiver().Delivered, uint64(2))
			st.stream(2, 3, 400e3, 0)
			f.wantAll(3)
			wantEqual(t, len(f.conns), want)
		})
	}
}

func TestRequestsAreSplitForAReceiverThatReturnsWithALowerLimit(t *testing.T) {
	overOcean(t, "", func(t *testing.T, f *farNode) {
		f.sender(Config{}, "").stream(0, 500, 4096, 0)
		time.Sleep(500 * time.Millisecond)
		f.with(func() { f.limit, f.dedupe = 10e3, NewDedupe(0) })
		f.cut()
		time.Sleep(time.Minute)
		f.with(func() { wantEqual(t, firstOfEach(f.got), names(500)) })
	})
}

func TestSerialReceiverGetsOneMessageThatGrowsOnlyWithAKnownLimitAndAFastLine(t *testing.T) {
	for _, c := range []struct {
		declared, rate, least, most int
	}{
		{0, 8e6, 120 << 10, 132 << 10}, {600e3, 8e6, 560e3, 600e3}, {20e3, 8e6, 9e3, 20e3},
		{1 << 20, 50e3, 120 << 10, 132 << 10},
	} {
		memnet.Test(t, func(t *testing.T) {
			f := newFarNode(t, c.rate, oceanTrip)
			f.with(func() { f.serial = true })
			st := newFixture(t, Config{Clusters: f, LinkMessageSizeMax: c.declared}, delivery.Config{})
			st.group.linkTo(f.asIceStorm())
			st.stream(0, 3000, 300, 0)
			if f.wantAll(3000); f.peak != 1 || f.largest < c.least || f.largest > c.most {
				t.Errorf("%+v: %d messages in flight, of up to %d bytes", c, f.peak, f.largest)
			}
		})
	}
}

func TestDedupeAcceptsARequestOnlyAfterItsPredecessor(t *testing.T) {
	d := NewDedupe(0)
	d.Seen("o", 100)
	for after, want := range map[uint64]bool{0: true, 36: true, 37: false, 99: false, 100: true, 101: false} {
		wantEqual(t, d.InOrder(appendDedupeContext(nil, "o", after+1, after, "c")), want)
		wantEqual(t, d.InOrder(appendDedupeContext(nil, "other", after+1, after, "")), after == 0)
	}
}

func TestEventsWaitInTheQueueWhileAReplyIsLate(t *testing.T) {
	overOcean(t, "", func(t *testing.T, f *farNode) {
		st := f.sender(Config{}, "")
		st.stream(0, 5, 10, 100*time.Millisecond)
		f.with(func() { f.silent = true })
		st.stream(5, 40, 10, 110*time.Millisecond)
		f.with(func() { wantEqual(t, f.got, names(10)); f.silent = false })
		f.wantAll(40)
	})
}

func TestKernelResetsTheConnectionOfALinkWhoseProcessDies(t *testing.T) {
	l := memnet.Listen(t)
	far := &clusters{nodes: []proto.Endpoint{(&server{listener: l}).endpoint()}}
	st := newFixture(t, Config{Clusters: far}, delivery.Config{})
	st.group.linkTo(otherCluster)
	st.publish("a")
	nc, err := l.Accept()
	wantEqual(t, err, nil)
	defer nc.Close()
	nc.Write(proto.AppendValidate(nil))
	_, _, err = readFullMessage(nc)
	wantEqual(t, err, nil)
	st.client.closeSockets()
	if _, _, err := readFullMessage(nc); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the receiver read %v", err)
	}
}

func TestWokenLinksGetEverySecondTurn(t *testing.T) {
	var l line
	busy, first, second := new(link), new(link), new(link)
	l.waiting.add(busy)
	l.wake(first)
	l.wake(second)
	l.wake(first)
	for i, want := range []*link{first, busy, second, nil, nil} {
		if l.next() != want {
			t.Errorf("turn %d went to the wrong link", i)
		}
	}
}

func TestLongerDelayDoesNotLowerTheRate(t *testing.T) {
	for _, trip := range []time.Duration{680 * time.Millisecond, 1500 * time.Millisecond} {
		overOcean(t, trip.String(), func(t *testing.T, f *farNode) {
			f.sender(Config{}, "").saturate(1, 12000)
			time.Sleep(time.Second)
			f.with(func() { f.trip = trip })
			time.Sleep(6 * time.Second)
			f.with(func() { f.received = 0 })
			time.Sleep(3 * time.Second)
			f.with(func() { wantEqual(t, f.received > 11e6, true) })
		})
	}
}

func TestSlowLineThatMakesProgressIsKept(t *testing.T) {
	for buffered, rate := range map[bool]int{true: slowestLine, false: slowestLine / 4} {
		memnet.Test(t, func(t *testing.T) {
			f := newFarNode(t, rate, oceanTrip)
			f.buffered = buffered
			st := f.sender(Config{}, "")
			st.stream(0, 1, 10, time.Second)
			st.stream(1, 2, 900e3, 0)
			st.stream(2, 100, 4096, 0)
			time.Sleep(12 * time.Minute)
			f.wantAll(100)
			wantEqual(t, len(f.conns), 1)
		})
	}
}

func TestFullTopicsGetOnlySmallRequestsAgain(t *testing.T) {
	overOcean(t, "", func(t *testing.T, f *farNode) {
		f.with(func() { f.refusals = slices.Repeat([]proto.Status{linkkey.StatusNotNow}, 1e4) })
		f.sender(Config{}, "").saturate(30, 3000)
		time.Sleep(5 * time.Second)
		f.with(func() {
			if f.peak > 30 || f.largest > 2*minRequest || len(f.refusals) > 1e4-60 {
				t.Errorf("%d requests at once, of up to %d bytes; %d refusals are left", f.peak, f.largest, len(f.refusals))
			}
		})
	})
}

func TestLinkWithABacklogDoesNotGoFirst(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		st := newFarNode(t, 16e3, oceanTrip).sender(Config{}, "")
		st.saturate(1, 100)
		time.Sleep(5 * time.Second)
		conn := st.client.connections()[0]
		conn.anyLink().Ready(nil) // as after a read from the spool
		conn.line.mu.Lock()
		defer conn.line.mu.Unlock()
		wantEqual(t, conn.line.quiet.empty(), true)
	})
}

func TestLineThatWasIdleSendsWithoutWaitingForItsFirstReply(t *testing.T) {
	overOcean(t, "", func(t *testing.T, f *farNode) {
		st := f.sender(Config{}, "")
		st.stream(0, 1, 10, 5*time.Second)
		st.stream(1, 4, 10, oceanTrip/8)
		f.wantAll(4)
		wantEqual(t, f.peak, 3)
	})
}

func TestLongRoundTripPostponesTheReplacementOfALine(t *testing.T) {
	l := line{peer: peerPipelined, trip: 8 * time.Second}
	wantEqual(t, l.overdue(25*time.Second), false)
	wantEqual(t, l.overdue(27*time.Second), true)
}

func TestQuietLinkKeepsGoingFirstWithRequestsInFlight(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const pause = 50 * time.Millisecond
		f := newFarNode(t, 16e3, oceanTrip)
		st := f.sender(Config{}, "")
		st.saturate(30, 2000)
		time.Sleep(30 * time.Second)
		began := time.Now()
		st.stream(0, 600, 10, pause)
		time.Sleep(6 * time.Second)
		f.with(func() {
			for i, name := range names(600)[200:] {
				took := f.arrived[name].Sub(began.Add(time.Duration(200+i) * pause))
				if took < 0 || took > 6*time.Second {
					t.Fatalf("%s took %v", name, took)
				}
			}
		})
	})
}

func TestLinkFillsTheLineAgainSoonAfterOneRefusal(t *testing.T) {
	overOcean(t, "", func(t *testing.T, f *farNode) {
		f.sender(Config{}, "").saturate(1, 4000)
		time.Sleep(time.Second)
		f.with(func() { f.refusals = []proto.Status{linkkey.StatusNotNow} })
		time.Sleep(12 * oceanTrip)
		f.with(func() { f.received = 0 })
		time.Sleep(time.Second / 2)
		f.with(func() { wantEqual(t, f.received > 1.9e6, true) })
	})
}

func TestLargeEventsBehindAProxyDoNotPassForALongRoundTrip(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := newFarNode(t, 16e3, oceanTrip)
		f.buffered = true
		f.sender(Config{}, "").stream(0, 20, 200e3, 0)
		time.Sleep(5 * time.Minute)
		f.wantAll(20)
		wantEqual(t, f.peak <= 5, true)
	})
}

func TestRequestsGrowWithTheRateOfALineThatHasNothingInFlight(t *testing.T) {
	for answered, want := range map[int]int{1 << 20: minRequest, 16 << 20: 32 << 10, 1 << 30: forwardBytes} {
		l := line{answered: throughput{bytes: answered}}
		got, _ := l.admit(&link{origin: "o"})
		wantEqual(t, got.bytes, want)
	}
}

func TestWindowStartsSmallAndCoversTheShortestRoundTrip(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var l line
		l.start(maxWindow)
		wantEqual(t, l.limit, minWindow)

		sent := l.send(1<<20, time.Now())
		time.Sleep(time.Second)
		l.answer(sent, peerPipelined, maxWindow)
		wantEqual(t, l.limit, 3<<20)
	})
}

func TestWindowKeepsWhatABurstNeededUntilAReplyIsSlow(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const request = 128 << 10
		var l line
		l.start(maxWindow)
		exchange := func(trip time.Duration, sizes ...int) {
			var sent []departure
			for _, size := range sizes {
				sent = append(sent, l.send(size, time.Now()))
			}
			time.Sleep(trip)
			for _, d := range sent {
				l.answer(d, peerPipelined, maxWindow)
			}
		}

		exchange(oceanTrip, request, request, request)
		time.Sleep(time.Minute)
		exchange(oceanTrip, 100)
		wantEqual(t, l.limit, 3*request)

		exchange(windowTime+time.Second, request, request, request, request)
		time.Sleep(time.Minute)
		exchange(oceanTrip, 100)
		wantEqual(t, l.limit, minWindow)
	})
}
