package fsm_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

func wantEqual[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s = %+v, want %+v", what, got, want)
	}
}

// wantRefusal checks the kind of a refusal. A nil kind means success.
func wantRefusal(t *testing.T, what string, err, kind error) {
	t.Helper()
	if !errors.Is(err, kind) {
		t.Errorf("%s: error = %v, want %v", what, err, kind)
	}
}

func batchOf(ops ...fsm.Op) fsm.Batch { return fsm.Batch{Ops: ops} }

// setAll sets v, and everything in it, to a value that depends on n.
func setAll(v reflect.Value, n int) {
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString(fmt.Sprint(n))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		setAll(v.Elem(), n)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		setAll(v.Index(0), n)
	case reflect.Map:
		v.Set(reflect.ValueOf(map[string][]string{"key": {fmt.Sprint(n)}}))
	case reflect.Struct:
		setAll(v.Field(0), n)
	default:
		v.Set(reflect.ValueOf(n).Convert(v.Type()))
	}
}

func checkEqualMethod[T interface{ Equal(T) bool }](t *testing.T) {
	for field := range reflect.TypeFor[T]().Fields() {
		if !field.IsExported() {
			continue
		}
		values := make([]T, 4) // the last stays zero
		for i, n := range []int{1, 1, 2} {
			setAll(reflect.ValueOf(&values[i]).Elem().FieldByIndex(field.Index), n)
		}
		for _, a := range values {
			for _, b := range values {
				wantEqual(t, fmt.Sprintf("%#v equals %#v", a, b), a.Equal(b), reflect.DeepEqual(a, b))
			}
		}
	}
}

func TestEqualMethodsCompareEveryField(t *testing.T) {
	checkEqualMethod[fsm.App](t)
	checkEqualMethod[fsm.Member](t)
	checkEqualMethod[fsm.Relay](t)
	checkEqualMethod[fsm.Result](t)
	checkEqualMethod[fsm.RouteRecord](t)
}

// Nodes of different releases compare their digests, and a node that differs from the majority stops.
func TestDigestOfEveryFieldMatchesReleasedVersions(t *testing.T) {
	n := appsNode()
	n.mustAll(t, fsm.RaiseVersion{Version: fsm.Version5}, fsm.SetRelay{On: true}, fsm.SetRelay{MType: new(int32(7))},
		fsm.ChangeListeners{Add: []string{"l:1"}}, mayOnlySubscribe("cert:c", "a"))
	wantEqual(t, "digest", n.View().Digest().String(), "45d6d98b75b7eb755960f2006e8aa5e1")
}

func TestOpsLeaveEarlierViewsUnchanged(t *testing.T) {
	ops := []fsm.Op{
		fsm.AckApps{Acks: []fsm.AppAck{{Name: "a:1", Serial: 2, Version: 9}}},
		fsm.SetServing{Assign: []fsm.Assignment{{Name: "a:1", Serial: 2, Node: "n2"}}},
		fsm.UpdateApps{Acks: []fsm.AppAck{{Name: "a:1", Serial: 2, Version: 9}}},
	}
	for _, c := range golden() {
		ops = append(ops, c.Op)
	}
	for _, op := range ops {
		n := nodeAt(fsm.ProgramVersion)
		n.mustAll(t, fsm.RegisterApp{Name: "a:1", Node: "n1"}, fsm.CreateTopic{Name: "a"}, fsm.CreateTopic{Name: "b"})
		v := n.View()
		before := backupOf(t, v)
		if n.op(op); !bytes.Equal(backupOf(t, v), before) {
			t.Errorf("%+v changed an earlier view", op)
		}
	}
}

func TestLookupsFindOnlyExactNames(t *testing.T) {
	v := &fsm.View{Apps: []fsm.App{{Name: "a:1"}, {Name: "a:10"}, {Name: "a:1@x:1"}, {Name: "b:1@y:1"}}}
	wantEqual(t, "replicas of a:1", v.Replicas("a:1"), []fsm.App{v.Apps[0], v.Apps[2]})
	wantEqual(t, "replicas of b:1", v.Replicas("b:1"), v.Apps[3:])
	m := fsm.Member{Addresses: map[string][]string{"peer": {"h:1", "h:2"}}}
	wantEqual(t, "addresses", []string{m.Address("peer"), m.Address("ice")}, []string{"h:1", ""})
	wantEqual(t, "control address", fsm.ControlAddress("[::1]"), "[::1]:4561")
}

func TestFileKeepsRecentVersionsAndTheCopiesOfMembers(t *testing.T) {
	n := nodeAt(fsm.Version5)
	note := func(node string, sum int, applied bool) {
		n.mustAll(t, fsm.NoteFile{Name: "f", Copy: fsm.FileCopy{Node: node, Sum: fmt.Sprint(sum)}, Applied: applied})
	}
	n.voters("n1", "n2")
	for sum := range 65 {
		note("n1", sum, true)
	}
	note("removed", 1, true)
	note("n2", 99, false)
	f := n.View().File("f")
	wantEqual(t, "number, oldest and newest of the versions", []any{len(f.Applied), f.Applied[0], f.Applied[63]}, []any{64, "2", "1"})
	n.mustAll(t, fsm.RaiseVersion{Version: fsm.Version6})
	note("n1", 65, true)
	wantEqual(t, "versions at cluster version 6", len(n.View().File("f").Applied), 65)
	for node, want := range map[string]string{"n1": "64", "n2": "99", "removed": ""} {
		if got, known := f.Copy(node); got.Sum != want || known != (want != "") {
			t.Errorf("copy of %s = %+v, %v, want %q", node, got, known, want)
		}
	}
}

func TestWaiterWakesAtExactlyItsIndex(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNode()
		time.AfterFunc(time.Second, func() { n.op(fsm.Barrier{}) })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := n.Wait(ctx, 2)
		wantRefusal(t, "Wait", err, nil)
	})
}
