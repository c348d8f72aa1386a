// Package iceimport turns the state of an IceStorm into an import request. It makes the two decisions that the state
// alone does not settle: [Latest] chooses among the databases of replicas, and [Plan] finds out which server each link
// leads to. Both return an error rather than guess.
package iceimport

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"

	"floe/transport/ice/icestorm"
)

// Source describes the IceStorm service that a node replaces.
type Source struct {
	// Dir is the database directory, and Instance the service's instance name.
	Dir, Instance string
	Location      Location
	// Replica is set if the service is one of several replicas.
	Replica bool
}

// Read returns the contents of the service's database, or nil if it has none.
func (s *Source) Read(ctx context.Context) (*icestorm.Contents, error) {
	if _, err := s.stat(); os.IsNotExist(err) {
		return nil, nil
	}
	return ReadDatabase(ctx, s.Dir, s.Instance)
}

// stat describes the database file. One that has never been written counts as missing: icestormdb --export leaves such
// a file where it finds none, so a forgotten backup job would otherwise look like a run of IceStorm.
func (s *Source) stat() (fs.FileInfo, error) {
	info, err := os.Stat(s.file())
	if err == nil && isUnwritten(s.file(), info.Size()) {
		return nil, fs.ErrNotExist
	}
	return info, err
}

// isUnwritten reports whether a file is as LMDB creates it: two meta pages that differ only in their page numbers.
// Every transaction changes one of them, and adds pages.
func isUnwritten(path string, size int64) bool {
	const maxPage, pageHeader = 64 << 10, 16
	if size > 2*maxPage {
		return false
	}
	b, err := os.ReadFile(path)
	page := len(b) / 2
	return err == nil && page >= pageHeader+4 && binary.NativeEndian.Uint32(b[pageHeader:]) == lmdbMagic &&
		bytes.Equal(b[pageHeader:page], b[page+pageHeader:])
}

// FreezeRemedy says how to convert a database of Ice 3.6 into the directory NEW.
const FreezeRemedy = "run icestormdb --export FILE --dbhome DIR of Ice 3.6, " +
	"then icestormdb --import FILE --dbpath NEW of Ice 3.7"

// IsFreezeDatabase reports whether dir holds the Berkeley DB files of IceStorm 3.6 or older.
func IsFreezeDatabase(dir string) bool {
	info, err := os.Stat(filepath.Join(dir, "subscribers"))
	return dir != "" && err == nil && info.Mode().IsRegular()
}

// ReadDatabase exports a database with icestormdb and parses the export. IceStorm may have the database open.
func ReadDatabase(ctx context.Context, dir, instance string) (*icestorm.Contents, error) {
	if _, err := os.Stat(filepath.Join(dir, "data.mdb")); err != nil && IsFreezeDatabase(dir) {
		return nil, fmt.Errorf("%s holds a database of Ice 3.6 or older: %s, and import NEW", dir, FreezeRemedy)
	} else if err != nil {
		return nil, fmt.Errorf("%s is not an IceStorm database: %w", dir, err)
	}
	tool, err := exec.LookPath("icestormdb")
	if err != nil {
		return nil, fmt.Errorf("icestormdb is not installed (Debian has it in zeroc-ice-utils); "+
			"run icestormdb --export FILE --dbpath DIR on a host that has it, and import FILE: %w", err)
	}
	temp, err := os.MkdirTemp("", "floe-import-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(temp)
	file := filepath.Join(temp, "export")
	out, err := exec.CommandContext(ctx, tool, "--export", file, "--dbpath", dir).CombinedOutput()
	if err != nil && bytes.Contains(out, []byte("MDB_VERSION_MISMATCH")) {
		return nil, fmt.Errorf("icestormdb --dbpath %s: MDB_VERSION_MISMATCH; if floe runs in place of that IceStorm, use "+
			"floe export --icestorm for the current state, or copy data.mdb to another directory for the one before the migration", dir)
	} else if err != nil {
		return nil, fmt.Errorf("icestormdb --dbpath %s: %w: %s", dir, err, bytes.TrimSpace(out))
	}
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	contents, err := icestorm.ParseExport(b, instance)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	return contents, nil
}
