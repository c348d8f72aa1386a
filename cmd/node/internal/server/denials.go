package server

import (
	"errors"
	"fmt"
	"strconv"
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

	readers refusedClients // have published over Ice with a certificate of the role read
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
			d.readers.add(strconv.Quote(denial.Who), "issue new ones with floe cert client --role publish")
		}
		const message = "denied by a grant"
		if withheld, ok := d.logged.May(message, protocol+" "+denial.Who, time.Now()); ok {
			d.audit.Warn(message, "from", protocol+" "+peer, "principal", denial.Who, "permission", denial.Action,
				"on", denial.What, "suppressed", withheld, "reason", err)
		}
	}
}

// problems names the publishers with the role read, which is the default of certificates. Neither a oneway publisher nor a
// linked IceStorm reports the denial.
func (d *denials) problems() []string {
	return d.readers.lines(func(who []string, remedy string) string {
		return fmt.Sprintf("refused Ice events of the %s with the role read; %s", nameSome("certificate", who), remedy)
	})
}

func unclaimedReplies(count func() uint64) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "floe_nats_replies_unclaimed_total",
		Help: "Messages to an inbox that no subscription to that inbox received, as when the requester has left or lost its permission.",
	}, func() float64 { return float64(count()) })
}
