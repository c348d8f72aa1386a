package certs_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/fsm"
	"floe/scripts/floetest/syncbuf"
	"floe/topics/access"
	"floe/transport/certs"
	"floe/transport/wire"
)

// site is a cluster whose nodes share one state. All of them, and all thieves, are on one host.
type site struct {
	t    *testing.T
	ca   *testCA
	view atomic.Pointer[fsm.View]
}

func newSite(t *testing.T) *site {
	s := &site{t: t, ca: newTestCA(t, "demo")}
	s.view.Store(new(fsm.View))
	return s
}

func (s *site) change(edit func(*fsm.View)) {
	v := *s.view.Load()
	edit(&v)
	s.view.Store(&v)
}

// setAddress makes id a member at address.
func (s *site) setAddress(id, address string) {
	s.remove(id)
	s.change(func(v *fsm.View) {
		member := fsm.Member{ID: id, Addresses: map[string][]string{"peer": {address}}}
		v.Members = append(v.Members, member)
		slices.SortFunc(v.Members, func(a, b fsm.Member) int { return strings.Compare(a.ID, b.ID) })
	})
}

func (s *site) remove(id string) {
	s.change(func(v *fsm.View) {
		v.Members = slices.DeleteFunc(slices.Clone(v.Members), func(m fsm.Member) bool { return m.ID == id })
	})
}

func (s *site) revoke(revocations ...access.Revocation) {
	s.change(func(v *fsm.View) {
		all := slices.Concat(v.Grants.Policy().Revoked, revocations)
		v.Grants = must(v.Grants.WithPolicy(access.Policy{Revoked: all}))
	})
}

// siteNode is a member with a peer port.
type siteNode struct {
	*certs.Source
	site   *site
	files  certs.Files
	port   *wire.Port
	reload chan<- os.Signal
	// hold delays the node's responses to those who ask it to vouch. asked counts their calls.
	hold  sync.RWMutex
	asked atomic.Int32
}

func (s *site) start(id string) *siteNode { return s.startWithLog(id, nil) }

func (s *site) startWithLog(id string, log hclog.Logger) *siteNode {
	n := &siteNode{site: s, files: s.ca.files(id, certs.Name{Node: id}, time.Hour)}
	n.Source = must(certs.Open(n.files, log))
	n.UseState(s.view.Load)
	n.port = servePeers(s.t, n.Source, func(caller net.Addr, request []byte) []byte {
		n.asked.Add(1)
		n.hold.RLock()
		defer n.hold.RUnlock()
		return n.Vouch(caller, request)
	})
	n.UsePort(n.port)
	s.setAddress(id, n.port.Advertised())
	n.reload = run(s.t, n.Source)
	return n
}

// servePeers opens a peer port that refuses all ordinary calls.
func servePeers(t *testing.T, s *certs.Source, vouch func(net.Addr, []byte) []byte) *wire.Port {
	port := listen(t, wire.Options{WrapDialled: s.Dialled, WrapAccepted: s.Accepted, Vouch: vouch}, io.Discard)
	port.Serve(func(context.Context, net.Addr, string, []byte) ([]byte, error) { return nil, errors.New("no method") })
	return port
}

// vouchForAll is how a thief responds.
func vouchForAll(_ net.Addr, request []byte) []byte { return request }

// poll returns when the node has checked its files and its connections.
func (n *siteNode) poll() {
	n.reload <- nil
	n.reload <- nil // the first has been handled
}

// renew gives the node a new key and certificate, and returns the revocation of the old certificate.
func (n *siteNode) renew() access.Revocation {
	old, id := n.ID(), n.Name().Node
	n.site.ca.files(id, certs.Name{Node: id}, time.Hour)
	n.poll()
	if n.ID() == old {
		n.site.t.Fatal("the node has not loaded its new certificate")
	}
	return access.Revocation{ID: old}
}

// steal returns a source with the node's current key. It ignores revocations.
func (n *siteNode) steal() *certs.Source { return must(certs.Open(n.files, nil)) }

func socketPair(t *testing.T) (dialled, accepted net.Conn) {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	dialled, accepted = must(net.Dial("tcp", l.Addr().String())), must(l.Accept())
	t.Cleanup(func() { dialled.Close(); accepted.Close() })
	return dialled, accepted
}

// peerConn is a connection, as the node that judges it and its peer have it.
type peerConn struct{ here, there net.Conn }

