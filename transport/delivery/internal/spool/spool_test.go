package spool

import (
	"bytes"
	"encoding/hex"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// Every later release must read these formats.
const (
	goldenRecord  = "dd5c837d0200000007000000000000000800000000000000f7ffffff6869"
	goldenFormat1 = "floe spool 1 d4fff1f6\n" + `[{"Owner":{"Serial":3},"Runs":[{"From":0,"To":30,"Events":1,"Bytes":66,"At":7}],"Files":[1]}]`
	goldenFormat2 = "floe spool 2 da5b8a52\n" + `{"Clean":true,"Backlogs":[{"Owner":{"Serial":3},"Ranges":[` +
		`{"Log":1,"From":{"Offset":0,"Events":0},"To":{"Offset":60,"Events":2},"Skip":1,"Bytes":66,"At":7}]}]}`
	goldenFormat3 = `floe spool 3 000000000000011f 000000000000011f
1bfb929f:{"Backlogs":{"1":{"Owner":{"Serial":3},"Parts":[{"Main":{"Log":1,"From":{"Offset":0,"Events":0},"Open":true,"Skip":1,"At":7}}]}},"Ends":{"1":{"To":{"Offset":30,"Events":1}}}}
b3439d54:{"Ends":{"1":{"To":{"Offset":60,"Events":2}}}}
`
	firstFile  = "0000000000000001.events"
	secondFile = "0000000000000001-000000000000001e-0000000000000001.events"
)

var record = Record{At: 7, Tag: 8, Cost: -9, Data: []byte("hi")}

func after(records int64) Pos { return Pos{Offset: records * Size(len(record.Data)), Events: records} }

func TestKeptCountsOnlyTheSegmentsOfTheRecordsAroundAGap(t *testing.T) {
	s := New(Dir(t.TempDir()))
	defer s.Close()
	l := s.NewLog(true)
	for n := range int64(12) { // three segments of four records
		if _, err := l.Write(after(n), after(n+1), after(4).Offset, slices.Values([]Record{record})); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ from, to, kept int64 }{{1, 3, 2}, {1, 6, 5}, {2, 9, 3}, {4, 8, 0}, {4, 11, 3}} {
		if got := l.Kept(after(c.from), after(c.to)); got != after(c.kept).Offset {
			t.Errorf("%+v: got %d bytes, want %d", c, got, after(c.kept).Offset)
		}
	}
}

func TestWrittenFilesMatchTheGoldenFormat(t *testing.T) {
	dir := t.TempDir()
	s := New(Dir(dir))
	defer s.Close()
	l := s.NewLog(true)
	for i, name := range []string{firstFile, secondFile} {
		if _, err := l.Write(after(int64(i)), after(int64(i+1)), 1, slices.Values([]Record{record})); err != nil {
			t.Fatal(err)
		}
		if got, _ := os.ReadFile(filepath.Join(dir, name)); hex.EncodeToString(got) != goldenRecord {
			t.Errorf("%s = %x, want %s", name, got, goldenRecord)
		}
	}
	backlog := &Backlog{Owner: []byte(`{"Serial":3}`), Parts: []Part{{Main: Range{Log: 1, Open: true, Skip: 1, At: 7}}}}
	for _, step := range []struct {
		change Change
		want   string
	}{
		{Change{Backlogs: map[uint64]*Backlog{1: backlog}, Ends: map[uint64]End{1: {To: after(1)}}}, ""},
		{Change{Ends: map[uint64]End{1: {To: after(2)}}}, goldenFormat3},
		{Change{Clean: true}, goldenFormat2},
	} {
		if err := s.Commit(step.change); err != nil {
			t.Fatal(err)
		}
		if got, _ := os.ReadFile(filepath.Join(dir, manifestName)); step.want != "" && string(got) != step.want {
			t.Errorf("manifest = %s, want %s", got, step.want)
		}
	}
	if _, err := New(Dir(dir)).Load(); err == nil || !strings.Contains(err.Error(), "in use") {
		t.Errorf("Load by a second user = %v, want an error", err)
	}
}

func TestLoadReadsEveryFormat(t *testing.T) {
	data, _ := hex.DecodeString(goldenRecord)
	for manifest, file := range map[string]string{goldenFormat1: firstFile, goldenFormat2: secondFile, goldenFormat3: secondFile} {
		dir := t.TempDir()
		for name, content := range map[string][]byte{manifestName: []byte(manifest), file: data, "0000000000000009.events": data} {
			if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		s := New(Dir(dir))
		defer s.Close()
		found, err := s.Load()
		if err != nil || found.Clean != (manifest != goldenFormat3) || len(found.Backlogs) != 1 {
			t.Fatalf("Load of %.12s = %+v, %v; want one backlog", manifest, found, err)
		}
		r := found.Backlogs[1].Parts[0].Main
		got, err := found.Logs[r.Log].Locate(r.From.Events+r.Skip, r.From, r.To).Read(new(Buffer), 1000)
		if !reflect.DeepEqual(got, []Record{record}) {
			t.Errorf("records of %.12s = %v, %v; want %v", manifest, got, err, record)
		}
		if id := s.NewLog(true).ID(); id != 10 {
			t.Errorf("a new log has id %d, want 10", id)
		}
	}
}

// An older state would deliver events again. The header may lag by one change after a power loss.
func TestDamagedJournalNeverReadsAsAnOlderState(t *testing.T) {
	want, _ := parseManifest([]byte(goldenFormat3))
	check := func(text []byte) {
		t.Helper()
		if got, err := parseManifest(text); err == nil && !reflect.DeepEqual(got, want) {
			t.Errorf("%q reads as %+v", text, got)
		}
	}
	lastLine := strings.LastIndexByte(goldenFormat3[:len(goldenFormat3)-1], '\n') + 1
	lagging := string(head(int64(lastLine))) + goldenFormat3[headSize:]
	for i := range goldenFormat3 {
		check([]byte(goldenFormat3[:i]))
		for bit := range 8 {
			for _, text := range [][]byte{[]byte(goldenFormat3), []byte(lagging)} {
				text[i] ^= 1 << bit
				check(text)
			}
		}
		if i < lastLine {
			continue
		}
		for _, torn := range []string{lagging[:i], lagging[:i] + "\x00" + lagging[i+1:]} {
			if _, err := parseManifest([]byte(torn)); err != nil {
				t.Errorf("the torn append %q is an error: %v", torn, err)
			}
		}
	}
}

func FuzzRecords(f *testing.F) {
	record, _ := hex.DecodeString(goldenRecord)
	f.Add(slices.Repeat(record, 2))
	f.Fuzz(func(t *testing.T, b []byte) {
		var again []byte
		for _, r := range parse(nil, b) {
			var h [headerSize]byte
			r.putHeader(&h)
			again = append(append(again, h[:]...), r.Data...)
		}
		if !bytes.HasPrefix(b, again) {
			t.Errorf("%x reads as %x", b, again)
		}
	})
}

type noFiles struct{ FS }

func (noFiles) Path(name string) string        { return name }
func (noFiles) Open(string, int) (File, error) { return nil, os.ErrNotExist }

func FuzzManifest(f *testing.F) {
	for version, manifest := range []string{goldenFormat1, goldenFormat2} {
		_, body, _ := strings.Cut(manifest, "\n")
		f.Add(version+1, []byte(body), secondFile)
	}
	f.Add(3, []byte(strings.Split(goldenFormat3, "\n")[1][checksumSize:]), firstFile)
	f.Add(3, []byte(`{"Backlogs":{"1":{"Durable":true,"Parts":[{"Main":{"Log":1,"Open":true}}]}}}`), firstFile)
	f.Add(0, []byte(goldenFormat3), firstFile)
	f.Fuzz(func(t *testing.T, version int, text []byte, name string) {
		if version == 3 {
			text = append(head(0), frame(text)...)
		} else if version != 0 {
			text = seal(version, text)
		}
		s := New(noFiles{})
		s.journal.state, _ = parseManifest(text)
		logs := s.loadLogs(map[string]int64{name: 30})
		if err := s.recoverEnds(logs); err != nil {
			t.Fatal(err)
		}
		for r := range s.journal.state.ranges() {
			first := r.From.Events + r.Skip
			if e := logs[r.Log].Locate(first, r.From, r.To); r.Open || e.From.Events > first || e.To.Events <= first {
				t.Errorf("the first event of %+v is located in %+v", r, e)
			}
		}
	})
}

func TestManifestWithAnImpossibleRangeIsCorrupt(t *testing.T) {
	const valid = `"Log":1,"To":{"Offset":90,"Events":3}`
	for part, ok := range map[string]bool{
		`"Main":{` + valid + `}`:                                                  true,
		`"Main":{` + valid + `},"Skip":-1`:                                        false,
		`"Main":{` + valid + `,"Skip":-1}`:                                        false,
		`"Main":{` + valid + `},"Own":{` + valid + `,"Skip":-1}`:                  false,
		`"Main":{` + valid + `,"From":{"Offset":90}}`:                             false,
		`"Main":{"Log":1,"To":{"Offset":9223372036854775807,"Events":3}}`:         false,
		`"Main":{` + valid + `,"Gaps":[{"From":{"Events":1},"To":{"Events":1}}]}`: false,
	} {
		_, err := parseManifest(append(head(0), frame([]byte(`{"Backlogs":{"1":{"Parts":[{`+part+`}]}}}`))...))
		if (err == nil) != ok {
			t.Errorf("%s: %v", part, err)
		}
	}
}
