//go:build !linux

package client

import "net"

func limitUnsent(net.Conn) {}

func (orphan) lingers() bool { return false }
