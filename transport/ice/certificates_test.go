package ice

import (
	"crypto/tls"
	"net"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/testca"
	"floe/topics"
	"floe/transport/certs"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

func TestCertificateIsRecordedAndEndsItsConnection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		ca := testca.New(t, "demo")
		source, _ := testca.Trust(t, ca)
		source.SetCluster("demo")
		f := startService(t, newGroup(t, "IceStorm", makeTopics("a")...), func(c *Config) { c.Certificates, c.Server.Verify = source, source.Recognize })
		first, second := ca.Client("c", fsm.RoleRead, time.Second), ca.Client("c", fsm.RoleCluster, time.Hour)
		l := memnet.Listen(t)
		go f.Serve(l, server.Transport{Name: "ssl", TLS: &tls.Config{Certificates: []tls.Certificate{second}, ClientAuth: tls.RequestClientCert}})
		subscriber := proto.NewProxy(obj("s", "x"), proto.Endpoint{Type: proto.EndpointTCP, Host: "h", Port: 1})
		subscribe := func(cert tls.Certificate) (c net.Conn, err error) {
			c = tls.Client(memnet.Dial(t, l.Addr().String()), &tls.Config{Certificates: []tls.Certificate{cert}, InsecureSkipVerify: true})
			if _, err = readMessage(c); err == nil {
				c.Write(request(1, obj("IceStorm", "topic.a"), "subscribeAndGetPublisher", 0, subscribeParams(nil, subscriber)))
				_, err = readMessage(c)
			}
			return c, err
		}
		expiring, _ := subscribe(first)
		for i, cert := range []tls.Certificate{first, second} {
			_, err := subscribe(cert)
			s := f.group.View().Graph.Topic("a").Subscriptions[0]
			if err != nil || s.Serial != 2 || s.Owner != "cert:c" || len(s.Credentials) != 1 || s.Credentials[0].ID != certs.ID(cert.Leaf) || s.ByAdmin != (i == 1) {
				t.Errorf("after subscribing again with certificate %d: %+v, %v", i, s, err)
			}
		}
		f.group.Intercept(func(op fsm.Op) error {
			if op.Kind() == fsm.KindResubscribe {
				t.Error("proposed a renewal without a new certificate")
			}
			return nil
		})
		subscribe(second)
		subscribe(tls.Certificate{})
		f.group.Intercept(nil)
		removed := fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{Credentials: []topics.Credential{{}}}}
		if err := f.renew(t.Context(), nil, removed); err != nil {
			t.Errorf("renewing a subscription that was just removed: %v", err)
		}
		if b, err := readMessage(expiring); err != nil || b[8] != byte(proto.MessageCloseConnection) || !time.Now().Equal(first.Leaf.NotAfter) {
			t.Errorf("got %x, %v at %v; want CloseConnection at the expiry", b, err, time.Now())
		}
		time.Sleep(time.Second)
		if _, err := subscribe(first); err == nil {
			t.Error("an expired certificate connected")
		}
	})
}
