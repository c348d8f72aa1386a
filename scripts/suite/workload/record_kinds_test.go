package workload

import (
	"testing"

	"floe/fsm"
)

func TestRecordKindsCoverEveryCommandOfUsers(t *testing.T) {
	explained := map[fsm.Kind]string{
		fsm.KindBatch:            "combines other commands",
		fsm.KindRevert:           "combines other commands",
		fsm.KindChangeAccess:     "combines other commands",
		fsm.KindCommitRoutes:     "the workload routes",
		fsm.KindTakeOver:         "the procedure away",
		fsm.KindReplaceCluster:   "the procedure restore",
		fsm.KindCommitRestore:    "the procedure restore",
		fsm.KindSetStandby:       "would stop the run's route tables",
		fsm.KindSetAccessDefault: "would lock out the run's Ice clients",
		fsm.KindSetSlice:         "replaces one record of the whole cluster, and the workload needs many",
		fsm.KindDropSlice:        "as KindSetSlice",
		fsm.KindRenewToken:       "adds to a record, and the workload needs commands that set one whole",
		fsm.KindRetireSecrets:    "as KindRenewToken",
		fsm.KindChangeFacts:      "comes from the RIC's managers",
	}
	for _, k := range recordKinds {
		for _, command := range k.commands {
			explained[command.Kind()] = k.name
		}
	}

	for _, kind := range fsm.Asked() {
		if explained[kind] == "" {
			t.Errorf("no entry of recordKinds has the command %v", kind)
		}
	}
}
