package routing

import (
	"fmt"
	"testing"
)

func TestEditKeepsOneListOfEntriesForAKeyWithManySenders(t *testing.T) {
	const senders = 500
	e := new(Table).edit()
	for i := range senders {
		record := Record{Verb: Route, Key: Key{MType: 100, SubID: -1}, Senders: []string{fmt.Sprint("s:", i+1)}, Groups: [][]string{{"a:1"}}}
		if err := e.add(&record); err != nil {
			t.Fatal(err)
		}
	}

	kept := 0
	for _, r := range e.fresh {
		kept += len(r.entries)
	}
	if got := e.end().Len(); kept != senders || got != senders {
		t.Errorf("the edit kept %d entries for a table of %d, want %d of both", kept, got, senders)
	}
}
