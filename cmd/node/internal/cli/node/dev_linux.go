package node

import "syscall"

// devProcessAttr keeps the terminal's signals from a node of floe dev, and ends the node if floe dev is killed.
func devProcessAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
