// Package fakenode stands in for the parts of a node that the HTTP API requires. It is apart from package apitest, which
// must not import the server, because the server's internal tests use it.
package fakenode

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/apitest"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/certs"
	"floe/transport/delivery"
	"floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/http/top"
	"floe/transport/ice/proto"
	"floe/transport/latest"
	"floe/transport/standing"
	"floe/transport/typed"
)

// errAbsent is the result of a call that needs a part which the test has not supplied.
var errAbsent = &api.Error{Kind: api.NotBuilt, Message: "the fake node lacks this part"}

// NewServer returns a server with the parts in c. All other parts are those of an idle node, "n1".
func NewServer(c http.Config) *http.Server {
	alone := apitest.NewGroup()
	hub := delivery.New(delivery.Config{Cluster: alone})

	c.Cluster = cmp.Or[http.Cluster](c.Cluster, alone)
	c.Nodes = cmp.Or[http.Nodes](c.Nodes, nodes{})
	c.Standing = cmp.Or[standing.Source](c.Standing, standing.Fixed{})
	c.Peers = cmp.Or[http.Peers](c.Peers, alone)
	c.Clusters = cmp.Or[http.Clusters](c.Clusters, apitest.RemoteCluster{})
	c.Events = cmp.Or[http.Events](c.Events, idle{})
	c.Values = cmp.Or(c.Values, latest.NewStore(latest.Config{View: c.Cluster.View}))
	c.Patterns = cmp.Or[http.Patterns](c.Patterns, idle{})
	c.Clients = cmp.Or[http.Clients](c.Clients, idle{})
	c.Apps = cmp.Or[http.Apps](c.Apps, idle{})
	c.Backlogs = cmp.Or[http.Backlogs](c.Backlogs, idle{})
	c.Natives = cmp.Or[http.Natives](c.Natives, idle{})
	c.Endpoints = cmp.Or[http.Endpoints](c.Endpoints, idle{})
	c.MessageTraces = cmp.Or[http.MessageTraces](c.MessageTraces, idle{})
	c.Traffic = cmp.Or[top.Nodes](c.Traffic, idle{})
	c.Principals = cmp.Or[http.Principals](c.Principals, idle{})
	c.Settings = cmp.Or[http.Settings](c.Settings, noSettings{})
	c.Figures = cmp.Or[http.Figures](c.Figures, hub)
	c.EventTraces = cmp.Or[http.EventTraces](c.EventTraces, hub)
	c.Failed = cmp.Or(c.Failed, hub.FailedDir())
	c.Orphans = cmp.Or[http.Orphans](c.Orphans, hub)
	c.Log = cmp.Or(c.Log, hclog.NewNullLogger())
	c.Audit = cmp.Or(c.Audit, c.Log)
	c.Converter = cmp.Or(c.Converter, typed.New(c.Cluster.View, c.Log))

	completeFunctions(&c)
	return http.New(c)
}

func completeFunctions(c *http.Config) {
	if c.Serving == nil {
		c.Serving = c.Nodes.Ready
	}
	if c.Flags == nil {
		c.Flags = noSettings{}.List
	}
	if c.Workers == nil {
		c.Workers = func(_, _ string) int { return 0 }
	}
	if c.Behind == nil {
		c.Behind = func(context.Context, uint64) []string { return nil }
	}
	if c.OldManager == nil {
		c.OldManager = func(*derive.Facts, []string) (http.OldManager, error) { return http.OldManager{}, errAbsent }
	}
	if c.ExportIceStorm == nil {
		c.ExportIceStorm = func(context.Context, *fsm.View, string, string) (api.IceStormExport, error) {
			return api.IceStormExport{}, errAbsent
		}
	}
	if c.FindIceTopic == nil {
		c.FindIceTopic = func(context.Context, *proto.Proxy) (bool, error) { return false, errAbsent }
	}
	if c.ProbeIceLink == nil {
		c.ProbeIceLink = func(context.Context, *proto.Proxy, topics.Remote) (bool, error) { return false, errAbsent }
	}
	if c.IceLinkWarning == nil {
		c.IceLinkWarning = func(context.Context, *proto.Proxy) string { return "" }
	}
	if c.Redeliver == nil {
		c.Redeliver = func(context.Context, delivery.Recipient, api.Publish) error { return errAbsent }
	}
	if c.Absence == nil {
		c.Absence = func(context.Context, string, delivery.Recipient) error { return nil }
	}
	if c.FindOriginal == nil {
		c.FindOriginal = func(context.Context, *fsm.View, []string) string { return "" }
	}
	if c.ListCertificates == nil {
		c.ListCertificates = func(context.Context, *fsm.View) api.CertificateList {
			return api.CertificateList{Certificates: []api.KnownCertificate{}, Missing: []string{}}
		}
	}
	if c.MemberCertificates == nil {
		c.MemberCertificates = func(ctx context.Context) []certs.Member { return members(ctx, c.Principals, c.Cluster.View()) }
	}
	if c.Denied == nil {
		c.Denied = func(string, error) {}
	}
}

