package wire

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
)

// openRelayPort opens a port that is a member of the cluster "c".
func openRelayPort(t *testing.T, opts Options) *Port {
	p := openPort(t, Config{Options: opts})
	p.ServeRelays(func(cluster, node string, _ net.Addr) (bool, error) {
		if cluster != "c" {
			return false, errors.New("no such member")
		}
		return node == p.Advertised(), nil
	})
	return p
}

func TestRelayReachesTheNamedNodeAsTheOriginalSender(t *testing.T) {
	for _, opts := range []Options{{}, overTLS(t)} {
		home, other := openRelayPort(t, opts), openRelayPort(t, opts)
		for _, entry := range []*Port{home, other} {
			tcp := dialRaw(t, entry)
			stream, via, err := other.Client().OpenRelay(tcp, entry.Advertised(), "c", home.Advertised())
			if err != nil || via != entry.Advertised() {
				t.Fatalf("via %q, %v", via, err)
			}
			accepted, err := home.LinkListener().Accept()
			if err != nil {
				t.Fatal(err)
			}
			fmt.Fprint(accepted, accepted.RemoteAddr())
			accepted.Close()
			if got, err := io.ReadAll(stream); string(got) != tcp.LocalAddr().String() {
				t.Errorf("the node saw the sender %q, %v; want %s", got, err, tcp.LocalAddr())
			}
		}
	}
}

type foreignConn struct{ net.Conn }

func (foreignConn) Abroad() bool { return true }

func TestRelayRefusesOtherClustersSecondHopsAndClaimedSenders(t *testing.T) {
	p := openRelayPort(t, Options{})
	abroad := openRelayPort(t, Options{WrapAccepted: func(c net.Conn) net.Conn { return foreignConn{c} }})
	for want, tt := range map[string]struct {
		at      *Port
		request relayRequest
	}{
		"no such member":   {p, relayRequest{Cluster: "d", Node: p.Advertised()}},
		"another node has": {p, relayRequest{Cluster: "c", Node: abroad.Advertised(), Sender: new(relaySender)}},
		errForeign.Error(): {abroad, relayRequest{Cluster: "c", Node: abroad.Advertised(), Sender: new(relaySender)}},
	} {
		if _, _, err := p.Client().openRelay(dialRaw(t, tt.at), "", tt.request); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
