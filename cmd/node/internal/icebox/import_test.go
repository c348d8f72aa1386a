package icebox

import (
	"testing"

	"github.com/hashicorp/raft"

	"floe/fsm"
)

func TestInterruptedImportIsResumed(t *testing.T) {
	s := fsm.New(fsm.Config{})
	for i, step := range []struct {
		op   fsm.Op
		from string
		want bool
	}{
		{fsm.Init{ClusterID: "c", Version: fsm.ProgramVersion}, "", true},
		{fsm.CreateTopic{Name: "A"}, earlyImportPart + "db", true},
		{fsm.CreateTopic{Name: "B"}, "http", true},
		{fsm.CreateTopic{Name: "C"}, lastImportPart + "db", false},
		{fsm.DestroyTopic{Name: "A"}, "http", false},
	} {
		b, err := fsm.Command{Op: step.op, From: step.from}.Encode()
		if err != nil {
			t.Fatal(err)
		}
		s.Apply(&raft.Log{Index: uint64(i + 1), Data: b})
		if needsImport(s.View()) != step.want {
			t.Errorf("after step %d: needsImport() = %t, want %t", i, !step.want, step.want)
		}
	}
}
