package model_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/hashicorp/raft"

	"floe/fsm"
	"floe/routing"
	"floe/scripts/suite/model"
	"floe/topics"
)

// The model and the real state machine agree after each entry of a random log with refusals, retries and batches.
func TestModelMatchesStateMachineOnRandomLogs(t *testing.T) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 1))
		state, m := fsm.New(fsm.Config{}), model.New()
		commands := []fsm.Command{{Op: fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion}},
			{Op: fsm.SetPolicy{Policy: fsm.Policy{Pattern: ">", Durable: true}}}}
		for range 400 {
			commands = append(commands, randomCommand(r, commands))
		}
		for i, c := range commands {
			index := uint64(i + 1)
			if d := applyToBoth(t, state, m, index, c); d != "" {
				t.Fatalf("seed %d, index %d, after %+v (-model +state):\n%s", seed, index, c, d)
			}
		}
	}
}

// applyToBoth applies c to the state machine and to the model, and returns the difference between their states.
func applyToBoth(t *testing.T, state *fsm.State, m *model.Model, index uint64, c fsm.Command) string {
	t.Helper()
	data, err := c.Encode()
	if err != nil {
		t.Fatal(err)
	}
	state.Apply(&raft.Log{Index: index, Data: data})
	if err := m.Apply(index, data); err != nil {
		t.Fatal(err)
	}
	want, err := model.From(state.View())
	if err != nil {
		t.Fatal(err)
	}
	return cmp.Diff(m, want, cmpopts.IgnoreUnexported(model.Model{}))
}

func randomCommand(r *rand.Rand, past []fsm.Command) fsm.Command {
	if r.IntN(10) == 0 {
		retry := past[r.IntN(len(past))]
		retry.Repeat = true
		return retry
	}
	c := fsm.Command{Op: randomOp(r)}
	for i := range c.Request {
		c.Request[i] = byte(r.IntN(256))
	}
	if r.IntN(12) == 0 {
		c.Op = fsm.Batch{Ops: []fsm.Op{randomOp(r), randomOp(r)}}
	}
	return c
}

func randomOp(r *rand.Rand) fsm.Op {
	name := func() string { return fmt.Sprintf("t%d", r.IntN(5)) }
	subscriber := topics.Identity{Name: fmt.Sprintf("s%d", r.IntN(3))}
	if r.IntN(2) == 0 {
		subscriber.Category = "group"
	}
	switch r.IntN(12) {
	case 0, 1:
		return fsm.CreateTopic{Name: name()}
	case 2:
		return fsm.DestroyTopic{Name: name()}
	case 3:
		return fsm.Link{From: name(), To: name(), Cost: int32(r.IntN(9) - 4), Replace: r.IntN(2) == 0}
	case 4:
		return fsm.Unlink{From: name(), Target: topics.Identity{Name: "topic." + name(), Category: "IceStorm"}}
	case 5:
		return fsm.Subscribe{Topic: name(), Subscription: topics.Subscription{Identity: subscriber}}
	case 6:
		return fsm.Reap{Verdicts: []fsm.Verdict{{Topic: topics.ID(r.IntN(40)), Identity: subscriber, Serial: uint64(r.IntN(60))}}}
	case 7:
		return fsm.ChangeRoutes{Blocks: []fsm.RouteBlock{{Kind: routing.Kind(1 + r.IntN(3)), Records: []fsm.RouteRecord{randomRecord(r)}}},
			If: fsm.Condition{Given: r.IntN(4) == 0, Version: uint64(r.IntN(30))}}
	case 8:
		return fsm.AddGroup{Topic: name(), Name: subscriber.Name}
	case 9:
		return fsm.DropGroup{Topic: name(), Name: subscriber.Name}
	case 10:
		return fsm.Unsubscribe{Topic: name(), Identity: subscriber}
	}
	return fsm.Barrier{}
}

func randomRecord(r *rand.Rand) fsm.RouteRecord {
	meids := []string{fmt.Sprintf("m%d", r.IntN(4))}
	switch r.IntN(4) {
	case 0:
		return fsm.RouteRecord{Verb: routing.Assign, Owner: fmt.Sprintf("o%d:1", r.IntN(3)), MEIDs: meids}
	case 1:
		return fsm.RouteRecord{Verb: routing.Release, MEIDs: meids}
	}
	groups := [][]string{{fmt.Sprintf("a%d:1", r.IntN(3)), "b:1"}, {"c:1"}}
	return fsm.RouteRecord{Verb: routing.Route, MType: int32(1000 + r.IntN(3)), SubID: int32(r.IntN(2) - 1), Groups: groups}
}

// A route change staged in parts applies like a single change, and has no effect if a part is missing.
func TestModelMatchesStateMachineOnStagedRoutes(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	block := func() []fsm.RouteBlock {
		return []fsm.RouteBlock{{Kind: routing.TableDelta, Records: []fsm.RouteRecord{randomRecord(r)}}}
	}
	state, m := fsm.New(fsm.Config{}), model.New()
	for i, o := range []fsm.Op{
		fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion},
		fsm.StageRoutes{Load: 5, Part: 0, Blocks: block()}, fsm.StageRoutes{Load: 5, Part: 1, Blocks: block()},
		fsm.StageRoutes{Load: 6, Part: 0, Blocks: block()}, fsm.CommitRoutes{Load: 6, Parts: 2},
		fsm.CommitRoutes{Load: 5, Parts: 2}, fsm.CommitRoutes{Load: 6, Parts: 1},
	} {
		if d := applyToBoth(t, state, m, uint64(i+1), fsm.Command{Op: o}); d != "" {
			t.Errorf("after %T (-model +state):\n%s", o, d)
		}
	}
	if len(m.Lines())+len(m.Owners) == 0 {
		t.Error("no routes or MEIDs after the commit, want at least one")
	}
}
