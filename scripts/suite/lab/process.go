package lab

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// process identifies a process by its PID and start time, so that a reused PID is not mistaken for it.
type process struct {
	PID int `json:"pid"`
	// Started is the start time in clock ticks since boot.
	Started uint64 `json:"started"`
}

func self() process { return find(os.Getpid()) }

// find returns the process that currently has the PID, or the zero process.
func find(pid int) process {
	s, err := readStat(pid)
	if err != nil {
		return process{}
	}
	return process{pid, s.started}
}

// stat holds fields 2, 3, 20 and 22 of proc_pid_stat(5).
type stat struct {
	name    string
	state   byte
	threads int
	started uint64
}

func readStat(pid int) (stat, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return stat{}, err
	}
	name, rest, _ := strings.Cut(string(b), ") ") // the name may hold blanks
	_, name, _ = strings.Cut(name, "(")
	fields := strings.Fields(rest)
	if len(fields) < 20 {
		return stat{}, fmt.Errorf("/proc/%d/stat is short", pid)
	}
	threads, err := strconv.Atoi(fields[17])
	started, err2 := strconv.ParseUint(fields[19], 10, 64)
	return stat{name, fields[0][0], threads, started}, errors.Join(err, err2)
}

// alive reports whether the process exists. A zombie counts as alive while one of its threads is still exiting, because
// its files are still open.
func (p process) alive() bool {
	if p.PID == 0 {
		return false
	}
	s, err := readStat(p.PID)
	gone := s.state == 'X' || s.state == 'Z' && s.threads <= 1
	return err == nil && s.started == p.Started && !gone
}

// paused reports whether the process is stopped by a signal.
func (p process) paused() bool {
	s, err := readStat(p.PID)
	return p.PID != 0 && err == nil && s.started == p.Started && s.state == 'T'
}

// signal sends a signal, unless the process has exited.
func (p process) signal(s syscall.Signal) error {
	if !p.alive() {
		return nil
	}
	if err := syscall.Kill(p.PID, s); err != nil && !errors.Is(err, syscall.ESRCH) {
		return fmt.Errorf("signal %v to %d: %w", s, p.PID, err)
	}
	return nil
}

// await waits until the process has exited.
func (p process) await(limit time.Duration) error {
	deadline := time.Now().Add(limit)
	for p.alive() {
		if time.Now().After(deadline) {
			s, err := readStat(p.PID)
			return errors.Join(fmt.Errorf("%s, process %d, has not exited %s after the signal, in state %q with %d threads", s.name, p.PID, limit, s.state, s.threads), err)
		}
		time.Sleep(5 * time.Millisecond) // only the parent is notified, so poll
	}
	return nil
}
