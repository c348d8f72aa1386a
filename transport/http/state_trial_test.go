package http

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/token"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"floe/fsm"
	"floe/routing"
	"floe/routing/derive"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/http/internal/apply"
)

// This file finds out what happens to each field of the replicated state; see stateFields.

// openState is a view with the content of its containers laid out.
type openState struct {
	View  fsm.View
	Graph struct {
		Instance string
		Serial   uint64
		Topics   []topics.Topic
	}
	Grants       []access.Grant
	AccessPolicy access.Policy
}

func openView(v *fsm.View) *openState {
	s := &openState{View: *v, Grants: v.Grants.Grants(), AccessPolicy: v.Grants.Policy()}
	s.Graph.Instance = v.Graph.Instance()
	s.Graph.Serial = v.Graph.Serial()
	for t := range v.Graph.All() {
		s.Graph.Topics = append(s.Graph.Topics, *t)
	}
	return s
}

// close puts the content back into containers.
func (s *openState) close() (v *fsm.View, err error) {
	v = new(s.View)
	all := slices.Clone(s.Graph.Topics)
	for i := range all {
		all[i].Links = slices.Clone(all[i].Links)
		for j, l := range all[i].Links {
			if l.Remote != nil && l.Remote.Messages != nil { // its identity must follow
				all[i].Links[j].Remote = &topics.Remote{Identity: l.Remote.Messages.Identity(), Messages: l.Remote.Messages}
			}
		}
	}
	if v.Graph, err = topics.Restore(s.Graph.Instance, s.Graph.Serial, all); err != nil {
		return nil, err
	}
	if v.Grants, err = access.NewTable(s.Grants); err != nil {
		return nil, err
	}
	v.Grants, err = v.Grants.WithPolicy(s.AccessPolicy)
	return v, err
}

// stateWalk collects the instances of each field, and the field names of each container.
type stateWalk struct {
	fields     map[string][]reflect.Value
	containers map[string]string
}

func (s *openState) walk() stateWalk {
	w := stateWalk{map[string][]reflect.Value{}, map[string]string{}}
	w.visit("", reflect.ValueOf(s).Elem())
	return w
}

func (w stateWalk) visit(name string, v reflect.Value) {
	record := v.Type()
	for record.Kind() == reflect.Pointer || record.Kind() == reflect.Slice {
		record = record.Elem()
	}
	_, isContainer := stateContainers[record.String()]
	if isContainer {
		w.containers[record.String()] = recordFields(record)
	}
	switch {
	case name == "View.Graph", name == "View.Grants", name == "View.partial": // laid out in openState, or not replicated
	case isContainer, record.Kind() != reflect.Struct:
		w.fields[name] = append(w.fields[name], v)
	case v.Kind() == reflect.Struct:
		w.visitRecord(name, v)
	case v.Kind() == reflect.Pointer && !v.IsNil():
		w.visit(name, v.Elem())
	case v.Kind() == reflect.Slice && v.Len() > 0:
		for i := range v.Len() {
			w.visit(name, v.Index(i))
		}
	default: // its fields need rows even so
		w.visit(name, reflect.New(record).Elem())
	}
}

func (w stateWalk) visitRecord(name string, v reflect.Value) {
	record := v.Type().Name()
	if record == "" || v.Type() == reflect.TypeFor[access.Policy]() {
		record = strings.TrimPrefix(name, "openState.")
	}
	for f, value := range v.Fields() {
		settable := reflect.NewAt(f.Type, value.Addr().UnsafePointer()).Elem()
		w.visit(record+"."+f.Name, settable)
	}
}

func recordFields(record reflect.Type) string {
	var names []string
	for f := range record.Fields() {
		names = append(names, f.Name)
	}
	return strings.Join(names, " ")
}

// recordsInContainers returns the field names of the exported records that the state holds only inside containers.
func recordsInContainers() map[string]string {
	all, outside := map[reflect.Type]bool{}, map[reflect.Type]bool{}
	collectTypes(all, reflect.TypeFor[openState](), nil)
	collectTypes(outside, reflect.TypeFor[openState](), stateContainers)
	records := map[string]string{}
	for t := range all {
		isRecord := t.Kind() == reflect.Struct && strings.HasPrefix(t.PkgPath(), "floe/") && token.IsExported(t.Name())
		if isRecord && !outside[t] {
			records[t.String()] = recordFields(t)
		}
	}
	return records
}

