package latest

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
)

// memoryDisk implements [disk].
type memoryDisk struct {
	files  map[uint64][]byte // nil without a directory
	isFull bool
	// tear, if set, makes the power fail during the next write. Nothing changes afterwards.
	tear *rand.Rand
}

var errDiskFull = errors.New("no space left on device")

func (d *memoryDisk) append(file uint64, isNew bool, write func(io.Writer) error) error {
	if _, exists := d.files[file]; exists == isNew {
		return errors.New("the file exists, or is missing")
	}
	var added bytes.Buffer
	if err := write(&added); err != nil {
		return err
	}

	b := added.Bytes()
	var err error
	switch {
	case d.isFull:
		b, err = b[:len(b)/2], errDiskFull
	case d.tear != nil && d.tear.IntN(2) == 0:
		b = b[:d.tear.IntN(len(b))]
	case d.tear != nil:
		from := d.tear.IntN(len(b))
		clear(b[from:min(len(b), from+64)])
	}

	if d.files == nil {
		d.files = map[uint64][]byte{}
	}
	d.files[file] = append(d.files[file], b...)
	return err
}

func (d *memoryDisk) removeBefore(file uint64) error {
	if d.tear == nil {
		maps.DeleteFunc(d.files, func(number uint64, _ []byte) bool { return number < file })
	}
	return nil
}

func (d *memoryDisk) clear() error {
	d.files = nil
	return nil
}

func (d *memoryDisk) read() (found, error) {
	f := found{saved: newSaved(), exists: d.files != nil}
	for _, number := range slices.Sorted(maps.Keys(d.files)) {
		f.lastFile = number
		if err := f.addFile(d.files[number]); err != nil {
			return f, err
		}
	}
	return f, nil
}

func (d *memoryDisk) size() (bytes int) {
	for _, content := range d.files {
		bytes += len(content)
	}
	return bytes
}
