package sender

import (
	"slices"
	"strings"
	"testing"

	"floe/fsm"
	"floe/transport/http/api"
)

func requesting(name string, serial uint64, control ...string) fsm.App {
	return fsm.App{Name: name, Serial: serial, Control: control}
}

func passive(name, control string) fsm.App {
	return fsm.App{Name: name, Control: []string{control}, Dialed: true}
}

func TestResolveReturnsTheNamesThatTheLibraryMatches(t *testing.T) {
	v := &fsm.View{Apps: []fsm.App{
		passive("service-x:1", "service-x:2"),
		passive("10.0.0.2:2", "10.0.0.2:2"),
		requesting("gone:1", 1, "10.0.0.2:9"),
		requesting("neighbor:5", 2, "10.0.0.2:6"),
		passive("service-y:1", "service-y:2"),
		requesting("y:1", 3, "10.0.0.3:2"),
		requesting("10.0.0.4:1", 4, "10.0.0.4:2"),
		requesting("old:1", 5, "10.0.0.4:2"),
		requesting("new:1", 6, "10.0.0.4:2"),
		requesting("stopped:1", 7, "10.0.0.5:2"),
		passive("service-z:1", "service-z:2"),
		passive("10.0.0.6:2", "10.0.0.6:2"),
		passive("10.0.0.6:4", "10.0.0.6:4"),
		passive("down:1", "down:2"),
		requesting("y:1@10.0.0.7:2", 8, "10.0.0.7:2"),
	}}
	slices.SortFunc(v.Apps, func(a, b fsm.App) int { return strings.Compare(a.Name, b.Name) })
	statuses := []api.App{
		{Name: "service-x:1", Source: "x:2", SourceIP: "10.0.0.1:2"},
		{Name: "10.0.0.2:2", Source: "listener:2", SourceIP: "10.0.0.2:2"},
		{Name: "gone:1", State: "unreachable"},
		{Name: "service-y:1", Alias: "y:1"},
		{Name: "neighbor:5", Source: "neighbor:6", SourceIP: "neighbor:6"}, // RMR_SRC_NAMEONLY
		{Name: "stopped:1", State: "unreachable", Source: "service-z:2", SourceIP: "10.0.0.5:2"},
		{Name: "service-z:1", Alias: "stopped:1"},
		{Name: "10.0.0.6:2", Source: "a:2", SourceIP: "10.0.0.6:2"},
		{Name: "10.0.0.6:4", Source: "b:4", SourceIP: "10.0.0.6:4"},
		{Name: "down:1", State: "unreachable"},
		{Name: "y:1@10.0.0.7:2", State: "unreachable"},
	}

	for given, want := range map[string]struct{ source, address, record, note string }{
		"service-x:1":    {source: "x:1", address: "10.0.0.1:1", record: "service-x:1", note: "RMR_SRC_ID=service-x"},
		"x:1":            {source: "x:1", address: "10.0.0.1:1", record: "service-x:1"},
		"x:7":            {source: "x:7", address: "x:7"},
		"10.0.0.1:1":     {source: "x:1", address: "10.0.0.1:1", record: "service-x:1"},
		"listener:7":     {source: "listener:7", address: "10.0.0.2:7", record: "10.0.0.2:2", note: "taken to be"},
		"10.0.0.2:1":     {source: "listener:1", address: "10.0.0.2:1", record: "10.0.0.2:2", note: "taken to be"},
		"10.0.0.2:2":     {source: "10.0.0.2:2", address: "10.0.0.2:2", record: "10.0.0.2:2", note: "control address"},
		"10.0.0.2:5":     {source: "neighbor:5", address: "10.0.0.2:5", record: "neighbor:5"},
		"gone:1":         {source: "gone:1", address: "10.0.0.2:1", record: "gone:1"},
		"service-y:1":    {source: "y:1", address: "10.0.0.3:1", record: "service-y:1", note: "RMR_SRC_ID=service-y"},
		"y:1@10.0.0.7:2": {source: "y:1", address: "10.0.0.7:1", record: "y:1@10.0.0.7:2"},
		"10.0.0.4:1":     {source: "new:1", address: "10.0.0.4:1", record: "new:1"},
		"10.0.0.5:1":     {source: "service-z:1", address: "10.0.0.5:1", record: "service-z:1"},
		"10.0.0.5:7":     {source: "service-z:7", address: "10.0.0.5:7", record: "stopped:1", note: "taken to be"},
		"stopped:1":      {source: "stopped:1", address: "10.0.0.5:1", record: "stopped:1"},
		"10.0.0.6:1":     {source: "10.0.0.6:1", address: "10.0.0.6:1", note: "several applications"},
		"down:1":         {source: "down:1", record: "down:1"},
	} {
		got := Resolve(v, statuses, given)
		if got.Source != want.source || got.Address != want.address || got.Record.Name != want.record {
			t.Errorf("%s: got %+v, want %+v", given, got, want)
		}
		if notes := strings.Join(got.Notes, "\n"); !strings.Contains(notes, want.note) || want.note == "" && notes != "" {
			t.Errorf("%s: notes = %q, want %q", given, notes, want.note)
		}
	}
}