// collectTypes adds t and the types that it holds to seen. It does not look inside the closed types.
func collectTypes(seen map[reflect.Type]bool, t reflect.Type, closed map[string]string) {
	if seen[t] {
		return
	}
	seen[t] = true
	if _, isClosed := closed[t.String()]; isClosed {
		return
	}
	switch t.Kind() {
	case reflect.Map:
		collectTypes(seen, t.Key(), closed)
		collectTypes(seen, t.Elem(), closed)
	case reflect.Pointer, reflect.Slice, reflect.Array:
		collectTypes(seen, t.Elem(), closed)
	case reflect.Struct:
		for f := range t.Fields() {
			collectTypes(seen, f.Type, closed)
		}
	case reflect.Interface:
		if get, isTree := t.MethodByName("Get"); isTree {
			collectTypes(seen, get.Type.Out(0), closed)
		}
	}
}

// fieldValues returns the nonzero values of each field as text.
func fieldValues(v *fsm.View) map[string]string {
	values := map[string]string{}
	for name, instances := range openView(v).walk().fields {
		var texts []string
		for _, value := range instances {
			if text := fieldText(value.Interface()); text != fieldText(reflect.Zero(value.Type()).Interface()) && text != "[]" {
				texts = append(texts, text)
			}
		}
		slices.Sort(texts)
		values[name] = strings.Join(texts, " ")
	}
	return values
}

func fieldText(value any) string {
	switch v := value.(type) {
	case routing.State:
		return string(v.AppendText(nil))
	case *routing.Tombstones:
		return fmt.Sprint(v.Digest())
	case *derive.Facts:
		if v.Empty() {
			return ""
		}
		value = v.Export()
	case fsm.History: // a grant hides the changes that are not about topics
		changes, _ := v.After(v.Floor())
		var made []fsm.TopicChange
		for _, c := range changes {
			made = append(made, c.Topics...)
		}
		value = made
	}
	text, _ := json.Marshal(value) // a failure leaves the field without a value, which the test reports
	return string(text)
}

// alter gives a field another value.
func alter(v reflect.Value) {
	switch {
	case v.Kind() == reflect.String:
		v.SetString(v.String() + "x")
	case v.Kind() == reflect.Bool:
		v.SetBool(!v.Bool())
	case v.CanInt():
		v.SetInt(v.Int() + 1)
	case v.CanUint():
		v.SetUint(v.Uint() + 1)
	default:
		v.SetZero()
	}
}

// dependsOn reports whether altering one instance of a field changes the output.
func dependsOn(v *fsm.View, name string, output func(*fsm.View) any) bool {
	s, before := openView(v), output(v)
	return slices.ContainsFunc(s.walk().fields[name], func(field reflect.Value) bool {
		defer field.Set(reflect.ValueOf(field.Interface()))
		alter(field)
		altered, err := s.close()
		return err == nil && !reflect.DeepEqual(output(altered), before)
	})
}

// trialState is a state machine on which every command must succeed.
type trialState struct {
	*fsm.State
	t *testing.T
}

func newTrialState(t *testing.T, cluster string) trialState {
	s := trialState{fsm.New(fsm.Config{}), t}
	s.do(fsm.Init{ClusterID: cluster, Instance: cluster, Version: fsm.ProgramVersion})
	return s
}

func (s trialState) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s trialState) do(op fsm.Op) {
	if o, ok := op.(fsm.TakeOver); ok { // its proposer looks the serial up
		o.Subscription.Serial = s.View().Graph.FindSubscription(o.Topic, o.Subscription.Identity).Serial
		op = o
	}
	data, err := fsm.Command{Op: op, Time: 1, Automatic: op.Kind() == fsm.KindChangeFacts}.Encode()
	s.check(err)
	if err := s.Apply(&raft.Log{Index: s.View().Index + 1, Data: data}).(fsm.Result).Err(); err != nil {
		s.t.Fatalf("%T: %v", op, err)
	}
}

