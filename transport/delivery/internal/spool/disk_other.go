//go:build !linux

package spool

import (
	"errors"
	"os"
)

func syncFileSystem(string) error { return errors.ErrUnsupported }

func startWriteback(*os.File) {}

func awaitWriteback(f *os.File, _, _ int64, _ bool) { _ = f.Sync() } // it only paces the writer
