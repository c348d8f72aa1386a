package iceimport

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNeighbourThatSupersededAnIdenticalDatabasePreventsTheImport(t *testing.T) {
	at := func(port int32) *Adapter { return &Adapter{Addresses: []Address{{Host: "host", Port: port}}} }
	for name, c := range map[string]struct {
		dir     string
		edit    func(*Record)
		refused bool
	}{
		"inside the database directory":   {dir: "ice/copy/state", refused: true},
		"beside the database directory":   {dir: "ice/state", refused: true},
		"beside the data directory":       {dir: "volume/old", refused: true},
		"inside the original":             {dir: "ice/original/floe", refused: true},
		"named by the original":           {dir: "far/away", refused: true},
		"the node's own":                  {dir: "volume/new"},
		"at the same endpoint":            {dir: "volume/old", edit: func(r *Record) { r.Serves = at(1) }, refused: true},
		"at the same port for publishers": {dir: "volume/old", edit: func(r *Record) { r.Serves = at(3) }, refused: true},
		"at another endpoint":             {dir: "volume/old", edit: func(r *Record) { r.Serves = at(2) }},
		"at another host": {dir: "volume/old", refused: true,
			edit: func(r *Record) { r.Serves = &Adapter{Addresses: []Address{{Host: "former", Port: 1}}} }},
		"unused":               {dir: "volume/old", edit: func(r *Record) { r.Used = false }},
		"of another database":  {dir: "volume/old", edit: func(r *Record) { r.File = "other" }},
		"of an empty database": {dir: "volume/old", edit: func(r *Record) { r.Contents = identify(nil) }},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			original, copied := Source{Dir: root + "/ice/original"}, Source{Dir: root + "/ice/copy"}
			for _, s := range []Source{original, copied} {
				must(t, os.MkdirAll(s.Dir, 0o700))
				must(t, os.WriteFile(s.file(), []byte("topics"), 0o600))
			}
			must(t, writeJSON(original.successorPath(), Successor{Dir: root + "/far/away"}))
			hash, err := original.hashFile()
			must(t, err)
			record := Record{File: hash, Contents: "digest/", Used: true}
			if c.edit != nil {
				c.edit(&record)
			}
			dir := filepath.Join(root, c.dir)
			must(t, os.MkdirAll(dir, 0o700))
			must(t, record.write(dir))

			copied.Location.Manager = *at(1)
			copied.Location.Publish = *at(3)
			err = copied.CheckNeighbours(root + "/volume/new")
			if !c.refused {
				must(t, err)
			} else if err == nil || !strings.Contains(err.Error(), "the state in "+dir) {
				t.Errorf("got %v, want a refusal that names %s", err, dir)
			}
		})
	}
}
