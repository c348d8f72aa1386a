package client

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

func TestLinkWarningsCompareTheAddressWithThePublishedEndpoints(t *testing.T) {
	const tcp, ssl, loopback = ":tcp -h far -p 1", ":ssl -h far -p 2", ":tcp -h 127.0.0.1 -p 1"
	parse := func(address string) *proto.Proxy {
		p, err := proto.ParseProxy("x " + address)
		if err != nil {
			t.Fatal(err)
		}
		return &p
	}
	for _, c := range []struct{ given, published, want string }{
		{given: tcp, published: tcp, want: "will carry plaintext"},
		{given: tcp, published: ssl + tcp, want: "may carry plaintext"},
		{given: ssl, published: loopback, want: "will carry plaintext"},
		{given: ssl, published: ssl + tcp},
		{given: ssl + tcp, published: ssl},
		{given: "-s" + ssl + tcp, published: ssl + tcp},
		{given: ssl, published: tcp, want: "will carry plaintext"},
		{given: "-s @adapter", published: tcp, want: "will carry plaintext"},
		{given: ":wss -h far -p 2", published: ":ws -h far -p 1", want: "will carry plaintext"},
		{given: ssl + tcp, published: ssl + tcp, want: "may carry plaintext"},
		{given: loopback, published: loopback},
		{given: ssl, published: ssl + loopback},
		{given: tcp, published: loopback + ":tcp -h localhost -p 1", want: "only loopback"},
	} {
		published, err := Selection{}.usable(parse(c.published))
		if err != nil {
			t.Fatal(err)
		}
		got := plaintextWarning(parse(c.given), published) + loopbackWarning(parse(c.given), published)
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestLinkWarningReportsAPublisherThatCannotBeLocated(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		far := newServer(t)
		topic := proxyTo(proto.Twoway, far.endpoint())
		client := newFixture(t, Config{}, delivery.Config{}).client
		warningFor := func(publisher proto.Proxy) string {
			far.set(func(s *server) { s.result = func(*proto.Request) []byte { return proxyEncaps(publisher) } })
			return client.LinkWarning(t.Context(), &topic)
		}
		wantEqual(t, warningFor(topic), "")

		indirect := proxyTo(proto.Twoway)
		indirect.AdapterID = "Far.Publish"
		if got := warningFor(indirect); !strings.Contains(got, "cannot locate") {
			t.Errorf("got %q", got)
		}
	})
}

// wantLinkAdvice checks that the status has only one kind of advice for a link that is down.
func (s *fixture) wantLinkAdvice(t *testing.T, want string) {
	t.Helper()
	status := strings.Join(s.Problems(), "\n")
	for _, advice := range []string{"icegridnode", "Publish adapter", "--replace"} {
		if strings.Contains(status, advice) != (advice == want) {
			t.Errorf("want only the advice with %q in %q", want, status)
		}
	}
}

func TestLinkToAnInactiveServerIsNotAdvisedToMove(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		g := newGridLink(t)
		g.registry.set(returns(proto.Proxy{}))
		g.publish("second")
		time.Sleep(time.Second)
		g.wantLinkAdvice(t, "icegridnode")
	})
}

func TestLinkThatIsDownBlamesLoopbackOnlyWhileItsTargetRespondsElsewhere(t *testing.T) {
	for name, tt := range map[string]struct {
		host       string
		atLoopback func(*server)
		want       string
	}{
		"nothing listens":        {host: "far", atLoopback: (*server).stop, want: "Publish adapter"},
		"another server listens": {host: "far", atLoopback: func(s *server) { s.set(always(replyObjectNotExist)) }, want: "Publish adapter"},
		"a target on this host":  {host: "127.0.0.1", atLoopback: (*server).stop, want: "--replace"},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			local := newServer(t)
			far := newServer(t, returns(proxyTo(proto.Twoway, local.endpoint())))
			tt.atLoopback(local)
			st := newFixture(t, Config{DiscardInterval: time.Minute}, delivery.Config{})
			dial := st.client.dialContext
			st.client.dialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
				return dial(ctx, network, strings.Replace(address, "far", "127.0.0.1", 1))
			}

			given := far.endpoint()
			given.Host = tt.host
			st.group.linkTo(remoteAt(proxyTo(proto.Twoway, given)))
			st.publish("a")
			time.Sleep(time.Second)
			st.wantLinkAdvice(t, tt.want)

			far.stop()
			time.Sleep(10 * time.Second)
			st.wantLinkAdvice(t, "--replace")
		})
	}
}
