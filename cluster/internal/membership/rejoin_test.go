package membership

import (
	"testing"

	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
	"floe/scripts/floetest/virtual"
)

func TestRejoinReportsARefusalRatherThanADeadAddress(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		member := memberHello("n1")
		member.Leader = "" // so that the probe waits for all addresses
		n := newNode(t, logstore.Removed, true, refusal(rpc.CodeNoQuorum)).meet(member, errDown)
		wantError(t, n.Idle(t.Context()), "")
		wantText(t, "problem", n.Problems.Texts()["join"], rpc.CodeNoQuorum)
	})
}