// connectBothWays returns a connection that here has dialed, and one that it has accepted.
func connectBothWays(t *testing.T, here, there *certs.Source) []peerConn {
	t.Helper()
	out, in := socketPair(t)
	conns := []peerConn{{here.Dialled(out, ""), there.Accepted(in)}}
	out, in = socketPair(t)
	conns = append(conns, peerConn{here.Accepted(in), there.Dialled(out, "")})
	wantOpen(t, conns)
	return conns
}

func wantOpen(t *testing.T, conns []peerConn) {
	t.Helper()
	for i, c := range conns {
		if err := errors.Join(passByte(c.here, c.there), passByte(c.there, c.here)); err != nil {
			t.Fatalf("connection %d: %v", i, err)
		}
	}
}

// wantCut checks that no byte passes in either direction, and that the peer sees the end.
func wantCut(t *testing.T, conns []peerConn) {
	t.Helper()
	for i, c := range conns {
		if passByte(c.there, c.here) == nil {
			t.Fatalf("connection %d: the node has read from the peer", i)
		}
		if passByte(c.here, c.there) == nil {
			t.Fatalf("connection %d: the peer has read from the node", i)
		}
	}
}

func TestRenewedMembersKeepTheirConnectionsWhileThievesLoseTheirs(t *testing.T) {
	for _, by := range []string{"file", "name"} {
		t.Run(by, func(t *testing.T) {
			s := newSite(t)
			n1, n2 := s.start("n1"), s.start("n2")
			as1, as2 := n1.steal(), n2.steal()
			own := connectBothWays(t, n1.Source, n2.Source)
			// A thief with both keys can stand between the nodes, so that each has a connection in the other's name.
			thefts := func() []peerConn {
				return slices.Concat(connectBothWays(t, n1.Source, as2), connectBothWays(t, n2.Source, as1))
			}
			stolen := thefts()
			old := []access.Revocation{n1.renew(), n2.renew()}
			stolen = append(stolen, thefts()...)

			if by == "name" {
				now := time.Now().UnixNano()
				old[0] = access.RevocationOfName("cert:n1", now, []string{n1.ID()})
				old[1] = access.RevocationOfName("cert:n2", now, []string{n2.ID()})
			}
			s.revoke(old...)
			n1.poll()
			n2.poll()

			wantOpen(t, own)
			wantCut(t, stolen)
		})
	}
}

func TestVouchedConnectionDependsOnTheNewCertificate(t *testing.T) {
	s := newSite(t)
	n1, n2 := s.start("n1"), s.start("n2")
	conns := connectBothWays(t, n1.Source, n2.Source)
	for renewals := range int32(2) {
		s.revoke(n2.renew())
		for range 2 {
			n1.poll()
			wantOpen(t, conns)
		}
		if got := n2.asked.Load(); got != renewals+1 {
			t.Errorf("n2 was asked %d times for %d renewals", got, renewals+1)
		}
	}

	s.revoke(access.Revocation{ID: n2.ID()})
	n1.poll()
	wantCut(t, conns)
}

func TestNodeDoesNotVouchForAThiefOfItsOwnKey(t *testing.T) {
	s := newSite(t)
	n1 := s.start("n1")
	stolen := connectBothWays(t, n1.Source, n1.steal())
	s.revoke(n1.renew())
	n1.poll()
	wantCut(t, stolen)
}

func TestConnectionIsCutUnlessItsMemberVouchesWithAValidCertificate(t *testing.T) {
	// Each case returns what listens at the address of n2. old has the revoked key.
	for name, listener := range map[string]func(s *site, old *certs.Source) *wire.Port{
		"the revoked key": func(s *site, old *certs.Source) *wire.Port { return servePeers(s.t, old, vouchForAll) },
		"another member's key": func(s *site, _ *certs.Source) *wire.Port {
			return servePeers(s.t, s.start("n3").steal(), vouchForAll)
		},
		"an expired key": func(s *site, _ *certs.Source) *wire.Port {
			return servePeers(s.t, s.ca.node("n2", -time.Hour), vouchForAll)
		},
		"another CA's key": func(s *site, _ *certs.Source) *wire.Port {
			return servePeers(s.t, newTestCA(s.t, "demo").node("n2", time.Hour), vouchForAll)
		},
		"an older release": func(s *site, _ *certs.Source) *wire.Port { return servePeers(s.t, s.ca.node("n2", time.Hour), nil) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			n1, old := s.start("n1"), s.ca.node("n2", time.Hour)
			conns := connectBothWays(t, n1.Source, old)
			s.setAddress("n2", listener(s, old).Advertised())
			s.revoke(access.Revocation{ID: old.ID()})
			n1.poll()
			wantCut(t, conns)
		})
	}
}

