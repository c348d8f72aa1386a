package raftnet

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// repeatInterval is how long repeats of a Raft log message are suppressed.
const repeatInterval = 30 * time.Second

// raftLog is the logger that Raft gets. Raft logs an error several times a second while a follower is down. floe copes
// with that, so errors become warnings, and repeats are counted instead of logged. The same limit applies to the
// endless campaigns of a node without quorum. Messages about connections that this node closed, or about replayed
// entries, are part of a normal stop or start and are logged at debug level.
type raftLog struct {
	hclog.Logger
	mu   sync.Mutex
	seen map[string]*line
}

type line struct {
	at         time.Time
	suppressed int
}

// NewLog returns the logger to give to Raft.
func NewLog(log hclog.Logger) hclog.Logger {
	return &raftLog{Logger: log, seen: map[string]*line{}}
}

// Warn logs a message unless it was logged recently.
func (l *raftLog) Warn(message string, args ...any) {
	if routine(message, args) || closedHere(args) {
		l.Logger.Debug(message, args...)
		return
	}
	l.limit(l.Logger.Warn, fmt.Sprint(message, argument(args, "peer", "server-id", "id")), message, args)
}

// Info logs a message, but limits those about repeated campaigns.
func (l *raftLog) Info(message string, args ...any) {
	switch message {
	case "entering candidate state", "pre-vote campaign failed, waiting for election timeout":
		l.limit(l.Logger.Info, message, message, args)
		return
	case "entering follower state", "entering leader state": // so that the next election is logged again
		l.mu.Lock()
		delete(l.seen, "entering candidate state")
		l.mu.Unlock()
	}
	l.Logger.Info(message, args...)
}

// Error logs a warning.
func (l *raftLog) Error(message string, args ...any) { l.Warn(message, args...) }

// limit logs a line, or counts it if one with the same key was logged lately.
func (l *raftLog) limit(log func(string, ...any), key, message string, args []any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.seen) > 256 {
		clear(l.seen)
	}
	now := time.Now()
	before := l.seen[key]
	if before != nil && now.Sub(before.at) < repeatInterval {
		before.suppressed++
		return
	}
	if before != nil && before.suppressed > 0 {
		args = append(slices.Clip(args), "repeated", before.suppressed)
	}
	l.seen[key] = &line{at: now}
	log(message, args...)
}

// closedHere reports whether a message is about a connection or listener that this process closed. Raft sometimes wraps
// errors as text.
func closedHere(args []any) bool {
	return slices.ContainsFunc(args, func(arg any) bool {
		err, ok := arg.(error)
		return ok && (errors.Is(err, net.ErrClosed) || strings.Contains(err.Error(), net.ErrClosed.Error()))
	})
}

// routine reports whether a warning describes a normal start or join.
func routine(message string, args []any) bool {
	switch message {
	case "skipping application of old log", "no known peers, aborting election":
		return true
	case "heartbeat timeout reached, starting election": // no leader was lost
		return argument(args, "last-leader-id") == raft.ServerID("")
	case "failed to get previous log": // the log is still empty
		return argument(args, "last-index") == uint64(0)
	case "appendEntries rejected, sending older logs": // a new follower's empty log, as the leader reports it
		peer, _ := argument(args, "peer").(raft.Server)
		return peer.Suffrage == raft.Nonvoter && argument(args, "next") == uint64(1)
	}
	return false
}

// argument returns the first value that a line has under one of the keys.
func argument(args []any, keys ...any) any {
	for i := 0; i+1 < len(args); i += 2 {
		if slices.Contains(keys, args[i]) {
			return args[i+1]
		}
	}
	return nil
}
