package schedule

import "strings"

// Kind is a kind of fault. The table in nemesis/faults.go defines each kind. A kind needs a constant only if other code
// refers to it.
type Kind string

// The names of the kinds of fault.
const (
	Kill      Kind = "kill"
	Pause     Kind = "pause"
	Partition Kind = "partition"
	Oneway    Kind = "oneway"
	Bridge    Kind = "bridge"
	Delay     Kind = "delay"
	Loss      Kind = "loss"
	Corrupt   Kind = "corrupt"
	Power     Kind = "power"
	DiskFull  Kind = "diskfull"
	DiskHang  Kind = "diskhang"
	DiskError Kind = "diskerror"
	DiskSlow  Kind = "diskslow"
	Damage    Kind = "damage"
	Move      Kind = "move"
	Clock     Kind = "clock"
	Churn     Kind = "churn"
	Drift     Kind = "drift"
	Depose    Kind = "depose"
	Bandwidth Kind = "bandwidth"
	Silent    Kind = "silent"
	Bootstrap Kind = "bootstrap"
	Rollback  Kind = "rollback"
	Zombie    Kind = "zombie"
	Orphans   Kind = "orphans"
	Mixed     Kind = "mixed"
	Empty     Kind = "empty"
	ReadError Kind = "readerror"
	Turnover  Kind = "turnover"
	Rejoin    Kind = "rejoin"
	Late      Kind = "late"
	Unmount   Kind = "unmount"
	LateMount Kind = "latemount"
	EmptyBoot Kind = "emptyboot"
)

// The names of the procedures.
const (
	Deploy     Kind = "deploy"
	Backup     Kind = "backup"
	Restore    Kind = "restore"
	Rehearse   Kind = "rehearse"
	Recover    Kind = "recover"
	PutBack    Kind = "putback"
	Substitute Kind = "substitute"
	Shrink     Kind = "shrink"
	Hangup     Kind = "hangup"
	Unplug     Kind = "unplug"
	Away       Kind = "away"
	Throw      Kind = "throw"
	Hide       Kind = "hide"
	NoNames    Kind = "nonames"
)

// Values of [Step.Variant].
const (
	NewMachines  = "new"
	Stale        = "stale"
	WholeCluster = "cluster"
	StopFirst    = "stop-first"
	Removed      = "removed"
	SamePort     = "same-port"
	Resubscribe  = "resubscribe"
)

// List returns the kinds separated by commas.
func List(kinds []Kind) string {
	words := make([]string, len(kinds))
	for i, k := range kinds {
		words[i] = string(k)
	}
	return strings.Join(words, ",")
}
