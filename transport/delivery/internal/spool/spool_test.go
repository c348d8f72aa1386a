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
	firstFile  = "0000000000000001.events"
	secondFile = "0000000000000001-000000000000001e-0000000000000001.events"
)

var record = Record{At: 7, Tag: 8, Cost: -9, Data: []byte("hi")}

// appendRecord writes record after the given location, in a segment of its own.
func appendRecord(t *testing.T, s *Spool, after Location) *Span {
	t.Helper()
	span, _ := s.Allocate(after, Pos{Size(len(record.Data)), 1}, 1)
	if err := s.Write(span, slices.Values([]Record{record})); err != nil {
		t.Fatal(err)
	}
	return span
}

func TestWrittenFilesMatchTheGoldenFormat(t *testing.T) {
	dir := t.TempDir()
	s := New(dir, func() {})
	defer s.Close()
	span := appendRecord(t, s, Location{})
	if !span.Join(appendRecord(t, s, span.End())) {
		t.Fatal("the second record does not continue the log")
	}
	span.Skip, span.Bytes, span.At = 1, 66, 7
	if err := s.Save(Manifest{true, []Backlog{{[]byte(`{"Serial":3}`), []Range{span.Range}}}}); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{firstFile, secondFile} {
		if got, _ := os.ReadFile(filepath.Join(dir, name)); hex.EncodeToString(got) != goldenRecord {
			t.Errorf("%s = %x, want %s", name, got, goldenRecord)
		}
	}
	if got, _ := os.ReadFile(filepath.Join(dir, manifestName)); string(got) != goldenFormat2 {
		t.Errorf("manifest = %s, want %s", got, goldenFormat2)
	}
	if _, err := New(dir, func() {}).Load(); err == nil || !strings.Contains(err.Error(), "in use") {
		t.Errorf("Load by a second user = %v, want an error", err)
	}
}

func TestLoadReadsEveryFormat(t *testing.T) {
	data, _ := hex.DecodeString(goldenRecord)
	for manifest, file := range map[string]string{goldenFormat1: firstFile, goldenFormat2: secondFile} {
		dir := t.TempDir()
		for name, content := range map[string][]byte{manifestName: []byte(manifest), file: data, "0000000000000009.events": data} {
			if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		s := New(dir, func() {})
		defer s.Close()
		found, err := s.Load()
		if err != nil || !found.Clean || len(found.Backlogs) != 1 || found.Discarded != int64(len(data)) {
			t.Fatalf("Load of %.12s = %+v, %v; want one backlog and one discarded file", manifest, found, err)
		}
		span := found.Backlogs[0].Spans[0]
		if got, err := span.Extent(span.From.Offset).Read(0); span.Events() != 1 || !reflect.DeepEqual(got, []Record{record}) {
			t.Errorf("records of %.12s = %v, %v; want %v", manifest, got, err, record)
		}
		if next := appendRecord(t, s, span.End()); next.Log != 10 {
			t.Errorf("a new record went to log %d, want 10", next.Log)
		}
	}
}

func FuzzRecords(f *testing.F) {
	record, _ := hex.DecodeString(goldenRecord)
	f.Add(slices.Repeat(record, 2))
	f.Fuzz(func(t *testing.T, b []byte) {
		var again []byte
		for _, r := range parse(b) {
			var h [headerSize]byte
			r.putHeader(&h)
			again = append(append(again, h[:]...), r.Data...)
		}
		if !bytes.HasPrefix(b, again) {
			t.Errorf("%x reads as %x", b, again)
		}
	})
}

func FuzzManifest(f *testing.F) {
	for version, manifest := range []string{goldenFormat1, goldenFormat2} {
		_, body, _ := strings.Cut(manifest, "\n")
		f.Add(version+1, []byte(body), secondFile)
	}
	f.Fuzz(func(t *testing.T, version int, body []byte, name string) {
		s := New("", func() {})
		var segments []*Segment
		if g := s.parseName(name); g != nil {
			segments = append(segments, g)
		}
		m, _ := parseManifest(seal(version, body))
		for _, b := range m.Backlogs {
			for _, r := range b.Ranges {
				span := s.open(r, segments)
				if e := span.Extent(span.From.Offset); span.Events() != r.Events() || span.Events() <= 0 || e.size() <= 0 {
					t.Errorf("range %+v opens as %+v", r, span.Range)
				}
				span.Release()
			}
		}
	})
}