func (s trialState) afterSnapshot() trialState {
	store := raft.NewInmemSnapshotStore()
	sink, err := store.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, nil)
	s.check(err)
	snapshot, err := s.Snapshot()
	s.check(err)
	s.check(snapshot.Persist(sink))
	_, content, err := store.Open(sink.ID())
	s.check(err)
	next := trialState{fsm.New(fsm.Config{}), s.t}
	s.check(next.Restore(content))
	return next
}

func (s trialState) restoreBackupOf(v *fsm.View) {
	var backup bytes.Buffer
	s.check(v.WriteBackup(&backup))
	s.do(fsm.StageRestore{Restore: 1, Data: backup.Bytes()})
	s.do(fsm.CommitRestore{Restore: 1, Parts: 1})
}

// doAndRevert applies op, and reverts it on a copy. For each field that op changes, reverts records whether every revert so
// far has taken the change back.
func (s trialState) doAndRevert(op fsm.Op, reverts map[string]bool) {
	index, before := s.View().Index, fieldValues(s.View())
	s.do(op)
	undone := s.afterSnapshot()
	batch, err := undone.View().RevertTo(index)
	s.check(err)
	if len(batch.Ops) > 0 {
		undone.do(batch)
	}
	reverted := fieldValues(undone.View())
	for name, value := range fieldValues(s.View()) {
		if soFar, changedBefore := reverts[name]; value != before[name] {
			reverts[name] = reverted[name] == before[name] && (soFar || !changedBefore)
		}
	}
}

// tryStateFields returns the words that hold for each field, and the fields of each container.
func tryStateFields(t *testing.T) (words map[string][]string, containers map[string]string) {
	s, reverts := newTrialState(t, "c0"), map[string]bool{}
	for _, op := range stateCommands() {
		s.doAndRevert(op, reverts)
	}
	v := s.View()
	setBookkeeping(v)
	saved := fieldValues(s.afterSnapshot().View())
	visible := fieldValues(v.VisibleTo(v.Grants.Of("cert:a")))

	other := newTrialState(t, "c1")
	replaced := fieldValues(other.View())
	other.restoreBackupOf(v)
	restored := fieldValues(other.View())

	for topic := range v.Graph.All() {
		s.afterSnapshot().doAndRevert(fsm.DestroyTopic{Name: topic.Name}, reverts)
	}
	for topic := range v.Graph.All() {
		s.do(fsm.DestroyTopic{Name: topic.Name})
	}
	destroyed := fieldValues(s.View())

	words = map[string][]string{}
	for name, value := range fieldValues(v) {
		if strings.HasPrefix(name, "endedPolicy.") {
			continue // only older cluster versions have such records; package fsm tests them
		}
		if value == "" {
			t.Errorf("%s has no value; add the command that sets it to stateCommands", name)
		}
		words[name] = nil
		note := func(word string, holds bool) {
			if holds {
				words[name] = append(words[name], word)
			}
		}
		note("snapshot", saved[name] == value)
		note("digest", dependsOn(v, name, func(v *fsm.View) any { return v.Digest() }))
		note("restore", restored[name] == value && replaced[name] != value)
		note("destroy", destroyed[name] != value)
		note("revert", reverts[name])
		note("export", dependsOn(v, name, func(v *fsm.View) any {
			export := apply.Export(v, true)
			return append(export.Files, export.Slice...)
		}))
		note("visible", visible[name] == value)
	}
	return words, openView(v).walk().containers
}

// fieldsChangedByClients returns, for each field that a client's command changes, one such command. It also returns the
// kinds of command that it has tried.
func fieldsChangedByClients(t *testing.T) (changedBy map[string]fsm.Op, tried []fsm.Kind) {
	s := newTrialState(t, "c0")
	changedBy = map[string]fsm.Op{}
	for _, op := range slices.Concat(stateCommands(), laterCommands()) {
		before := fieldValues(s.View())
		s.do(op)
		if fsm.OriginOf(op) != fsm.OriginClient {
			continue
		}

		tried = append(tried, op.Kind())
		for name, value := range fieldValues(s.View()) {
			if value != before[name] {
				changedBy[name] = op
			}
		}
	}
	return changedBy, tried
}