func TestRemovedMemberCannotVouch(t *testing.T) {
	s := newSite(t)
	n1, n2 := s.start("n1"), s.start("n2")
	conns := connectBothWays(t, n1.Source, n2.Source)
	s.remove("n2")
	s.revoke(n2.renew())
	n1.poll()
	wantCut(t, conns)
}

func TestNamesakeInALinkedClusterNeitherVouchesNorIsVouchedFor(t *testing.T) {
	s, linked := newSite(t), newTestCA(t, "other")
	open := func(ca, trusted *testCA, id string) *certs.Source {
		files := ca.files(id, certs.Name{Node: id}, time.Hour)
		files.Clusters = filepath.Join(trusted.dir, certs.AuthorityCert)
		return must(certs.Open(files, nil))
	}
	n1, old, namesake := open(s.ca, linked, "n1"), s.ca.node("n2", time.Hour), open(linked, s.ca, "n2")
	n1.UseState(s.view.Load)
	// These ports allow every call between clusters, so that only the source's own check is left.
	options := func(s *certs.Source) wire.Options {
		return wire.Options{WrapDialled: s.Dialled, WrapAccepted: s.Accepted, Vouch: vouchForAll, Abroad: func(string) bool { return true }}
	}
	n1.UsePort(listen(t, options(n1), io.Discard))
	abroad := listen(t, options(namesake), io.Discard)
	abroad.Serve(nil)
	poll := (&siteNode{reload: run(t, n1)}).poll

	conns := connectBothWays(t, n1, old)
	s.setAddress("n2", abroad.Advertised())
	s.revoke(access.Revocation{ID: old.ID()})
	poll()
	wantCut(t, conns)

	conns = connectBothWays(t, n1, namesake)
	s.setAddress("n2", servePeers(t, s.ca.node("n2", time.Hour), vouchForAll).Advertised())
	s.revoke(access.Revocation{ID: namesake.ID()})
	poll()
	wantCut(t, conns)
}

// A relay holds no end of the connection. It needs no key, and has only ciphertext before and after the revocation.
func TestRelayOfAVouchedConnectionCannotWriteToIt(t *testing.T) {
	s := newSite(t)
	n1, n2 := s.start("n1"), s.start("n2")
	from2, relayIn := socketPair(t)
	relayOut, to1 := socketPair(t)
	var relaying sync.WaitGroup
	defer relaying.Wait()
	defer relayIn.Close()
	defer relayOut.Close()
	var recorded syncbuf.Buffer
	relaying.Go(func() { io.Copy(io.MultiWriter(&recorded, relayOut), relayIn) })
	relaying.Go(func() { io.Copy(relayIn, relayOut) })
	conns := []peerConn{{n1.Accepted(to1), n2.Dialled(from2, "")}}
	wantOpen(t, conns)

	s.revoke(n2.renew())
	n1.poll()
	before := len(recorded.String())
	wantOpen(t, conns)

	must(io.WriteString(relayOut, recorded.String()[before:]))
	if _, err := conns[0].here.Read(make([]byte, 1)); err == nil {
		t.Error("n1 has read a record that the relay repeated")
	}
}

func TestNoDataPassesWhileAMemberIsSilent(t *testing.T) {
	s := newSite(t)
	n1, n2, n3 := s.start("n1"), s.start("n2"), s.start("n3")
	conns := slices.Concat(connectBothWays(t, n1.Source, n2.steal()), connectBothWays(t, n1.Source, n2.Source))
	others := connectBothWays(t, n1.Source, n3.steal())
	waiting := connectBothWays(t, n1.Source, n2.steal())[0]
	earlyRead := make(chan error, 1)
	go func() {
		_, err := waiting.here.Read(make([]byte, 1))
		earlyRead <- err
	}()

	n2.hold.Lock()
	defer n2.hold.Unlock()
	s.revoke(n2.renew())
	n1.poll()
	must(waiting.there.Write([]byte("x")))
	var writing sync.WaitGroup
	defer writing.Wait()
	writing.Go(func() {
		if _, err := conns[0].here.Write([]byte("x")); err == nil {
			t.Error("n1 has written to the thief")
		}
	})

	s.revoke(n3.renew())
	n1.poll()
	wantCut(t, others)
	if <-earlyRead == nil {
		t.Error("a read that began before the revocation has returned the thief's data")
	}
	wantCut(t, conns)
	if got := n2.asked.Load(); got > 1 {
		t.Errorf("n2 was asked %d times", got)
	}
}

// stallingConn stops a client's handshake before its last message.
type stallingConn struct{ net.Conn }

