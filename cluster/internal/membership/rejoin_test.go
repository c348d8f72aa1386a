package membership

import (
	"strings"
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

func TestRejoinNamesARestoredClusterOnlyIfItsOwnHasNoLeader(t *testing.T) {
	const remedy = "floe restore here with the same file, or start on an empty data directory with --join (and --join-token-file"
	for _, test := range []struct {
		leader, backup string
		want           bool
	}{{"", "b", true}, {"", "", false}, {"n1", "b", false}} {
		virtual.Test(t, func(t *testing.T) {
			own, other := memberHello("n1"), memberHello("n7")
			own.Leader = test.leader
			other.Cluster = "other"
			other.Backup = test.backup
			n := newNode(t, logstore.Removed, true, refusal(rpc.CodeNoQuorum)).meet(other, own)
			wantError(t, n.Idle(t.Context()), "")
			if problem := n.Problems.Texts()["join"]; strings.Contains(problem, remedy) != test.want {
				t.Errorf("%+v: problem = %s", test, problem)
			}
		})
	}
}
