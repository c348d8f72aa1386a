package iceimport

import (
	"errors"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
	iceconfig "floe/transport/ice/config"
	"floe/transport/ice/icestorm"
	"floe/transport/ice/proto"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestRecordDetectsOnlyChangesOfTheContents(t *testing.T) {
	needs.Tool(t, "icestormdb")
	s, data := &Source{Instance: "I"}, t.TempDir()
	store := func(c icestorm.Contents) {
		file := filepath.Join(t.TempDir(), "export")
		s.Dir, c.Instance = t.TempDir(), "I"
		must(t, os.WriteFile(file, c.Export(), 0o600))
		must(t, exec.Command("icestormdb", "--import", file, "--dbpath", s.Dir).Run())
	}
	expect := func(what string, refused bool) {
		t.Helper()
		if err := s.Confirm(t.Context(), data, "I", false); (err != nil) != refused {
			t.Errorf("%s: %v", what, err)
		}
	}
	a := []string{"a"}
	store(icestorm.Contents{Topics: []string{"earlier"}})
	must(t, MarkUsed(data))
	expect("no record", false)
	if r, _ := ReadRecord(data); r.Used || r.File == "" {
		t.Errorf("got the first record %+v", r)
	}
	store(icestorm.Contents{Topics: []string{"earlier"}, Iteration: 1})
	expect("the contents of the first record", false)
	store(icestorm.Contents{Topics: a})
	expect("other topics", true)
	expect("a second start", true)
	must(t, s.Remember(data, func() (*icestorm.Contents, error) { return s.Read(t.Context()) }))
	must(t, MarkUsed(data))
	store(icestorm.Contents{Topics: a, Stamp: 1})
	expect("an export with the imported contents", true)
	store(icestorm.Contents{Topics: a, Iteration: 1})
	s.Replica = true
	expect("only the position of a replica differs", true)
	s.Replica = false
	expect("only the position differs", false)
	t.Setenv("PATH", "")
	must(t, os.Mkdir(filepath.Join(data, recordFile+".tmp"), 0o700))
	expect("the same file, without icestormdb or a writable disk", false)
	must(t, os.WriteFile(s.file(), nil, 0o600))
	expect("another file, without icestormdb", true)
	must(t, os.Remove(s.file()))
	must(t, os.Mkdir(s.file(), 0o700))
	expect("an unreadable database", true)
	must(t, os.Remove(s.file()))
	expect("no database", false)
	if r, _ := ReadRecord(data); !r.Used || r.Instance != "I" {
		t.Errorf("got the record %+v", r)
	}
	must(t, os.WriteFile(filepath.Join(data, recordFile), []byte("{"), 0o600))
	expect("a damaged record", true)
}

func TestWithoutARecordTheTimesDecide(t *testing.T) {
	s, data := &Source{Dir: t.TempDir()}, t.TempDir()
	touch := func(path string, at int64) {
		must(t, errors.Join(os.WriteFile(path, nil, 0o600), os.Chtimes(path, time.Time{}, time.Unix(at, 0))))
	}
	touch(filepath.Join(data, "a"), 200)
	touch(filepath.Join(data, "b"), 100)
	touch(filepath.Join(data, "c"), 150)
	if suspect, err := s.CompareTimes(data); suspect || err != nil {
		t.Errorf("without a database: %t, %v", suspect, err)
	}
	for created, slack := range map[int64]int64{199: 0, 200: 1} {
		for _, at := range []int64{50, 100, 101, 102, 200, 201, 202} {
			touch(s.file(), at)
			must(t, os.Chtimes(s.Dir, time.Time{}, time.Unix(created, 0)))
			if suspect, err := s.CompareTimes(data); suspect != (at > 100+slack) || (err != nil) != (at > 200+slack) {
				t.Errorf("directory changed at %d, written at %d: %t, %v", created, at, suspect, err)
			}
		}
	}
	if suspect, err := s.CompareTimes(t.TempDir()); suspect || err != nil {
		t.Errorf("without data: %t, %v", suspect, err)
	}
}

func TestLinkToTheMachinesNameIsLocalUnlessIce37WroteIt(t *testing.T) {
	machine, _ := os.Hostname()
	for _, tt := range []struct {
		version, listens, host string
		remote                 bool
	}{
		{"3.8", "192.0.2.1", machine, false}, {"", "192.0.2.1", machine, false}, {"3.7", "192.0.2.1", machine, true},
		{"3.8", "192.0.2.1", "127.0.1.1", true}, {"3.8", "127.0.0.1", machine, true},
	} {
		p, err := iceconfig.Load(iceconfig.Input{Args: []string{
			"--IceStorm.TopicManager.Endpoints=tcp -p 1 -h " + tt.listens, "--Floe.IceVersion=" + tt.version}})
		must(t, err)
		target, _ := proto.ParseProxy("I/topic.A:tcp -p 1 -h " + tt.host)
		c := &icestorm.Contents{Instance: "I", Topics: []string{"A"}, Receivers: []icestorm.Receiver{{Topic: "A", Link: true, Proxy: target}}}
		got, err := plan(c, Configured(p.Services[0]), Adapter{}, func(string) []netip.Addr {
			return []netip.Addr{netip.MustParseAddr("127.0.1.1")}
		})
		if err != nil || got.Request.Receivers[0].Remote != tt.remote {
			t.Errorf("%+v: got %+v, %v", tt, got, err)
		}
	}
}

func TestFileThatAFailedExportLeavesIsNoDatabase(t *testing.T) {
	needs.Tool(t, "icestormdb")
	for _, replica := range []bool{false, true} {
		s, data := &Source{Dir: t.TempDir(), Instance: "I", Replica: replica}, t.TempDir()
		must(t, s.Confirm(t.Context(), data, "I", true))
		file := filepath.Join(t.TempDir(), "export")
		if exec.Command("icestormdb", "--export", file, "--dbpath", s.Dir).Run() == nil {
			t.Fatal("exported a missing database")
		}
		_, err := os.Stat(s.file())
		must(t, err)

		must(t, s.Confirm(t.Context(), data, "I", true))
		if contents, err := s.Read(t.Context()); contents != nil || err != nil {
			t.Errorf("read %+v, %v", contents, err)
		}

		s.Dir = t.TempDir()
		contents := icestorm.Contents{Instance: "I", Topics: []string{"a"}}
		must(t, os.WriteFile(file, contents.Export(), 0o600))
		must(t, exec.Command("icestormdb", "--import", file, "--dbpath", s.Dir).Run())
		if s.Confirm(t.Context(), data, "I", true) == nil {
			t.Error("a real database went unnoticed")
		}
	}
}