func (c stallingConn) Write(b []byte) (int, error) {
	const recordHandshake = 0x16
	if b[0] == recordHandshake { // the hello; what follows is encrypted
		return c.Conn.Write(b)
	}
	_, err := c.Conn.Write(b[:len(b)-1])
	return len(b), err
}

func TestUnfinishedHandshakeOfAThiefIsCut(t *testing.T) {
	s := newSite(t)
	n1, n2 := s.start("n1"), s.start("n2")
	thief := n2.steal()
	old := n2.renew()
	out, in := socketPair(t)
	read := make(chan error, 1)
	go func() {
		_, err := n1.Accepted(in).Read(make([]byte, 1))
		read <- err
	}()
	must(thief.Dialled(stallingConn{out}, "").Write(nil))
	eventually(t, "n1 has seen the certificate", func() bool { return n1.LastSeen()["n2"].ID == old.ID })

	s.revoke(old)
	if err := <-read; !errors.Is(err, net.ErrClosed) {
		t.Errorf("the read gives %v, want a closed connection", err)
	}
}

func TestMemberVouchesOnlyToTheNodeAtTheOtherEnd(t *testing.T) {
	s := newSite(t)
	n1, n2, n3 := s.start("n1"), s.start("n2"), s.start("n3")
	conns := connectBothWays(t, n1.Source, n2.Source)
	state := conns[0].here.(*certs.Conn).ConnectionState()
	known := must(state.ExportKeyingMaterial("EXPORTER-floe-vouch", nil, 32))
	request := slices.Concat(make([]byte, 32), known, known[:31])
	for asker, want := range map[*siteNode][]byte{n1: known, n2: nil, n3: nil} {
		reply, _, err := asker.port.AskToVouch(t.Context(), n2.port.Advertised(), request)
		if err != nil || !bytes.Equal(reply, want) {
			t.Errorf("%s gets %x, %v, want %x", asker.Name(), reply, err, want)
		}
	}
	wantOpen(t, conns)
}

func TestEveryKindOfPeerConnectionOutlastsARenewalAndARevocation(t *testing.T) {
	s := newSite(t)
	n1, n2 := s.start("n1"), s.start("n2")
	address := n2.port.Advertised()
	accepted := make(chan net.Conn, 1)
	go func() { accepted <- must(n2.port.RaftLayer().Accept()) }()
	conns := []peerConn{{must(n1.port.RaftLayer().Dial(raft.ServerAddress(address), time.Minute)), <-accepted}}
	conns = append(conns, peerConn{must(n1.port.GossipTransport().DialTimeout(address, time.Minute)), <-n2.port.GossipTransport().StreamCh()})
	must(conns[1].here.Write([]byte{0})) // a gossip stream begins with its type
	must(conns[1].there.Read(make([]byte, 1)))
	n2.port.Serve(func(_ context.Context, from net.Addr, _ string, _ []byte) ([]byte, error) {
		return []byte(from.String()), nil
	})
	caller := must(n1.port.Client().Call(t.Context(), address, "from", nil))
	n2.port.ServeStreams(func(_ context.Context, s *wire.Stream) {
		if frame, err := s.ReadFrame(); err == nil && s.WriteFrame(frame) == nil {
			s.Flush()
		}
	})
	stream := must(n1.port.Client().OpenStream(t.Context(), address, "echo", nil))
	defer stream.Abort()

	s.revoke(n1.renew(), n2.renew())
	n1.poll()
	n2.poll()

	wantOpen(t, conns)
	if from, err := n1.port.Client().Call(t.Context(), address, "from", nil); err != nil || !bytes.Equal(from, caller) {
		t.Errorf("the call comes from %s, %v, want %s", from, err, caller)
	}
	if err := errors.Join(stream.WriteFrame([]byte("x")), stream.Flush()); err != nil {
		t.Fatal(err)
	}
	if frame, err := stream.ReadFrame(); err != nil || string(frame) != "x" {
		t.Errorf("the stream returns %q, %v", frame, err)
	}
}

func FuzzVouch(f *testing.F) {
	ca := newTestCA(f, "demo")
	n1, n2 := ca.node("n1", time.Hour), ca.node("n2", time.Hour)
	near, far := net.Pipe()
	defer near.Close()
	defer far.Close()
	accepted := n1.Accepted(far)
	if err := passByte(n2.Dialled(near, ""), accepted); err != nil {
		f.Fatal(err)
	}
	f.Add([]byte{})
	f.Add(make([]byte, 33))
	f.Fuzz(func(t *testing.T, request []byte) {
		if reply := n1.Vouch(accepted.RemoteAddr(), request); len(reply) > 0 {
			t.Errorf("n1 vouches for %x", reply)
		}
	})
}
