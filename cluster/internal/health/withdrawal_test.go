package health

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/logstore"
)

func TestMissingWithdrawalMakesAFaultyNodeOutdatedLongBeforeABusyOne(t *testing.T) {
	const never = time.Hour
	for name, c := range map[string]struct {
		prepare func(*node)
		after   time.Duration
	}{
		"full disk": {(*node).fill, 2 * time.Second},
		"no leader": {func(n *node) { n.Leaders.Set("") }, 2 * time.Second},
		"busy":      {func(*node) {}, 30 * time.Second},
		"busy through two elections": {func(n *node) {
			for i, leader := range []string{"", "n1", "", "n1"} {
				time.AfterFunc(time.Duration(i)*1500*time.Millisecond, func() { n.Leaders.Set(leader) })
			}
		}, 30 * time.Second},
		"removed":         {func(n *node) { n.Life.Reload(logstore.Identity{ClusterID: "c", State: logstore.Removed}) }, never},
		"another cluster": {func(n *node) { n.Life.Reload(logstore.Identity{ClusterID: "d", State: logstore.Member}) }, never},
	} {
		onNode(t, name, 1, 1, func(t *testing.T, n *node) {
			n.Dir = t.TempDir()
			var signals atomic.Int32
			n.Life.OnCondition = func() { signals.Add(1) }
			n.LearnWithdrawal("former", 5000)
			var watching sync.WaitGroup
			t.Cleanup(watching.Wait)
			watching.Go(func() { n.WatchWithdrawals(t.Context()) })
			time.Sleep(time.Second)
			c.prepare(n)
			n.LearnWithdrawal("c", 100)
			expect := func(wait time.Duration, outdated bool, changes int32) {
				t.Helper()
				time.Sleep(wait)
				if (n.Outdated() != nil) != outdated || (n.Problems.Texts()["withdrawal"] != "") != outdated || signals.Load() != changes {
					t.Fatalf("Outdated = %v after %d signals; problems %q", n.Outdated(), signals.Load(), n.Problems.Texts())
				}
			}
			expect(min(c.after, time.Minute)-time.Millisecond, false, 0)
			if c.after == never {
				return
			}
			expect(2*time.Millisecond, true, 1)
			n.LearnWithdrawal("c", 200)
			n.LearnWithdrawal("c", 100) // from a node that lags too
			n.State.StoreConfiguration(199, raft.Configuration{})
			expect(time.Second, true, 1)
			n.State.StoreConfiguration(200, raft.Configuration{})
			expect(time.Millisecond, false, 2)
		})
	}
}
