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

// A spool of format 1, which every later release must read.
const (
	goldenRecord   = "dd5c837d0200000007000000000000000800000000000000f7ffffff6869"
	goldenManifest = "floe spool 1 d4fff1f6\n" + `[{"Owner":{"Serial":3},"Runs":[{"From":0,"To":30,"Events":1,"Bytes":66,"At":7}],"Files":[1]}]`
)

func TestFormat(t *testing.T) {
	dir := t.TempDir()
	s := New(dir, func() {})
	want := []Record{{At: 7, Tag: 8, Cost: -9, Data: []byte("hi")}}
	f, err := s.Write(slices.Values(want))
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Save([]Backlog{{Owner: []byte(`{"Serial":3}`), Runs: []*Run{{Extent: Extent{f, 0, 30}, Events: 1, Bytes: 66, At: 7}}}}); err != nil {
		t.Fatal(err)
	}
	record, _ := os.ReadFile(filepath.Join(dir, "0000000000000001.events"))
	manifest, _ := os.ReadFile(filepath.Join(dir, "manifest"))
	if hex.EncodeToString(record) != goldenRecord || string(manifest) != goldenManifest {
		t.Errorf("the format changed:\n%x\n%s", record, manifest)
	}

	next := New(dir, func() {})
	defer next.Close()
	if _, err := next.Load(); err == nil || !strings.Contains(err.Error(), "in use") {
		t.Errorf("a second user of the directory: %v", err)
	}
	s.Close()
	found, err := next.Load()
	if err != nil || len(found.Backlogs) != 1 {
		t.Fatal(found, err)
	}
	if got, err := found.Backlogs[0].Runs[0].Read(0); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v", got, err)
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
	_, body, _ := strings.Cut(goldenManifest, "\n")
	f.Add([]byte(body))
	f.Fuzz(func(t *testing.T, body []byte) {
		backlogs, _ := New("", nil).parseManifest(seal(body), map[uint64]*File{})
		for _, b := range backlogs {
			for _, r := range b.Runs {
				if !r.File.Live() || r.Events <= 0 || r.From >= r.To {
					t.Errorf("accepted %+v", r)
				}
			}
		}
	})
}
