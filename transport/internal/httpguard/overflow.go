package httpguard

import (
	"io"
	"os"
	"sync"
)

// overflowing is held by the one body that may use a file, which limits the
// disk space that requests can take.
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
	if o.failed || o.file == nil && !o.open() {
		return false
	}
	_, err := o.file.Write(piece)
	if o.failed = err != nil; !o.failed {
		o.size += int64(len(piece))
	}
	return !o.failed
}

func (o *overflow) open() bool {
	if !overflowing.TryLock() {
		return false
	}
	f, err := os.CreateTemp("", "floe-body-")
	if o.failed = err != nil; o.failed {
		overflowing.Unlock()
		return false
	}
	o.file = f
	_ = os.Remove(f.Name()) // it lives on until it is closed
	return true
}

func (o *overflow) copyTo(w io.Writer) error {
	if o.file == nil {
		return nil
	}
	// Hide ReadFrom, with which a bytes.Buffer grows beyond what it needs.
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
