package iceimport

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/poll"
	"floe/transport/ice/icestorm"
)

func TestSealedDatabaseCannotBeExportedUntilTheSealEnds(t *testing.T) {
	needs.Tool(t, "icestormdb")
	for _, hasLockFile := range []bool{true, false} {
		s, file := &Source{Dir: t.TempDir(), Instance: "I"}, filepath.Join(t.TempDir(), "export")
		contents := icestorm.Contents{Instance: "I", Topics: []string{"a"}}
		must(t, os.WriteFile(file, contents.Export(), 0o600))
		must(t, exec.Command("icestormdb", "--import", file, "--dbpath", s.Dir).Run())
		if !hasLockFile {
			must(t, os.Remove(filepath.Join(s.Dir, lmdbLockFile)))
		}
		before, _ := s.hashFile()

		ctx, end := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- s.Seal(ctx) }()
		poll.Until(t, "the lock file exists", func() bool { // or the export would create it
			_, err := os.Stat(filepath.Join(s.Dir, lmdbLockFile))
			return err == nil
		})
		poll.Until(t, "the export fails", func() bool {
			_, err := s.Read(t.Context())
			return err != nil && strings.Contains(err.Error(), "MDB_VERSION_MISMATCH")
		})
		end()
		must(t, <-ended)

		read, err := s.Read(t.Context())
		must(t, err)
		if after, _ := s.hashFile(); after != before || !slices.Equal(read.Topics, contents.Topics) {
			t.Errorf("the database has changed: %+v", read)
		}
	}
}

func TestSealLeavesADirectoryWithoutADatabaseAlone(t *testing.T) {
	s := &Source{Dir: t.TempDir()}
	must(t, s.Seal(t.Context()))
	if entries, _ := os.ReadDir(s.Dir); len(entries) > 0 {
		t.Errorf("created %v", entries)
	}
}
