package replay

import (
	"bytes"
	"errors"
	"os"
	"testing"
)

// database is a fake four-page bbolt file in which a transaction commits after commitAfter reads.
type database struct {
	reads, commitAfter int
}

func (d *database) content() []byte {
	b := make([]byte, 4*os.Getpagesize())
	if d.reads > d.commitAfter {
		b[os.Getpagesize()+80] = 1 // in the second meta page
	}
	return b
}

func (d *database) ReadAt(p []byte, at int64) (int, error) {
	d.reads++
	return bytes.NewReader(d.content()).ReadAt(p, at)
}

func TestReadConsistentReturnsErrBusyOnConcurrentCommit(t *testing.T) {
	for commitAfter, busy := range map[int]bool{0: false, 1: true, 2: true, 3: false} {
		d := &database{commitAfter: commitAfter}
		b, err := readConsistent(d, int64(4*os.Getpagesize()))
		if errors.Is(err, ErrBusy) != busy {
			t.Errorf("commit after %d reads: err = %v, want ErrBusy: %v", commitAfter, err, busy)
		}
		if err == nil && len(b) != 4*os.Getpagesize() {
			t.Errorf("read %d bytes, want four pages", len(b))
		}
	}
}
