//go:build !linux

package spool

import "errors"

func (*dir) SyncAll() error { return errors.ErrUnsupported }

func (file) StartWriteback() {}

func (f file) AwaitWriteback(_, _ int64, _ bool) error { return f.Sync() }
