package client

import (
	"slices"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/transport/ice/internal/linkkey"
	"floe/transport/ice/proto"
)

func (f *farNode) durableSender(dir string) *fixture {
	st := f.sender(Config{}, dir)
	st.group.setPolicy(fsm.Policy{Durable: true})
	return st
}

// inDoubt publishes 50 durable events. Some arrive without a reply, some are sent and do not arrive, and some wait.
func (f *farNode) inDoubt(dir string) *fixture {
	st := f.durableSender(dir)
	st.stream(0, 20, 10, 10*time.Millisecond)
	f.with(func() { f.silent = true })
	st.stream(20, 45, 10, 2*time.Millisecond)
	f.with(func() { f.refusals = []proto.Status{linkkey.StatusNotNow} })
	st.stream(45, 48, 10, 2*time.Millisecond)
	time.Sleep(time.Second)
	st.stream(48, 50, 10, 0)
	return st
}

func (f *farNode) restartDurable(st *fixture, dir string) *fixture {
	st.Suspend()
	st.client.Close(expired())
	_, lost := st.Save(f.t.Context())
	wantEqual(f.t, lost, 0)
	st.stop()
	return f.durableSender(dir)
}

func TestUnansweredDurableEventsArriveOnceAfterRestartsAndHandOvers(t *testing.T) {
	for _, steps := range []string{"restart", "leave", "restart restart", "restart leave", "leave restart", "leave leave"} {
		overOcean(t, steps, func(t *testing.T, f *farNode) {
			dir := t.TempDir()
			st := f.inDoubt(dir)
			for step := range strings.FieldsSeq(steps) {
				if step == "restart" {
					st = f.restartDurable(st, dir)
				} else {
					dir = t.TempDir()
					taker := f.durableSender(dir)
					handOver(t, st, taker)
					st = taker
				}
				time.Sleep(time.Second)
			}
			f.with(func() { f.silent = false })
			f.cut()
			st.stream(50, 60, 10, 0)
			f.wantAll(60)
			wantEqual(t, st.receiver().Queued, uint64(0))
		})
	}
}

func TestDurableEventsAreSentAgainUnlessTheReceiverConfirmsThem(t *testing.T) {
	overOcean(t, "", func(t *testing.T, f *farNode) {
		dir := t.TempDir()
		st := f.inDoubt(dir)
		answered := st.receiver().Delivered
		f.with(func() {
			f.dedupe = NewDedupe(0)
			f.got = f.got[:answered]
			f.silent = false
		})
		f.restartDurable(st, dir)
		f.wantAll(50)
	})
}

func TestLinkToAClusterThatMakesNoOfferWaitsForItsUpgrade(t *testing.T) {
	for name, durable := range map[string]bool{"ordinary": false, "durable": true} {
		overOcean(t, name, func(t *testing.T, f *farNode) {
			f.with(func() { f.serial = true })
			st := f.sender(Config{}, t.TempDir())
			if durable {
				st.group.setPolicy(fsm.Policy{Durable: true})
			}
			st.stream(0, 1, 10, time.Second)
			st.stream(1, 20, 10, time.Second)
			time.Sleep(10 * time.Minute)

			wantEqual(t, st.receiver().Queued, uint64(20))
			wantEqual(t, st.receiver().LastError, errNoOffer.Error())
			f.with(func() {
				wantEqual(t, len(f.got), 1)
				f.serial = false
			})
			f.wantAll(20)
		})
	}
}

func TestFirstRequestOfADurableLinkArrivesOnceThroughACut(t *testing.T) {
	overOcean(t, "", func(t *testing.T, f *farNode) {
		f.with(func() { f.silent = true })
		f.durableSender(t.TempDir()).stream(0, 3, 10, time.Second)
		f.with(func() { f.silent = false })
		f.cut()
		f.wantAll(3)
	})
}

func TestFullReceiverDelaysTheQuestionAndIsNamedInTheStatus(t *testing.T) {
	overOcean(t, "", func(t *testing.T, f *farNode) {
		dir := t.TempDir()
		st := f.inDoubt(dir)
		f.with(func() {
			f.silent = false
			f.refusals = slices.Repeat([]proto.Status{linkkey.StatusNotNow}, 100)
		})
		st = f.restartDurable(st, dir)
		time.Sleep(time.Second)
		wantEqual(t, st.receiver().LastError, "the other cluster accepts no events for now: refused")
		f.with(func() { f.refusals = nil })
		f.wantAll(50)
	})
}

// The receiver counts every number below its window as seen, so it would confirm a request that never arrived.
func TestLaterRequestsDoNotMakeTheReceiverConfirmALostRequest(t *testing.T) {
	overOcean(t, "", func(t *testing.T, f *farNode) {
		st := f.inDoubt(t.TempDir())
		resume := st.Pause() // a hand-over begins, and is given up
		_, err := st.Peek(t.Context(), 1, 1<<20)
		wantEqual(t, err, nil)
		resume()

		var first *window
		var lost uint64
		f.with(func() {
			first = f.dedupe.recent.Front().Value.(*window)
			lost = first.highest + 1
			f.silent = false
		})
		f.cut()
		st.stream(50, 50+2*dedupeWindow, 10, time.Second)
		f.wantAll(50 + 2*dedupeWindow)
		f.with(func() { wantEqual(t, first.has(lost), false) })
	})
}
