// Package crashfs is a spool directory in memory, for tests. It can fail or delay any operation, and show what a power
// loss would leave at any moment.
package crashfs

import (
	"bytes"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"sync"

	"floe/transport/delivery/internal/spool"
)

// Op is a kind of operation.
type Op int

// The operations. The name of the directory is ".".
const (
	Open Op = iota
	Read
	Write
	Sync
	Writeback
	Rename
	Remove
	// Changed follows each operation that changes what a crash could leave. Its hook cannot fail.
	Changed
)

// FS implements [spool.FS].
type FS struct {
	mu            sync.Mutex
	files, synced map[string]*inode
	hooks         map[Op]func(name string) error
	written, size int64
}

type inode struct {
	data, synced []byte
	dirty        [][2]int // ranges of data
}

// New returns an empty directory on a large disk.
func New() *FS {
	return &FS{files: map[string]*inode{}, synced: map[string]*inode{}, hooks: map[Op]func(string) error{}, size: 1 << 40}
}

// On sets a hook that runs before each operation of a kind, which fails if the hook does. As on Linux, a failed sync or
// writeback forgets that the file was dirty.
func (f *FS) On(op Op, hook func(name string) error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.hooks[op] = hook
}

// Resize sets the size of the disk.
func (f *FS) Resize(bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.size = bytes
}

// Written returns the total number of bytes written.
func (f *FS) Written() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.written
}

// Crash returns a copy with only what was synced. If random is set, any change of a name and the start of any write may
// survive too. f itself stays usable.
func (f *FS) Crash(random *rand.Rand) *FS {
	f.mu.Lock()
	defer f.mu.Unlock()
	lucky := func() bool { return random != nil && random.IntN(2) == 0 }
	names, after := maps.Clone(f.synced), New()
	maps.Copy(names, f.files)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		n := f.synced[name]
		if lucky() {
			n = f.files[name]
		}
		if n == nil {
			continue
		}
		data := bytes.Clone(n.synced)
		for _, r := range n.dirty {
			if lucky() {
				data = writeAt(data, n.data[r[0]:r[1]], r[0])
			} else if lucky() {
				data = writeAt(data, n.data[r[0]:r[0]+random.IntN(r[1]-r[0]+1)], r[0])
			}
		}
		after.files[name] = &inode{data: data, synced: bytes.Clone(data)}
	}
	after.synced = maps.Clone(after.files)
	return after
}

func writeAt(data, b []byte, offset int) []byte {
	data = append(data, make([]byte, max(0, offset+len(b)-len(data)))...)
	copy(data[offset:], b)
	return data
}

func (f *FS) hook(op Op, name string) error {
	f.mu.Lock()
	hook := f.hooks[op]
	f.mu.Unlock()
	if hook == nil {
		return nil
	}
	return hook(name)
}

func (f *FS) do(op Op, name string, action func() error) error {
	if err := f.hook(op, name); err != nil {
		return err
	}
	f.mu.Lock()
	err := action()
	f.mu.Unlock()
	if op != Read {
		_ = f.hook(Changed, name)
	}
	return err
}

// Path implements [spool.FS].
func (*FS) Path(name string) string { return name }

// Lock implements [spool.FS].
func (*FS) Lock() error { return nil }

// Unlock implements [spool.FS].
func (*FS) Unlock() {}

// List implements [spool.FS].
func (f *FS) List() (map[string]int64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	sizes := map[string]int64{}
	for name, n := range f.files {
		sizes[name] = int64(len(n.data))
	}
	return sizes, nil
}

// Usage implements [spool.FS].
func (f *FS) Usage() (spool.Usage, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	u := spool.Usage{Bytes: f.size, FreeBytes: f.size}
	for _, n := range f.files {
		u.FreeBytes -= spool.Footprint(int64(len(n.data)))
	}
	return u, nil
}

// Open implements [spool.FS].
func (f *FS) Open(name string, flag int) (opened spool.File, err error) {
	err = f.do(Open, name, func() error {
		if f.files[name] == nil && flag&os.O_CREATE == 0 {
			return fs.ErrNotExist
		}
		if f.files[name] == nil || flag&os.O_TRUNC != 0 {
			f.files[name] = new(inode)
		}
		opened = file{f, name, f.files[name]}
		return nil
	})
	return opened, err
}

// Rename implements [spool.FS].
func (f *FS) Rename(from, to string) error {
	return f.do(Rename, from, func() error {
		f.files[to] = f.files[from]
		delete(f.files, from)
		return nil
	})
}

// Remove implements [spool.FS].
func (f *FS) Remove(name string) error {
	return f.do(Remove, name, func() error {
		if f.files[name] == nil {
			return fs.ErrNotExist
		}
		delete(f.files, name)
		return nil
	})
}

// SyncDir implements [spool.FS].
func (f *FS) SyncDir() error {
	return f.do(Sync, ".", func() error { f.synced = maps.Clone(f.files); return nil })
}

// SyncAll implements [spool.FS].
func (f *FS) SyncAll() error {
	return f.do(Sync, ".", func() error {
		for _, n := range f.files {
			n.sync()
		}
		f.synced = maps.Clone(f.files)
		return nil
	})
}

func (n *inode) sync() {
	for _, r := range n.dirty {
		n.synced = writeAt(n.synced, n.data[r[0]:r[1]], r[0])
	}
	n.dirty = nil
}

type file struct {
	fs   *FS
	name string
	*inode
}

func (f file) ReadAt(b []byte, offset int64) (n int, err error) {
	err = f.fs.do(Read, f.name, func() (err error) { n, err = bytes.NewReader(f.data).ReadAt(b, offset); return err })
	return n, err
}

func (f file) WriteAt(b []byte, offset int64) (n int, err error) {
	err = f.fs.do(Write, f.name, func() error {
		n, f.fs.written = len(b), f.fs.written+int64(len(b))
		f.data, f.dirty = writeAt(f.data, b, int(offset)), append(f.dirty, [2]int{int(offset), int(offset) + n})
		return nil
	})
	return n, err
}

func (f file) Sync() error {
	return f.forgetOn(f.fs.do(Sync, f.name, func() error { f.sync(); return nil }))
}

func (f file) AwaitWriteback(int64, int64, bool) error {
	return f.forgetOn(f.fs.hook(Writeback, f.name))
}

func (f file) forgetOn(err error) error {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if err != nil {
		f.dirty = nil
	}
	return err
}

func (file) StartWriteback() {}

func (file) Close() error { return nil }
