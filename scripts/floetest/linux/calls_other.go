//go:build !linux

package linux

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

var errUnsupported = fmt.Errorf("%w: it needs Linux", errors.ErrUnsupported)

func SignalWithParent(attributes *syscall.SysProcAttr, signal syscall.Signal) *syscall.SysProcAttr {
	return attributes
}

func MountTmpfs(dir, options string) error { return errUnsupported }

func Bind(source, target string) error { return errUnsupported }

func MakeReadOnly(target string) error { return errUnsupported }

func Detach(dir string) error { return errUnsupported }

func Allocate(f *os.File, offset, size int64) error { return errUnsupported }

func LimitOpenFiles(pid, files int) error { return errUnsupported }

func NewNetwork() error { return errUnsupported }

func EnterNetwork(namespace *os.File) error { return errUnsupported }

func MarkPackets(socket uintptr, mark int) error { return errUnsupported }

func OpenTAP(name string) (*os.File, error) { return nil, errUnsupported }

func OpenTUN(name string) (*os.File, error) { return nil, errUnsupported }