// members returns the node certificates that p has seen. The other members of v count as silent.
func members(ctx context.Context, p http.Principals, v *fsm.View) (all []certs.Member) {
	_, seen := p.Certificates(ctx)
	for id, node := range seen {
		all = append(all, certs.Member{Node: node, ID: id})
	}

	for _, member := range v.Members {
		if !slices.ContainsFunc(all, func(m certs.Member) bool { return m.Node == member.ID }) {
			all = append(all, certs.Member{Node: member.ID, Silent: true})
		}
	}
	return all
}

// nodes is a ready node that accepts every change of membership.
type nodes struct{}

func (nodes) ID() string                                           { return "n1" }
func (nodes) Members(context.Context) []api.Member                 { return nil }
func (nodes) Status(context.Context) api.Status                    { return api.Status{} }
func (nodes) Ready() error                                         { return nil }
func (nodes) ContactAge() time.Duration                            { return 0 }
func (nodes) Join(context.Context, []string, string, string) error { return nil }
func (nodes) Leave(context.Context, string) error                  { return nil }
func (nodes) Remove(context.Context, string, bool, string) error   { return nil }
func (nodes) Transfer(context.Context, string, string) error       { return nil }
func (nodes) Drain(context.Context, bool, string) error            { return nil }
func (nodes) Keys(context.Context) api.Keys                        { return api.Keys{} }
func (nodes) ChangeKeys(context.Context, api.KeyChange) error      { return nil }

type noSettings struct{}

func (noSettings) List() []api.Setting   { return []api.Setting{} }
func (noSettings) Set(api.Setting) error { return errors.New("no such setting") }

// idle is a node without clients, applications, backlogs and traffic.
type idle struct{}

func (idle) Publish(context.Context, api.Publish) error               { return errAbsent }
func (idle) Subscribe(context.Context, []string) (http.Stream, error) { return nil, errAbsent }

func (idle) Follow(context.Context, []string, *access.Permissions) (http.PatternStream, error) {
	return nil, errAbsent
}

func (idle) List(context.Context, http.ClientQuery) (api.Clients, error) { return api.Clients{}, nil }

func (idle) CountSubscribers(context.Context, []string) api.SubscriberCounts {
	return api.SubscriberCounts{}
}

func (idle) Disconnect(context.Context, string, *access.Permissions) (api.Client, error) {
	return api.Client{}, errAbsent
}

func (idle) Apps(context.Context) []api.App                               { return nil }
func (idle) Queued(context.Context, *topics.Topic, uint64) *api.Discarded { return nil }
func (idle) Outlasting(context.Context) map[topics.ID]bool                { return nil }
func (idle) CheckLeave(context.Context) error                             { return nil }

func (idle) Handover(_ context.Context, node string) api.Handover {
	return api.Handover{Node: node, State: api.HandoverSilent}
}

func (idle) Interest(topics.ID) (int, []string)                                  { return 0, nil }
func (idle) ByTopic(...topics.ID) map[topics.ID]delivery.Counts                  { return nil }
func (idle) PassedOver(string) string                                            { return "" }
func (idle) Trace(api.MessageFilter, int) http.MessageTrace                      { return idleTrace{} }
func (idle) IDs() []string                                                       { return nil }
func (idle) Reports(context.Context, map[string]top.Query) map[string]top.Report { return nil }
func (idle) Certificates(context.Context) ([]certs.Holder, map[string]string)    { return nil, nil }
func (idle) Clusters(context.Context) map[string]string                          { return nil }

// idleTrace is a trace of messages that sees none.
type idleTrace struct{}

func (idleTrace) Next(ctx context.Context) (func(context.Context) api.MessageTrace, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func (idleTrace) Missed() uint64 { return 0 }
func (idleTrace) End()           {}
