package fsm_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
)

// refusal returns the error with which v would refuse op, or nil.
func refusal(v fsm.View, op fsm.Op) error {
	r, err := v.Try(op)
	if err != nil {
		return err
	}
	return r.Err()
}

func TestRegisterAppIsRefusedBeyondMaxApps(t *testing.T) {
	v := *appNode().View()
	for i := range fsm.MaxApps {
		v.Apps = append(v.Apps, fsm.App{Name: fmt.Sprintf("h:%05d", i+1), Node: "n1", Serial: 1})
	}
	if err := refusal(v, fsm.RegisterApp{Name: "one:1", Node: "n1"}); !errors.Is(err, fsm.ErrApp) || !strings.Contains(err.Error(), "20000") {
		t.Errorf("beyond the limit: error = %v, want a refusal", err)
	}
	if err := refusal(v, fsm.RegisterApp{Name: "h:00007", Node: "n2"}); err != nil {
		t.Errorf("re-registering at the limit: error = %v, want nil", err)
	}
	v.Apps = v.Apps[1:]
	if err := refusal(v, fsm.RegisterApp{Name: "one:1", Node: "n1"}); err != nil {
		t.Errorf("below the limit: error = %v, want nil", err)
	}
}

func TestSetProbedIsRefusedBeyondMaxWithdrawn(t *testing.T) {
	v := *appNode().View()
	for i := range fsm.MaxWithdrawn {
		v.Distribution.Dead = append(v.Distribution.Dead, fmt.Sprintf("h:%06d", i))
	}
	if err := refusal(v, fsm.SetProbed{Dead: []string{"one:1"}}); !errors.Is(err, fsm.ErrRoutes) {
		t.Errorf("beyond the limit: error = %v, want a refusal", err)
	}
	if err := refusal(v, fsm.SetProbed{Dead: []string{"one:1"}, Alive: []string{"h:000007"}}); err != nil {
		t.Errorf("swapping endpoints at the limit: error = %v, want nil", err)
	}
}

// A command that exceeds MaxCommand fails to encode, with advice to split it.
func TestCommandBeyondMaxSizeIsRejected(t *testing.T) {
	op := func(size int) fsm.Op { return fsm.StageRestore{Data: make([]byte, size)} }
	if _, err := (fsm.Command{Op: op(fsm.MaxCommand - 1<<10)}).Encode(); err != nil {
		t.Error(err)
	}
	if _, err := (fsm.Command{Op: op(fsm.MaxCommand)}).Encode(); err == nil || !strings.Contains(err.Error(), "split the change") {
		t.Errorf("encoding an oversized command: error = %v, want advice to split it", err)
	}
	if _, err := fsm.DecodeCommand(make([]byte, fsm.MaxCommand+1)); !errors.Is(err, fsm.ErrCommand) {
		t.Errorf("decoding an oversized command: error = %v, want ErrCommand", err)
	}
}

// The refusal has the kind ErrLimit, which the protocol adapters map to a response, and identifies the batch part.
func TestFullTopicRefusesABatch(t *testing.T) {
	all := []topics.Topic{{ID: 1, Name: "A"}, {ID: 2, Name: "B"}}
	for i := range topics.MaxFanout - 1 {
		all[0].Subscriptions = append(all[0].Subscriptions, topics.Subscription{Identity: topics.Identity{Name: fmt.Sprint(i)}, Serial: uint64(i + 3)})
	}
	g, err := topics.Restore("IceStorm", topics.MaxFanout+3, all)
	if err != nil {
		t.Fatal(err)
	}
	v := *newNode().View()
	v.Graph = g
	subscribe := func(name string) fsm.Op {
		return fsm.Subscribe{Topic: "A", Subscription: topics.Subscription{Identity: topics.Identity{Name: name}}}
	}
	if err := refusal(v, subscribe("last")); err != nil {
		t.Error(err)
	}
	err = refusal(v, fsm.Batch{Ops: []fsm.Op{fsm.CreateTopic{Name: "C"}, subscribe("last"), subscribe("one more")}})
	var refused *fsm.Refusal
	if !errors.As(err, &refused) || refused.Kind != topics.ErrLimit || refused.Part != 3 {
		t.Errorf("unexpected error = %v", err)
	}
}

func TestListenersAreRefusedBeyondMaxApps(t *testing.T) {
	v := *nodeAt(fsm.Version5).View()
	for i := range fsm.MaxApps - 1 {
		v.Listeners = append(v.Listeners, fmt.Sprintf("h%05d:1", i))
	}
	wantRefusal(t, "at the limit", refusal(v, fsm.ChangeListeners{Add: []string{"x:1"}}), nil)
	wantRefusal(t, "beyond it", refusal(v, fsm.ChangeListeners{Add: []string{"x:1", "y:1"}}), fsm.ErrRoutes)
}

func TestRestoredAccessIsRefusedBeyondTheLimits(t *testing.T) {
	for _, test := range []struct {
		tokens, grants int
		want           error
	}{{fsm.MaxTokens - 1, 0, nil}, {fsm.MaxTokens, 0, fsm.ErrBackup}, {0, access.MaxGrants, fsm.ErrBackup}} {
		backup, grants := *nodeAt(fsm.Version5).View(), make([]access.Grant, test.grants)
		for i := range test.tokens {
			backup.Tokens = append(backup.Tokens, token(fmt.Sprintf("t%04d", i), fsm.RoleRead, fmt.Sprint(i), 0))
		}
		for i := range grants {
			grants[i].Who = fmt.Sprint("cert:", i)
		}
		backup.Grants, _ = access.NewTable(grants)
		n := nodeAt(fsm.Version5)
		n.mustAll(t, fsm.SetToken{Token: token("own", fsm.RoleRead, "own", 0), Grant: new(access.Grant)}, fsm.StageRestore{Data: backupOf(t, &backup)})
		wantRefusal(t, fmt.Sprint(test), n.op(fsm.CommitRestore{Parts: 1, Access: true}).Err(), test.want)
		if test.want == nil {
			restored(t, snapshotOf(t, n.State))
		}
	}
}
