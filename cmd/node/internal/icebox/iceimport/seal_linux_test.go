package iceimport

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"floe/scripts/floetest/virtual"
)

func TestSealWaitsForAProgramThatHasTheDatabaseOpen(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := &Source{Dir: t.TempDir()}
		path := filepath.Join(s.Dir, lmdbLockFile)
		must(t, os.WriteFile(s.file(), nil, 0o600))
		must(t, os.WriteFile(path, []byte("in use"), 0o600))
		user, err := os.Open(path)
		must(t, err)
		// Unlike an ordinary lock, this one also conflicts with those of its own process.
		must(t, unix.FcntlFlock(user.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Len: 1}))

		ctx, end := context.WithCancel(t.Context())
		defer end()
		go func() { _ = s.Seal(ctx) }()
		for _, inUse := range []bool{true, false} {
			time.Sleep(time.Second)
			if text, _ := os.ReadFile(path); (string(text) == "in use") != inUse {
				t.Errorf("in use = %t: the lock file has %q", inUse, text)
			}
			user.Close()
		}
	})
}
