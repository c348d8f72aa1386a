package server

import (
	"errors"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"floe/topics/access"
	"floe/transport/seldom"
)

// denials counts and audits what grants deny, for all protocols.
type denials struct {
	audit  hclog.Logger
	counts *prometheus.CounterVec
	logged seldom.Lines[string] // by principal, so that one client cannot hide the denials of another
}

func newDenials(audit hclog.Logger) *denials {
	return &denials{audit: audit, counts: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "floe_access_denied_total",
		Help: "Requests, events and messages that a grant or a NATS client's role denied, by the missing permission.",
	}, []string{"protocol", "permission"})}
}

// of returns the function to which one protocol adapter reports an *access.Denial.
func (d *denials) of(protocol string) func(peer string, denial error) {
	counts := map[access.Action]prometheus.Counter{}
	for _, a := range []access.Action{access.Publish, access.Subscribe, access.Manage, access.See, access.Administer} {
		counts[a] = d.counts.WithLabelValues(protocol, string(a))
	}
	return func(peer string, err error) {
		denial, ok := errors.AsType[*access.Denial](err)
		if !ok {
			return
		}
		counts[denial.Action].Inc()
		const message = "denied by a grant"
		if withheld, ok := d.logged.May(message, protocol+" "+denial.Who, time.Now()); ok {
			d.audit.Warn(message, "from", protocol+" "+peer, "principal", denial.Who, "permission", denial.Action,
				"on", denial.What, "unreported_before", withheld, "reason", err)
		}
	}
}

func unclaimedReplies(count func() uint64) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "floe_nats_replies_unclaimed_total",
		Help: "Messages to an inbox that no subscription to that inbox received, as when the requester has left or lost its permission.",
	}, func() float64 { return float64(count()) })
}
