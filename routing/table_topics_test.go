package routing

import (
	"slices"
	"testing"
)

func TestRouteToTopicReturnsTheLowestKeyOfEachVersion(t *testing.T) {
	apply := func(s State, records ...Record) State {
		s, _, err := s.Apply(Update{Blocks: []Block{{Kind: TableDelta, Records: records}}})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	var records []Record
	for mtype := range int32(5 * tableShards) {
		records = append(records, Record{Verb: Route, Key: Key{1000 + mtype, -1}, Groups: [][]string{{"h:1"}, {"topic:A"}}})
	}
	s := apply(State{}, records...)
	for _, r := range records[:20] {
		if key, found := s.Table.RouteToTopic("A"); !found || key != r.Key {
			t.Fatalf("found %v, %v; want %v", key, found, r.Key)
		}
		s = apply(s, Record{Verb: Unroute, Key: r.Key})
	}
	for _, table := range []*Table{nil, s.Table} {
		if key, found := table.RouteToTopic("h:1"); found {
			t.Errorf("found %v for an endpoint", key)
		}
	}
}

func TestTopicEntriesYieldsOnlyEntriesWithATopic(t *testing.T) {
	s, _, err := State{}.Apply(Parse("newrt|start\nmse|100|-1|a:1\nmse|100,s:1|-1|a:1;topic:A\nmse|101|-1|a:1\nnewrt|end\n", Options{}).Update)
	if err != nil {
		t.Fatal(err)
	}

	if got := slices.Collect(s.Table.TopicEntries()); len(got) != 1 || got[0].String() != "mse|100,s:1|-1|a:1;topic:A" {
		t.Errorf("got %v", got)
	}
	var noTable *Table
	if !s.Table.HasTopics() || noTable.HasTopics() || s.Table.Lookup(102, -1, Sender{}).LeadsToTopic() {
		t.Error("want topics in the table, but none without a table or an entry")
	}
}
