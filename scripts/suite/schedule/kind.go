package schedule

import (
	"fmt"
	"slices"
	"strings"
)

// Kind is a kind of fault.
type Kind string

// The kinds of fault. Each is undone when its step ends.
const (
	Kill      Kind = "kill"      // SIGKILL, then started again
	Pause     Kind = "pause"     // SIGSTOP, then SIGCONT
	Partition Kind = "partition" // no packet between the victims and the others
	Oneway    Kind = "oneway"    // packets are dropped in one direction
	Bridge    Kind = "bridge"    // two halves reach the victim and not each other
	Delay     Kind = "delay"     // packets to the victims are delayed, with jitter
	Loss      Kind = "loss"      // packets to the victims are lost, duplicated or reordered
	Corrupt   Kind = "corrupt"   // packets to the victims have wrong bytes and valid checksums
	Power     Kind = "power"     // the node is killed and its unsynced writes are lost
	DiskFull  Kind = "diskfull"  // a file occupies the free disk space
	DiskHang  Kind = "diskhang"  // all writes to the disk block
	DiskError Kind = "diskerror" // a sync fails, or every write and sync
	DiskSlow  Kind = "diskslow"  // each sync is delayed
	Damage    Kind = "damage"    // a bit of a file is changed while the node is down
	Move      Kind = "move"      // killed, and started at another peer address
	Clock     Kind = "clock"     // the wall clock jumps
	Churn     Kind = "churn"     // a member leaves, is removed or is replaced, and comes back
	Drift     Kind = "drift"     // the wall clock runs fast or slow
	Depose    Kind = "depose"    // the leader is paused and isolated, and resumes with reads waiting
	Bandwidth Kind = "bandwidth" // the links to a follower are slow while a large change is made
	Silent    Kind = "silent"    // restarted while all of its peers are unresponsive, then stopped with SIGTERM
	Bootstrap Kind = "bootstrap" // nodes are killed while the cluster forms; never part of a schedule
	Rollback  Kind = "rollback"  // an earlier data directory of a voter comes back
	Zombie    Kind = "zombie"    // a frozen process resumes after it was replaced at another address
	Orphans   Kind = "orphans"   // a leader dies with uncommitted entries and returns after a log compaction
	Mixed     Kind = "mixed"     // a node runs with another --timing, and nodes of another release are upgraded
)

// Kinds are all kinds, in the order they are listed for users.
var Kinds = []Kind{Kill, Pause, Partition, Oneway, Bridge, Delay, Loss, Corrupt, Power, DiskFull, DiskHang, Clock,
	Churn, DiskError, DiskSlow, Damage, Move, Drift, Depose, Bandwidth, Silent, Bootstrap, Rollback, Zombie, Orphans, Mixed}

// rootless lists the kinds that do not need root.
var rootless = []Kind{Kill, Pause, Churn, Damage, Move, Bootstrap, Rollback, Zombie, Orphans, Mixed}

// Scripted reports whether a fault of this kind is a series of actions with its own check. Such a fault never overlaps
// another, and is never the lasting fault.
func (k Kind) Scripted() bool {
	return k.Sequence() || slices.Contains([]Kind{Depose, Bandwidth, Silent, Bootstrap}, k)
}

// Sequence reports whether a fault of this kind waits for the cluster between its actions. The length of its step is an
// estimate, and later steps are delayed if it takes longer.
func (k Kind) Sequence() bool { return slices.Contains([]Kind{Rollback, Zombie, Orphans, Mixed}, k) }

// NeedsRoot reports whether injecting this kind of fault needs root.
func (k Kind) NeedsRoot() bool { return !slices.Contains(rootless, k) }

// NeedsDisk reports whether this kind of fault needs a separate file system for each node.
func (k Kind) NeedsDisk() bool { return slices.Contains([]Kind{Power, DiskFull, DiskHang}, k) }

// NeedsClock reports whether this kind of fault needs a separate wall clock for each node.
func (k Kind) NeedsClock() bool { return k == Clock || k == Drift }

// Possible returns the kinds that can be injected without root.
func Possible(kinds []Kind) []Kind { return slices.DeleteFunc(slices.Clone(kinds), Kind.NeedsRoot) }

// List writes kinds as ParseKinds reads them.
func List(kinds []Kind) string {
	words := make([]string, len(kinds))
	for i, k := range kinds {
		words[i] = string(k)
	}
	return strings.Join(words, ",")
}

// ParseKinds reads a comma-separated list of kinds, or "all".
func ParseKinds(text string) ([]Kind, error) {
	if text == "all" {
		return Kinds, nil
	}
	var kinds []Kind
	for word := range strings.SplitSeq(text, ",") {
		k := Kind(word)
		if !slices.Contains(Kinds, k) {
			return nil, fmt.Errorf("unknown nemesis %q: want %s or all", word, List(Kinds))
		}
		if !slices.Contains(kinds, k) {
			kinds = append(kinds, k)
		}
	}
	return kinds, nil
}
