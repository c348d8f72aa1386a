package raftnet

import (
	"bytes"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/virtual"
)

func TestLoggerSuppressesRepeats(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		l := NewLog(hclog.New(&hclog.LoggerOptions{Output: &out}))
		for range 100 {
			l.Error("failed to heartbeat to", "peer", "n1")
			l.Error("failed to heartbeat to", "peer", "n2")
		}
		time.Sleep(repeatInterval)
		l.Error("failed to heartbeat to", "peer", "n1")
		if got := strings.Count(out.String(), "[WARN]"); got != 3 || !strings.Contains(out.String(), "repeated=99") {
			t.Errorf("got %d lines:\n%s", got, out.String())
		}
	})
}

func TestLoggerIgnoresClosedConnections(t *testing.T) {
	var out bytes.Buffer
	l := NewLog(hclog.New(&hclog.LoggerOptions{Output: &out}))
	l.Error("failed to accept connection", "error", &net.OpError{Op: "accept", Err: net.ErrClosed})
	l.Warn("failed to decode incoming command", "error", errors.New("read tcp: use of closed network connection"))
	l.Warn("skipping application of old log", "index", 0)
	if out.Len() > 0 {
		t.Errorf("got %s", out.String())
	}
	l.Error("failed to decode incoming command", "error", io.ErrUnexpectedEOF)
	if !strings.Contains(out.String(), "unexpected EOF") {
		t.Errorf("another error: got %q", out.String())
	}
}

// Repeated campaigns are logged only occasionally, but the first one after a leader was known is logged at once.
func TestLoggerLimitsRepeatedCampaigns(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		l := NewLog(hclog.New(&hclog.LoggerOptions{Output: &out}))
		lines := func(want int) {
			t.Helper()
			if got := strings.Count(out.String(), "entering candidate state"); got != want {
				t.Errorf("%d lines, want %d:\n%s", got, want, out.String())
			}
		}
		for range 100 {
			l.Info("entering candidate state", "term", 5)
		}
		lines(1)
		time.Sleep(repeatInterval)
		l.Info("entering candidate state", "term", 5)
		lines(2)
		if !strings.Contains(out.String(), "repeated=99") {
			t.Error(out.String())
		}
		l.Info("entering follower state")
		l.Info("entering candidate state", "term", 6)
		lines(3)
	})
}
