// Package fsm is floe's replicated state machine: the commands that change the state, the code that applies them, and
// the read-only [View] that the other packages read.
//
// Raft applies committed entries to a [State]. Applying a command is a pure function of the command and the state: it
// uses no clock, randomness or map iteration order. The proposer chooses times, ids and random values and puts them in
// the [Command]. After each batch of entries, State publishes a new View. Views are immutable, so forwarding needs no
// lock and taking a snapshot is cheap. [State.Wait] blocks until a given index is applied.
//
// A command is an envelope around an [Op], and each kind of op has its own type. An op that is newer than the cluster
// version is never proposed, so old members do not see kinds that they cannot decode. If a command still cannot be
// decoded, it is never skipped: the State halts at that index, reports the [Halt], and keeps serving its last View.
//
// Start reading at state.go and view.go. table.go lists the ops, features.go lists the cluster versions, and DESIGN.md
// has the invariants.
package fsm
