package fsm_test

import (
	"errors"
	"strings"
	"testing"

	"floe/fsm"
)

var withReceipts = fsm.SetPolicy{Policy: fsm.Policy{Pattern: "orders", Durable: true, Receipts: true}}

func TestOnlyReceiptsAndAPrefetchNeedVersion11(t *testing.T) {
	n := nodeForGroups(t, fsm.Version10)
	n.mustAll(t, billing)
	n.mustAll(t, billingWith(0).For(n.View()))
	for _, op := range []fsm.Op{withReceipts, billingWith(1).For(n.View())} {
		if _, _, err := n.View().Simulate(op); !errors.Is(err, fsm.ErrVersion) {
			t.Errorf("a dry run of %T at version 10: %v", op, err)
		}
		if err := n.op(op).Err(); !errors.Is(err, fsm.ErrVersion) {
			t.Errorf("%T applied at version 10: %v", op, err)
		}
		if err := nodeForGroups(t, fsm.Version11).op(op).Err(); err != nil {
			t.Errorf("%T applied at version 11: %v", op, err)
		}
	}
}

func TestRefusalForAVersionNamesWhatRaisesIt(t *testing.T) {
	err := nodeAt(fsm.Version11).View().Supports(fsm.RetireSecrets{})
	if !errors.Is(err, fsm.ErrVersion) || !strings.Contains(err.Error(), "once all voters run") {
		t.Errorf("got %v", err)
	}
}

func TestRestoreNeedsTheVersionOfItsBackup(t *testing.T) {
	for version := uint32(1); version <= fsm.ProgramVersion; version++ {
		backup := nodeAt(version).View()
		if err := nodeAt(fsm.OldestPeer).View().Restorable(backup); errors.Is(err, fsm.ErrVersion) != (version > fsm.OldestPeer) {
			t.Errorf("a backup of version %d: %v", version, err)
		}
		// The downgrade restores with the newer binary, and starts the older one.
		offline, err := backup.Restored(nil, fsm.CommitRestore{})
		if err != nil || offline.Version != max(version, fsm.Version9) {
			t.Errorf("a backup of version %d gives %+v, %v", version, offline, err)
		}
	}
}

func TestStoredRestoreStillNeedsItsVersion(t *testing.T) {
	for want, op := range map[uint32]fsm.CommitRestore{fsm.Version10: {Groups: true}, fsm.Version11: {Version11: true}} {
		data, err := fsm.Command{Op: op}.Encode()
		stored, failed := fsm.DecodeCommand(data)
		if err := errors.Join(err, failed); err != nil || fsm.MinVersion(stored.Op) != want {
			t.Errorf("got %+v, %v", stored.Op, err)
		}
	}
}
