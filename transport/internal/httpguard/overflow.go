package httpguard

import (
	"io"
	"os"
	"sync"
)

// overflowing is held while a body uses a temporary file. Allowing only one such file limits the disk space that
// requests can use.
var overflowing sync.Mutex

// overflow is a temporary file for the beginning of a large body of unknown
// length, which may still turn out to be over its limit.
type overflow struct {
	file   *os.File
	size   int64
	failed bool
}

// store appends a piece. If it reports false, the piece has to stay in memory.
func (o *overflow) store(piece []byte) bool {
	if o.file == nil && !o.failed {
		o.open()
	}
	if o.file == nil || o.failed {
		return false
	}
	if _, err := o.file.Write(piece); err != nil {
		o.failed = true
		return false
	}
	o.size += int64(len(piece))
	return true
}

func (o *overflow) open() {
	if !overflowing.TryLock() {
		return
	}
	f, err := os.CreateTemp("", "floe-body-")
	if err != nil {
		o.failed = true
		overflowing.Unlock()
		return
	}
	o.file = f
	_ = os.Remove(f.Name()) // the open file stays usable until it is closed
}

func (o *overflow) copyTo(w io.Writer) error {
	if o.file == nil {
		return nil
	}
	// Hide ReadFrom, which would grow a bytes.Buffer beyond the size needed.
	_, err := io.Copy(struct{ io.Writer }{w}, io.NewSectionReader(o.file, 0, o.size))
	return err
}

func (o *overflow) close() {
	if o.file != nil {
		_ = o.file.Close() // its content is no longer needed
		o.file = nil
		overflowing.Unlock()
	}
}
