//go:build !linux

package spool

import "os"

func startWriteback(*os.File) {}

func awaitWriteback(f *os.File) { _ = f.Sync() } // data that did not reach the disk fails its checksum
