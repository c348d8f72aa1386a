package server

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/seldom"
)

// denials counts and audits what grants deny, for all protocols.
type denials struct {
	audit  hclog.Logger
	counts *prometheus.CounterVec
	logged seldom.Lines[string] // by principal, so that one client cannot hide the denials of another

	lastReader atomic.Pointer[refusedReader]
}

// refusedReader is an Ice client that has published with a certificate of the role read.
type refusedReader struct {
	who string
	at  time.Time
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
		if denial.Action == access.Publish && denial.Role() == string(fsm.RoleRead) {
			d.lastReader.Store(&refusedReader{denial.Who, time.Now()})
		}
		const message = "denied by a grant"
		if withheld, ok := d.logged.May(message, protocol+" "+denial.Who, time.Now()); ok {
			d.audit.Warn(message, "from", protocol+" "+peer, "principal", denial.Who, "permission", denial.Action,
				"on", denial.What, "unreported_before", withheld, "reason", err)
		}
	}
}

// problems names a publisher with the role read, which is the default of certificates. Neither a oneway publisher nor a
// linked IceStorm reports the denial.
func (d *denials) problems() []string {
	last := d.lastReader.Load()
	if last == nil || time.Since(last.at) >= lossReport {
		return nil
	}
	return []string{fmt.Sprintf("refused Ice events of %q, whose certificate has the role read; "+
		"issue one with floe cert client --role publish", last.who)}
}

func unclaimedReplies(count func() uint64) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "floe_nats_replies_unclaimed_total",
		Help: "Messages to an inbox that no subscription to that inbox received, as when the requester has left or lost its permission.",
	}, func() float64 { return float64(count()) })
}
