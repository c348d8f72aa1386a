package check

// Effect is a set of things that a fault does to its nodes. The checks derive from it what the fault may cost, and each
// definition in package nemesis states it.
type Effect uint16

// The effects of faults.
const (
	// KeepsServing means that the fault touches only the node's network or wall clock. The node must still deliver its
	// own events and serve stale reads.
	KeepsServing Effect = 1 << iota
	// CutsOthers means that the fault also cuts links between nodes that it does not name.
	CutsOthers
	// Restarts means that the node may be restarted when the fault is injected or healed, and so lose queued events.
	Restarts
	// Down means that the node's process is gone while the fault is held. It goes with Restarts.
	Down
	// Paused means that the node's process is suspended while the fault is held.
	Paused
	// Unresponsive means that a request to the node may hang for a part of the fault.
	Unresponsive
	// DelaysSync means that the node cannot sync its files at the normal speed.
	DelaysSync
	// ExitsByItself means that the node may notice the fault and exit.
	ExitsByItself
	// LosesSpool means that the node may lose its spool, or have to drop what is in it.
	LosesSpool
	// LosesData means that the node may restart with an empty data directory.
	LosesData
	// Replaced means that an extra process runs as a member that has been replaced, and must exit.
	Replaced
	// OldData means that a process may run on an earlier data directory.
	OldData
	// Clean means that the node saves its backlogs before it exits.
	Clean
	// HandsOver means that the node passes its backlogs to another member, or keeps them until it returns.
	HandsOver
)

// Combinations of effects.
const (
	// Killed is the effect of a crash.
	Killed = Restarts | Down
	// Departed is the effect of taking a node out of its cluster with its disk intact.
	Departed = Restarts | ExitsByItself | LosesData | HandsOver
	// Wiped is the effect of replacing a node with an empty one.
	Wiped = Restarts | LosesSpool | LosesData
)

// Observed is the kind of a fault that somebody else injected, and of which the suite saw only the symptoms. Its effect
// is ObservedEffect, so it excuses whatever any other fault would, and proves nothing.
const (
	Observed       = "observed"
	ObservedEffect = Wiped
)

// has reports whether the fault has any of the effects.
func (f Fault) has(effects Effect) bool { return f.Effect&effects != 0 }

// mayExit reports whether the fault's nodes may exit while it lasts.
func (f Fault) mayExit() bool { return f.has(Restarts | ExitsByItself) }

// isCrash reports whether the fault may kill a node, but leaves its spool intact.
func (f Fault) isCrash() bool { return f.mayExit() && !f.has(LosesSpool|HandsOver) }

// LosesData reports whether a node may restart with an empty data directory after the fault.
func (f Fault) LosesData() bool { return f.has(LosesData) }

// LosesDisk reports whether the fault may destroy events that a node has synced.
func (f Fault) LosesDisk() bool { return f.Effect&Wiped == Wiped || f.has(OldData|Replaced) }
