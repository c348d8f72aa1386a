package client

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery"
)

func TestSenderThatLostItsDiskReturnsToItsHome(t *testing.T) {
	withHome(t, true, func(f *farCluster) {
		f.stop()
		wantEqual(f.t, os.Remove(f.file), nil)
		last := func(context.Context, string) []string { return []string{"peer:1", f.home.address()} }
		f.fixture = newFixture(f.t, Config{Clusters: f, Selection: Selection{Ordered: true}, LastReceiver: last}, delivery.Config{})
		f.group.linkTo(otherCluster)
		f.publish("b")
		f.after(time.Second, "[a b] []")
	})
}

func TestDedupeKnowsWhenANodeLastSentOnAnyLink(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		d := NewDedupe(0)
		for seq, origin := range []string{"n1/1/a", "n1/2/b", "n1/1/a", "n2/1/c"} {
			d.Seen(origin, uint64(seq))
			time.Sleep(time.Second)
		}
		for node, want := range map[string]string{"n1": "2s true", "n2": "1s true", "n3": "0s false"} {
			wantEqual(t, fmt.Sprint(d.Idle(node)), want)
		}
	})
}
