package fakecluster

import (
	"bytes"
	"testing"

	"floe/fsm"
)

// BecomeCopy restores the cluster's own state, as if an original of it were running elsewhere.
func (c *Cluster) BecomeCopy(t testing.TB) {
	t.Helper()
	var backup bytes.Buffer
	if err := c.View().WriteBackup(&backup); err != nil {
		t.Fatal(err)
	}
	for _, op := range []fsm.Op{
		fsm.StageRestore{Data: backup.Bytes(), Replace: true},
		fsm.CommitRestore{Parts: 1, Replace: true, Copy: true},
	} {
		if _, err := c.Commit(op); err != nil {
			t.Fatal(err)
		}
	}
}
