package check

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"floe/scripts/suite/history"
)

// operationNames maps the Func of each operation in a history to its name in reports.
var operationNames = map[string]string{
	"create":   "create topic",
	"destroy":  "destroy topic",
	"exists":   "look up topic",
	"topics":   "list topics",
	"link":     "create link",
	"relink":   "change link cost",
	"unlink":   "remove link",
	"cost":     "read link cost",
	"bulk":     "change 4,096 links at once",
	"proxy":    "get Ice proxy",
	"own":      "set MEID owner",
	"disown":   "delete MEID",
	"owner":    "read MEID owner",
	"load":     "load route table",
	"swap":     "load route table with --if-version",
	"routes":   "read route table",
	"stale":    "stale read",
	"after":    "stale read with a minimum index",
	"join":     "add member",
	"leave":    "leave cluster",
	"remove":   "remove member",
	"renew":    "remove and wipe member",
	"given":    "push table to RMR application",
	"app":      "read final table of RMR application",
	"digest":   "poll node status",
	"final":    "read final state",
	"stop":     "stop node with SIGTERM",
	"failover": "wait for failover from the first leader",
	"rollback": "step of a rollback fault",
	"zombie":   "step of a zombie fault",
	"orphans":  "step of an orphans fault",
	"mixed":    "step of a mixed fault",

	"subscribe":   "subscribe to topic",
	"unsubscribe": "unsubscribe from topic",

	SetRecordOp:   "change record",
	ListRecordsOp: "list records",
	WatchOp:       "watch changes",
	ProcedureOp:   "procedure",
	HealthOp:      "floe status --check",
}

// OperationName returns the human-readable name of an operation's Func.
func OperationName(function string) string { return cmp.Or(operationNames[function], function) }

// describe identifies an operation in a violation, such as `operation 12 (create topic "a" on n1 at 3.4 s)`.
func describe(o history.Op) string {
	words := []string{OperationName(o.Func)}
	if o.Key != "" {
		words = append(words, fmt.Sprintf("%q", o.Key))
	}
	return fmt.Sprintf("operation %d (%s on %s at %.1f s)", o.ID, strings.Join(words, " "), o.Node,
		time.Duration(o.Start).Seconds())
}
