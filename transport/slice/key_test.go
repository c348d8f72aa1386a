package slice

import (
	"errors"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
)

const keyedSlice = `
enum Tank { north, south }
struct Place { string hall; short id; }
struct Point { double value; Place place; }
class Node { string id; }
interface Plant {
	void set(double value, string id);
	void level(Node before, long id);
	void fill(Tank id);
	void valve(byte id, byte percent);
	void move(Point point);
	void maybe(int a, optional(1) int id);
	void reset();
	void weigh(double id);
	void visit(Node point);
}`

func TestKeyIsTheTextOfAParameterOrMember(t *testing.T) {
	selection, err := Compile(mustPrepare(t, keyedSlice))
	if err != nil {
		t.Fatal(err)
	}
	defs := selection.For("a", "")

	for _, row := range []struct{ name, operation, args, want, wantError string }{
		{name: "id", operation: "set", args: `{"value": 1, "id": "tür 1"}`, want: "tür 1"},
		{name: "id", operation: "level", args: `{"before": {"id": "no"}, "id": -7}`, want: "-7"},
		{name: "id", operation: "fill", args: `{"id": "south"}`, want: "south"},
		{name: "id", operation: "valve", args: `{"id": 200, "percent": 70}`, want: "200"},
		{name: "point.place.id", operation: "move", args: `{"point": {"value": 1, "place": {"hall": "h", "id": 12}}}`, want: "12"},
		{name: "id", operation: "maybe", args: `{"a": 1, "id": 3}`, want: "3"},
		{name: "id", operation: "maybe", args: `{"a": 1}`},
		{name: "id", operation: "reset", args: `{}`},
		{name: "id.part", operation: "set", args: `{"value": 1, "id": "x"}`},
		{name: "id", operation: "weigh", args: `{"id": 1}`, wantError: "no string, integer or enumerator"},
		{name: "point.id", operation: "visit", args: `{"point": {"id": "x"}}`, wantError: "is a class"},
	} {
		encaps, err := defs.Encode(row.operation, []byte(row.args))
		if err != nil {
			t.Fatal(err)
		}
		key, err := defs.Key(row.name, row.operation, encaps)
		if string(key) != row.want || (err != nil) != (row.wantError != "") || err != nil && !strings.Contains(err.Error(), row.wantError) {
			t.Errorf("%+v: got %q, %v", row, key, err)
		}
	}

	ofSet, _ := defs.Encode("set", []byte(`{"value": 1, "id": "x"}`))
	for _, operation := range []string{"valve", "reset", "unknown"} {
		if key, err := defs.Key("id", operation, ofSet); err == nil {
			t.Errorf("the parameters of set pass for those of %s, with the key %q", operation, key)
		}
	}
}

func TestKeyOfAPolicyMustStayInTheDefinitions(t *testing.T) {
	plant, other := mustPrepare(t, keyedSlice), mustPrepare(t, "interface I { void weigh(double id); }")
	view := func(stored *fsm.Slice, key string) *fsm.View {
		return &fsm.View{Slice: stored, Policies: []fsm.Policy{{Pattern: "a", Latest: true, Key: key}}}
	}

	for name, c := range map[string]struct {
		before, after *fsm.View
		remedy        string
	}{
		"a parameter":         {view(plant, ""), view(plant, "id"), ""},
		"a member":            {view(plant, "id"), view(plant, "point.place.hall"), ""},
		"both at once":        {view(nil, ""), view(plant, "id"), ""},
		"an unrelated change": {view(nil, "id"), view(nil, "id"), ""},
		"a misspelling":       {view(plant, ""), view(plant, "ID"), "floe slice show"},
		"no definitions":      {view(nil, ""), view(nil, "id"), "floe slice load"},
		"another type":        {view(plant, "id"), view(other, "id"), "keep that parameter"},
		"their removal":       {view(plant, "id"), view(nil, "id"), "keep that parameter"},
	} {
		err := CheckKeys(c.before, c.after)
		if errors.Is(err, fsm.ErrPolicy) != (c.remedy != "") || err != nil && !strings.Contains(err.Error(), c.remedy) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestOperationOfATopicWithValuesMustNotGainOrLoseTheKey(t *testing.T) {
	definitions := func(point, mode string, choices ...string) fsm.Op {
		text := "interface Plant { void set(" + point + "); void raise(string name); } interface Robot { void mode(" + mode + "); }"
		return fsm.SetSlice{Files: mustPrepare(t, text).Files, Interfaces: choices}
	}
	policy := func(key string) fsm.Op {
		return fsm.SetPolicy{Policy: fsm.Policy{Pattern: "*", Latest: true, Key: key}}
	}
	c := fakecluster.New(fsm.New(fsm.Config{}))
	for _, op := range []fsm.Op{fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion}, fsm.CreateTopic{Name: "a"},
		definitions("string name", "string state"), policy("name")} {
		if _, err := c.Commit(op); err != nil {
			t.Fatal(err)
		}
	}

	for name, row := range map[string]struct {
		change    fsm.Op
		operation string
	}{
		"a renamed key":             {definitions("string point", "string state"), "set"},
		"a key of another type":     {definitions("double name", "string state"), "set"},
		"a new key":                 {definitions("string name", "string name"), "mode"},
		"a further parameter":       {definitions("int unit, string name", "string mode"), ""},
		"another topic's operation": {definitions("string name", "string name", "a=Plant"), ""},
		"with a new policy":         {fsm.Batch{Ops: []fsm.Op{definitions("string point", "string state"), policy("point")}}, ""},
	} {
		after, _, err := c.View().Simulate(row.change)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		err = CheckKeys(c.View(), after)
		if (err != nil) != (row.operation != "") || err != nil && !strings.Contains(err.Error(), "operation "+row.operation+" would gain or lose") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
