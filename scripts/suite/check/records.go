package check

import (
	"cmp"
	"slices"
	"strings"

	"floe/scripts/suite/history"
)

const (
	// SetRecordOp sets or removes one record, and ListRecordsOp lists those of one kind. Their key is SITE/KIND.
	SetRecordOp   = "set-record"
	ListRecordsOp = "list-records"
	// RecordPrefix begins the names of the topics that [Records] checks.
	RecordPrefix = "records."
)

func isRecord(topic string) bool { return strings.HasPrefix(topic, RecordPrefix) }

// Records compares each list of records with the changes, which one client has made in turn. programs says which changes a
// procedure may have lost.
func Records(ops []history.Op, programs []ProgramRecord) Verdict {
	changes := map[string]map[string][]history.Op{} // by key and name
	for _, o := range ops {
		for name := range o.In.Records {
			if changes[o.Key] == nil {
				changes[o.Key] = map[string][]history.Op{}
			}
			changes[o.Key][name] = append(changes[o.Key][name], o)
		}
	}

	v := newVerdict(RecordsKept)
	losses := ProcedureRun{Records: programs}.recordsOf(ChangesLost)
	kinds := map[string]bool{}
	lists := 0
	for _, o := range ops {
		if o.Func != ListRecordsOp || o.Outcome != history.OK {
			continue
		}
		_, kind, _ := strings.Cut(o.Key, "/")
		kinds[kind] = true
		lists++
		for _, name := range sortedKeys(changes[o.Key]) {
			checkListed(v, o, name, changes[o.Key][name], losses)
		}
	}

	v.summarize(lists, "%d lists of the kinds %s", lists, strings.Join(sortedKeys(kinds), ", "))
	return *v
}

// checkListed requires a record to have the value of the last change that is certain, or of any that is uncertain.
func checkListed(v *Verdict, list history.Op, name string, changes []history.Op, losses []ProgramRecord) {
	found := list.Out.Records[name]
	want := ""
	since := "the start"
	for _, change := range changes {
		mayLose := func(l ProgramRecord) bool {
			return strings.HasPrefix(change.Key, l.Site+"/") && l.Start < change.End && change.Start < l.End && l.End < list.End
		}
		if change.End < list.Start && !slices.ContainsFunc(losses, mayLose) {
			want = change.In.Records[name]
			since = describe(change)
		} else if change.Start < list.End && change.In.Records[name] == found {
			return
		}
	}

	if found != want {
		v.addViolation("%s: %s is %s, but should be %s since %s", describe(list), name, cmp.Or(found, "absent"),
			cmp.Or(want, "absent"), since)
	}
}
