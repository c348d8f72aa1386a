package client

import (
	"crypto/tls"
	"net"
	"slices"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

func TestLinkToIceStormIsRemovedOnlyIfItsTargetIsMissingForTheDiscardInterval(t *testing.T) {
	const interval = 20 * time.Second
	type phase struct {
		lookup, forward action
		lasts           time.Duration
	}
	var (
		noTopic      = phase{replyObjectNotExist, replyObjectNotExist, interval * 3 / 4}
		noLinkObject = phase{replyOK, replyObjectNotExist, interval * 3 / 4}
		down         = phase{crash, crash, 2 * interval}
		working      = phase{replyOK, replyOK, interval}
	)
	for name, tt := range map[string]struct {
		phases  []phase
		removed bool
	}{
		"created soon after a restart": {phases: []phase{down, noTopic}},
		"a delivery in between":        {phases: []phase{noTopic, working, noTopic}},
		"a restart in between":         {phases: []phase{noTopic, down, noTopic}},
		"a late link object":           {phases: []phase{noLinkObject}},
		"destroyed":                    {phases: []phase{working, noTopic, noTopic}, removed: true},
		"never a link object":          {phases: []phase{noLinkObject, noLinkObject}, removed: true},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			s := asTopic(newServer(t))
			st := newFixture(t, Config{DiscardInterval: interval},
				delivery.Config{Interval: interval, MaxDelay: time.Second, ReapEvery: time.Second})
			st.group.linkTo(remoteTopic(s.server))
			phases := append(tt.phases, working)
			for _, p := range phases {
				s.set(func(s *server) {
					s.decide = func(r *proto.Request) action {
						if string(r.Operation) == "forward" {
							return p.forward
						}
						return p.lookup
					}
				})
				st.publish("a")
				time.Sleep(p.lasts)
			}
			wantEqual(t, len(st.group.View().Graph.Topic("a").Links) == 0, tt.removed)
			if !tt.removed {
				wantEqual(t, int(st.receiver().Delivered), len(phases))
			}
		})
	}
}

func TestLinkToAnEncryptedAddressAvoidsPlaintextIfTheTargetOffersSSL(t *testing.T) {
	cert, pool := certificate(t)
	encrypt := func(l net.Listener) net.Listener {
		return tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{cert}})
	}
	const tcp, ssl = proto.EndpointTCP, proto.EndpointSSL
	type kinds = []proto.EndpointType
	for name, tt := range map[string]struct {
		stored, offered kinds
		secure          bool
		want            proto.EndpointType
	}{
		"ssl":                   {stored: kinds{ssl}, offered: kinds{tcp, ssl}, want: ssl},
		"both, with -s":         {stored: kinds{tcp, ssl}, secure: true, offered: kinds{tcp, ssl}, want: ssl},
		"both":                  {stored: kinds{ssl, tcp}, offered: kinds{tcp, ssl}, want: tcp},
		"a plaintext publisher": {stored: kinds{ssl}, secure: true, offered: kinds{tcp}, want: tcp},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			servers := map[proto.EndpointType]*server{tcp: newServer(t), ssl: serverOn(t, encrypt)}
			proxyWith := func(list kinds) proto.Proxy {
				var endpoints []proto.Endpoint
				for _, kind := range list {
					e := servers[kind].endpoint()
					e.Type = kind
					endpoints = append(endpoints, e)
				}
				return proxyTo(proto.Twoway, endpoints...)
			}
			offered := proxyEncaps(proxyWith(tt.offered))
			for _, s := range servers {
				s.set(func(s *server) { s.result = func(*proto.Request) []byte { return offered } })
			}
			stored := proxyWith(tt.stored)
			stored.Secure = tt.secure
			config := Config{Selection: Selection{Ordered: true}, TLS: func() *tls.Config { return &tls.Config{RootCAs: pool} }}
			st := newFixture(t, config, delivery.Config{})
			st.group.linkTo(topics.Remote{Identity: otherCluster.Identity, Proxy: proto.AppendProxy(nil, &stored, proto.Encoding11)})
			st.publish("a")
			eventually(t, "the event is delivered", func() bool { return st.receiver().Delivered == 1 })
			for kind, s := range servers {
				wantEqual(t, slices.Contains(s.executed(), "forward"), kind == tt.want)
			}
		})
	}
}
