package delivery

import (
	"errors"
	"fmt"
	"net"
	"strings"

	"al.essio.dev/pkg/shellescape"

	"floe/topics"
	"floe/transport/internal/icelink"
)

// ErrNotNow is the failure of a link whose target is a floe cluster that runs, but cannot store events.
var ErrNotNow = errors.New("the other cluster accepts no events for now")

// linkAdvice returns the clause that tells what to do about a link that is down for the given cause. l may be nil.
func linkAdvice(from string, l *topics.Link, cause error) string {
	switch {
	case errors.Is(cause, ErrNotNow):
		return "; the events wait, and `floe status` in that cluster names the remedy"
	case errors.Is(cause, icelink.ErrInactive):
		return "; check that server's state (`server state` in icegridadmin), and that its icegridnode runs"
	case errors.Is(cause, icelink.ErrOnlyLoopback):
		return "; " + icelink.LoopbackRemedy
	case isTLSAlert(cause) && l != nil && icelink.Is(l.Remote):
		return trustAdvice(from, l)
	}
	return moveAdvice(from, l)
}

// isTLSAlert reports whether the other side has ended a TLS handshake, as it does for a certificate that it does not trust.
func isTLSAlert(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error" // the type of a received alert is not exported
}

// trustAdvice returns the clause for a link to another Ice server that refuses this node's handshake.
func trustAdvice(from string, l *topics.Link) string {
	to := "NAME/" + topics.TopicName(l.Remote.Identity)
	return "; let that server trust this node's certificate, or if it is a floe cluster, run `floe clusters add NAME HOST:7400` and " +
		"`floe link --replace -- " + shellescape.Quote(from) + " " + shellescape.Quote(to) + "`, which keeps the backlog"
}

// moveAdvice returns the clause that tells how to give a link to another Ice server a new address. It is "" for other
// links, whose errors contain their remedies. l may be nil.
func moveAdvice(from string, l *topics.Link) string {
	if l == nil || !icelink.Is(l.Remote) {
		return ""
	}
	to := l.Remote.Identity.Category + "/" + topics.TopicName(l.Remote.Identity)
	args := fmt.Sprintf("%s %s %d", shellescape.Quote(from), shellescape.Quote(to), l.Cost)
	flags := "--replace --at " + shellescape.Quote(icelink.Template(l.Remote))
	command := args + " " + flags
	if strings.HasPrefix(from, "-") || strings.HasPrefix(to, "-") {
		command = flags + " -- " + args
	}
	return "; if that server has moved, run `floe link " + command + "`, which keeps the backlog"
}
