//go:build !linux

package client

import "net"

func limitUnsent(net.Conn, int) {}

func (orphan) lingers() bool { return false }
