//go:build !linux

package tcpinfo

import (
	"errors"
	"net"
	"time"
)

func (kernel) Unacked() (int, error) { return 0, errors.ErrUnsupported }

func (kernel) Info() (Info, error) { return Info{}, errors.ErrUnsupported }

// SetUserTimeout is not supported on this system.
func SetUserTimeout(net.Conn, time.Duration) error { return errors.ErrUnsupported }

// SetMaxRTO is not supported on this system.
func SetMaxRTO(net.Conn, time.Duration) error { return errors.ErrUnsupported }
