package certs

import (
	"crypto/x509"
	"errors"
	"maps"
	"math"
	"strconv"
	"testing"
	"time"

	"floe/fsm"
	"floe/topics"
)

// openNode returns the source of the node n1.
func openNode(t *testing.T, a *Authority) *Source {
	t.Helper()
	dir := t.TempDir()
	files := Files{Cert: dir + "/n1.crt", Key: dir + "/n1.key", CA: dir + "/ca.crt"}
	pair := issue(t, a, Name{Node: "n1"}, time.Hour)
	err := errors.Join(a.Save(dir, false), pair.Save(files.Cert, files.Key, false))
	if err != nil {
		t.Fatal(err)
	}
	return orPanic(Open(files, nil))
}

func present(s *Source, p *Pair) { s.rememberNode(s.current.Load(), []*x509.Certificate{p.Cert}) }

func wantLastSeen(t *testing.T, s *Source, ids map[string]string) {
	t.Helper()
	if got := s.LastSeen(); !maps.EqualFunc(got, ids, func(h Holder, id string) bool { return h.ID == id }) {
		t.Errorf("LastSeen = %v, want the ids %v", got, ids)
	}
}

func TestLastSeenHasTheLatestTrustedCertificateOfEachNode(t *testing.T) {
	a := authority(t, "demo")
	s := openNode(t, a)
	latest := issue(t, a, Name{Node: "n2"}, time.Hour)
	present(s, issue(t, a, Name{Node: "n2"}, 2*time.Hour))
	present(s, latest)
	present(s, issue(t, authority(t, "demo"), Name{Node: "n2"}, time.Hour))
	present(s, issue(t, a, Name{Role: fsm.RoleOperate, Person: "alice"}, time.Hour))
	wantLastSeen(t, s, map[string]string{"n1": s.ID(), "n2": ID(latest.Cert)})
	wantLastSeen(t, nil, nil)
}

func TestLastSeenForgetsTheCertificateThatExpiresFirstAtTheLimit(t *testing.T) {
	a := authority(t, "demo")
	s := openNode(t, a)
	present(s, issue(t, a, Name{Node: "n2"}, 30*time.Minute))
	for len(s.nodes) < maxHolders {
		id := strconv.Itoa(len(s.nodes))
		s.nodes[id] = Holder{Credential: topics.Credential{ID: id, Ends: math.MaxInt64}}
	}
	n3 := issue(t, a, Name{Node: "n3"}, time.Hour)
	present(s, n3)
	wantLastSeen(t, s, map[string]string{"n1": s.ID(), "n3": ID(n3.Cert)})
}
