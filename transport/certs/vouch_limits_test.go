package certs_test

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/syncbuf"
	"floe/topics/access"
)

func TestWriteUnderWayStopsAtTheSuspension(t *testing.T) {
	s := newSite(t)
	n1, n2 := s.start("n1"), s.start("n2")
	near, far := net.Pipe() // has no buffer, so the write proceeds only as the thief reads
	defer far.Close()
	c := peerConn{n1.Dialled(near, ""), n2.steal().Accepted(far)}
	wantOpen(t, []peerConn{c})
	written := make(chan error, 1)
	go func() {
		_, err := c.here.Write(make([]byte, 1<<20))
		written <- err
	}()
	must(c.there.Read(make([]byte, 1)))

	n2.hold.Lock()
	defer n2.hold.Unlock()
	s.revoke(n2.renew())
	n1.poll()

	const record = 16 << 10
	if n, _ := io.Copy(io.Discard, c.there); n > 2*record {
		t.Errorf("the thief has read %d bytes after the poll", n)
	}
	if err := <-written; !errors.Is(err, net.ErrClosed) {
		t.Errorf("the write gives %v, want a closed connection", err)
	}
}

func TestCertificateThatIsRevokedDuringTheCallVouchesForNothing(t *testing.T) {
	s := newSite(t)
	n1, first, second := s.start("n1"), s.ca.node("n2", time.Hour), s.ca.node("n2", time.Hour)
	conns := connectBothWays(t, n1.Source, first)
	s.setAddress("n2", servePeers(t, second, func(_ net.Addr, request []byte) []byte {
		s.revoke(access.Revocation{ID: second.ID()})
		return request
	}).Advertised())

	s.revoke(access.Revocation{ID: first.ID()})
	eventually(t, "n1 has asked", func() bool { return n1.LastSeen()["n2"].ID == second.ID() })
	wantCut(t, conns)
}

func TestOnlyAThiefOfTheNodesOwnKeyCausesAWarning(t *testing.T) {
	s := newSite(t)
	var log syncbuf.Buffer
	n1 := s.startWithLog("n1", hclog.New(&hclog.LoggerOptions{Output: &log}))
	own, stolen := connectBothWays(t, n1.Source, n1.Source), connectBothWays(t, n1.Source, n1.steal())
	s.revoke(n1.renew())
	n1.poll()

	wantCut(t, own)
	wantCut(t, stolen)
	if got := strings.Count(log.String(), "[WARN]"); got != len(stolen) {
		t.Errorf("%d warnings, want %d:\n%s", got, len(stolen), log.String())
	}
}
