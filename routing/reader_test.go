package routing_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/routing"
)

// In the owner field of an mme_ar record, " # ..." after the owner is a comment. But a field that starts with # is kept
// as the owner, including its trailing space. A comparison with RMR 4.9.4 on random texts found this case.
func TestReaderTreatsHashInMEIDOwnerAsRMRDoes(t *testing.T) {
	r := app0()
	if _, err := r.Push("meid_map|start|m1\nmme_ar| #o:1 |a\nmme_ar|o:2 # x |b\nmeid_map|end\n"); err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"a": "#o:1 ", "b": "o:2"}
	if diff := cmp.Diff(r.MEIDs(), want); diff != "" {
		t.Error(diff)
	}
}

// A table may span several messages, but a record that is split between two is read as two records.
func TestReaderAcceptsTableInSeveralMessages(t *testing.T) {
	r := app0()
	for _, m := range []struct{ text, answer string }{
		{"newrt|start|t1\nmse|100|-1|a:74", ""},
		{"01\nmse|101|-1|b:1\n", ""},
		{"newrt|end|2\n", "OK t1 \n\x00"},
	} {
		answers, err := r.Push(m.text)
		if err != nil || strings.Join(answers, "") != m.answer {
			t.Errorf("Push(%q) = %q, %v, want %q", m.text, answers, err, m.answer)
		}
	}
	if got := r.Lookup(100, -1).Groups[0][0]; got != "a:74" {
		t.Errorf("endpoint = %s, want the truncated a:74", got)
	}
}

// After a seed file, an application ignores deltas until it gets a full table, and it keeps the file's MEIDs.
func TestReaderIgnoresDeltasAfterSeed(t *testing.T) {
	r := app0()
	if err := r.Seed(seed(t, "seed-count-3")); err != nil || !r.Ready() {
		t.Fatal(err)
	}
	delta := "updatert|start|u\nmse|100|-1|a:1\nupdatert|end|1\n"
	if answers, err := r.Push(delta); len(answers) != 0 || err != nil {
		t.Errorf("Push of a delta after the seed = %q, %v, want no response", answers, err)
	}
	before := maps.Clone(r.MEIDs())
	if _, err := r.Push("newrt|start|t\nnewrt|end|0\n"); err != nil {
		t.Fatal(err)
	}
	if answers, err := r.Push(delta); len(answers) != 1 || err != nil {
		t.Errorf("Push of a delta after a full table = %q, %v, want one response", answers, err)
	}
	if diff := cmp.Diff(r.MEIDs(), before); diff != "" {
		t.Error(diff)
	}
}

func TestZeroReaderHasNoTable(t *testing.T) {
	var r routing.Reader
	if r.Lookup(1, 1) != nil || r.Routes() != nil || r.MEIDs() != nil || r.Ready() || r.Open() {
		t.Error("the zero Reader reports a table")
	}
}
