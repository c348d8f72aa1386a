package manager

import "runtime"

// sessionsPerTurn is the capacity of the sessions' turnstile.
const sessionsPerTurn = 16

// A turnstile keeps a crowd of goroutines out of the scheduler's run queue, which has no priorities. A change of the
// table or the death of a node makes thousands of sessions ready at once. Behind them, Raft's heartbeats and the renewal
// of the lease would come too late, and the leader would move the apps and so overload the next node.
type turnstile chan struct{}

// pass returns after the other ready goroutines have had a turn. The callers beyond the capacity sleep meanwhile.
func (t turnstile) pass() {
	t <- struct{}{}
	runtime.Gosched()
	<-t
}
