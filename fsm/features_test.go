package fsm_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"floe/fsm"
)

var withReceipts = fsm.SetPolicy{Policy: fsm.Policy{Pattern: "orders", Durable: true, Receipts: true}}

func TestEachVersionOnDemandHasItsWarning(t *testing.T) {
	for version := uint32(fsm.AutomaticVersion + 1); version <= fsm.ProgramVersion; version++ {
		if got := fsm.RaiseWarning(version-1, version); !strings.Contains(got, fmt.Sprint("version to ", version)) {
			t.Errorf("the warning for version %d is %q", version, got)
		}
		if got := fsm.RaiseWarning(version, version) + fsm.RaiseWarning(version+1, version); got != "" {
			t.Errorf("without a raise to version %d, the warning is %q", version, got)
		}
	}
	if got := fsm.RaiseWarning(fsm.AutomaticVersion-1, fsm.AutomaticVersion); got != "" {
		t.Errorf("the warning for the automatic version is %q", got)
	}
}

func TestOnlyReceiptsAndAPrefetchNeedVersion11(t *testing.T) {
	n := nodeForGroups(t, fsm.Version10)
	n.mustAll(t, billing, fsm.SetMember{Member: fsm.Member{ID: "old", Supports: fsm.Version10}})
	n.mustAll(t, billingWith(0).For(n.View()))
	for _, op := range []fsm.Op{withReceipts, billingWith(1).For(n.View())} {
		const want = "--receipts and --prefetch need cluster version 11; first upgrade or remove the nodes that run an older release: old"
		if _, _, err := n.View().Simulate(op); !errors.Is(err, fsm.ErrVersion) || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%T with an older member: %v", op, err)
		}
		if err := n.op(op).Err(); !errors.Is(err, fsm.ErrVersion) {
			t.Errorf("%T applied at version 10: %v", op, err)
		}
		for _, version := range []uint32{fsm.Version9, fsm.Version10} {
			after, _, err := nodeForGroups(t, version).View().Simulate(op)
			if err != nil || after.Version != fsm.Version11 {
				t.Errorf("a dry run of %T at version %d does not reach 11: %v", op, version, err)
			}
		}
	}
}

func TestRestoreNeedsTheVersionOfItsBackup(t *testing.T) {
	for version := uint32(fsm.AutomaticVersion); version <= fsm.ProgramVersion; version++ {
		raised, err := nodeAt(fsm.AutomaticVersion).View().RaisedFor(fsm.CommitRestore{}.For(nodeAt(version).View()))
		if err != nil || raised.Version != version {
			t.Errorf("a backup of version %d leads to version %d: %v", version, raised.Version, err)
		}
	}
}
