//go:build !linux

package node

import "syscall"

// devProcessAttr keeps the terminal's signals from a node of floe dev.
func devProcessAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
