package native

import (
	"testing"

	"floe/scripts/floetest/virtual"
)

// A signed form of a group's reply subject would be published like any reply, and acknowledge nothing.
func TestGrantLeavesTheReplySubjectOfAGroupUnsigned(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNet(t, newGroup(t)).start("n1")
		from, worker := connect(t, n), limited(t, n, "worker", "|svc", "svc")
		answer := string(appendAnswerSubject(nil, new(tokenSource).next(), originOf("n1")))
		same(t, "a group's reply subject", string(from.ask(worker, answer)), answer)
		same(t, "another reply subject", brief(from.ask(worker, "_INBOX.x"), nil), "R:_INBOX.x")
	})
}
