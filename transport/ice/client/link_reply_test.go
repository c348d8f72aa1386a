package client

import (
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/transport/delivery"
	"floe/transport/ice/internal/linkkey"
	"floe/transport/ice/proto"
)

func TestSteadyEventsDoNotWaitForRepliesOnASatelliteLine(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const trip, pause = 1500 * time.Millisecond, 10 * time.Millisecond
		f := newFarNode(t, 4e6, trip)
		began := time.Now()
		f.sender(Config{}, "").stream(0, 1200, 10, pause)
		f.wantAll(1200)
		for i := 900; i < 1200; i++ {
			published := began.Add(time.Duration(i) * pause)
			if took := f.arrived[f.got[i]].Sub(published); took > trip/2+trip/10 {
				t.Fatalf("event %d took %v", i, took)
			}
		}
	})
}

func TestReplyToAnIdleLinkLetsAWaitingLinkSend(t *testing.T) {
	overOcean(t, "", func(t *testing.T, f *farNode) {
		st := f.sender(Config{QueueMemory: 128 << 10}, "")
		st.group.must(fsm.CreateTopic{Name: "b"})
		st.group.must(fsm.Link{From: "b", Remote: &otherCluster})
		st.stream(0, 1, st.client.windowLimit(), oceanTrip/4)
		st.Topic("b").Publish(sized("e1", 10), nil)
		time.Sleep(2 * oceanTrip)
		f.with(func() { wantEqual(t, f.got, names(2)) })
	})
}

func TestConnectionThatFallsSilentAfterARefusalIsReplaced(t *testing.T) {
	overOcean(t, "", func(t *testing.T, f *farNode) {
		st := f.sender(Config{}, "")
		st.stream(0, 1, 10, time.Second)
		f.with(func() { f.refusals = []proto.Status{linkkey.StatusNotNow} })
		st.stream(1, 2, 10, oceanTrip*3/2)
		f.with(func() { f.silent = true })
		time.Sleep(lineSilence / 2)
		f.with(func() { f.silent = false })
		time.Sleep(lineSilence)
		wantEqual(t, st.receiver().Counts, delivery.Counts{Offered: 2, Delivered: 2})
		f.wantAll(2)
		wantEqual(t, len(f.conns), 2)
	})
}

func TestOnlyUnansweredRequestIsRepeatedOnceAfterARestart(t *testing.T) {
	for name, refusals := range map[string][]proto.Status{"executed": nil, "refused": {linkkey.StatusNotNow}} {
		overOcean(t, name, func(t *testing.T, f *farNode) {
			dir := t.TempDir()
			st := f.sender(Config{Origin: "n1"}, dir)
			st.stream(0, 1, 10, time.Second)
			f.with(func() {
				f.silent = true
				f.refusals = refusals
			})
			st.stream(1, 2, 10, time.Second)
			st.Suspend()
			st.client.Close(expired())
			_, lost := st.Save(t.Context())
			wantEqual(t, lost, 0)
			st.stop()
			f.with(func() { f.silent = false })
			f.sender(Config{Origin: "n1"}, dir).stream(2, 3, 10, 0)
			f.wantAll(3)
		})
	}
}

func TestCallTimeoutSparesABusyLinkToAnotherCluster(t *testing.T) {
	overOcean(t, "", func(t *testing.T, f *farNode) {
		st := f.sender(Config{SendTimeout: 2 * time.Second, Timeouts: Timeouts{Silence: time.Minute, WholeCall: true}}, "")
		st.stream(0, 1, 10, time.Second)
		f.with(func() { f.rate = 500 }) // the replies keep arriving, each a little later
		st.stream(1, 40, 10, 10*time.Millisecond)
		f.wantAll(40)
		wantEqual(t, st.receiver().Counts, delivery.Counts{Offered: 40, Delivered: 40})
		wantEqual(t, len(f.conns), 1)
	})
}
