package logstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"io/fs"
	"os"
	"syscall"
)

// bbolt's meta page, internal/common/meta.go: a page header of 16 bytes, then
// magic, version, page size and flags (4 bytes each), root (16), free list,
// high water mark, transaction id and checksum (8 each), in host order.
const (
	metaOffset   = 16
	metaSize     = 64
	metaPageSize = 8
	metaRoot     = 16
	metaFreeList = 32
	metaEnd      = 40
	metaTxID     = 48
	metaSum      = 56
	metaMagic    = 0xED0CDAED
)

// meta holds the fields of a meta page: the first pages of the tree and of the free list (or noFreeList), and the total
// number of pages.
type meta struct {
	pageSize            uint32
	root, freeList, end uint64
	transaction         uint64
}

// inspect checks the database at path before it is opened for writing. It returns a *CorruptError for a bad meta page,
// file length, tree or free list. bbolt itself would silently roll back one transaction after a corrupt meta page,
// which loses an acknowledged entry or a vote, and would overwrite live pages after a corrupt free list. A missing or
// empty file is valid. Store.Verify checks the entries' checksums.
func inspect(path string) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return err
	}
	m, err := newestMeta(f)
	if err == nil && m.end > uint64(info.Size())/uint64(m.pageSize) {
		err = fmt.Errorf("file is truncated: %d bytes for %d pages", info.Size(), m.end)
	}
	if err == nil {
		err = checkTree(f, m)
	}
	var errno syscall.Errno
	if err == nil || errors.As(err, &errno) { // a read error is not corruption
		return err
	}
	return &CorruptError{File: path, Err: err}
}

// newestMeta returns the newer meta page. Both must be valid and from consecutive transactions. That holds even after a
// crash, because a meta page fits in one sector and is synced.
func newestMeta(f io.ReaderAt) (meta, error) {
	first, err := readMeta(f, 0)
	if err != nil {
		return meta{}, fmt.Errorf("meta page 0: %w", err)
	}
	second, err := readMeta(f, int64(first.pageSize))
	if err != nil {
		return meta{}, fmt.Errorf("meta page 1: %w", err)
	}
	switch {
	case first.transaction == second.transaction+1:
		return first, nil
	case second.transaction == first.transaction+1:
		return second, nil
	}
	return meta{}, fmt.Errorf("meta pages of transactions %d and %d do not belong together",
		first.transaction, second.transaction)
}

func readMeta(f io.ReaderAt, page int64) (meta, error) {
	var b [metaSize]byte
	if _, err := f.ReadAt(b[:], page+metaOffset); err != nil {
		return meta{}, fmt.Errorf("truncated: %w", err)
	}
	order := binary.NativeEndian
	sum := fnv.New64a()
	sum.Write(b[:metaSum])
	if order.Uint32(b[:]) != metaMagic || order.Uint64(b[metaSum:]) != sum.Sum64() {
		return meta{}, errChecksum
	}
	return meta{order.Uint32(b[metaPageSize:]), order.Uint64(b[metaRoot:]), order.Uint64(b[metaFreeList:]),
		order.Uint64(b[metaEnd:]), order.Uint64(b[metaTxID:])}, nil
}
