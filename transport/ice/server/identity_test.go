package server

import (
	"crypto/tls"
	"crypto/x509"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/testca"
	"floe/scripts/floetest/virtual"
	"floe/transport/ice/proto"
)

func TestOnlyAVerifiedCertificateIdentifiesAndEndsAConnection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		ca, other, pool := testca.New(t, "demo"), testca.New(t, "demo"), x509.NewCertPool()
		pool.AddCert(ca.Cert)
		source, trust := testca.Trust(t, ca)
		authorizer := NewAuthorizer(fakecluster.New(fsm.New(fsm.Config{})), source)
		own, foreign := ca.Client("c", fsm.RoleRead, time.Hour), other.Client("c", fsm.RoleRead, time.Hour)
		for i, row := range []struct {
			config    Config
			ask       tls.ClientAuthType
			cert      tls.Certificate
			principal string
		}{
			{Config{}, tls.VerifyClientCertIfGiven, own, "cert:c"},
			{Config{Authorizer: authorizer}, tls.VerifyClientCertIfGiven, own, "cert:c"},
			{Config{Authorizer: authorizer}, tls.RequestClientCert, own, ""},
			{Config{Authorizer: authorizer, Verify: source.Recognize}, tls.RequestClientCert, own, "cert:c"},
			{Config{Authorizer: authorizer, Verify: source.Recognize}, tls.RequestClientCert, foreign, ""},
			{Config{Verify: func([]*x509.Certificate) error { return nil }}, tls.RequestClientCert, tls.Certificate{}, ""},
		} {
			h := start(t, row.config, Transport{TLS: &tls.Config{Certificates: []tls.Certificate{own}, ClientAuth: row.ask, ClientCAs: pool}})
			p := validated(t, tls.Client(memnet.Dial(t, h.addr), &tls.Config{Certificates: []tls.Certificate{row.cert}, InsecureSkipVerify: true}))
			if p.ping(1); h.Clients()[0].Info().Principal != row.principal {
				t.Errorf("row %d: the client is %+v", i, h.Clients()[0].Info())
			}
			for range 2 {
				trust(other)
				virtual.Wait()
			}
			if row.principal == "" || row.config.Authorizer == nil {
				p.ping(2)
			} else if p.want(proto.MessageCloseConnection); strings.Count(h.log.String(), "no longer trusted") != 1 {
				t.Errorf("row %d: the log has %s", i, h.log)
			}
			trust(ca)
		}
	})
}
