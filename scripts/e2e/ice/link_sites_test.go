package ice

import (
	"os"
	"path/filepath"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
)

// linkSite is one end of a link. Its topic manager listens on [floetest.IcePort].
type linkSite interface {
	service() peers.Service
	host() string
	start()
	stop()
	// move gives a stopped site a new address.
	move()
	// stopAndRestore backs the site up, stops it, and restores the backup on an empty disk.
	stopAndRestore()
}

func instanceAt(instance, host string) peers.Service {
	return peers.Service{Manager: instance + "/TopicManager:" + harness.Endpoint("tcp", host, floetest.IcePort)}
}

// floeSite is a cluster of one node.
type floeSite struct {
	t        *testing.T
	instance string
	node     *floetest.Node
	// published, if set, stands for the DNS name in --ice-published. It leads to the current node.
	published *tcpProxy
}

func newFloeSite(t *testing.T, instance string) *floeSite {
	return &floeSite{t: t, instance: instance, node: floetest.NewNode(t, "n1", "--ice-instance", instance)}
}

func (s *floeSite) service() peers.Service { return instanceAt(s.instance, s.host()) }
func (s *floeSite) host() string           { return s.node.IP }
func (s *floeSite) stop()                  { s.node.Stop() }
func (s *floeSite) move()                  { s.node.Move() }

func (s *floeSite) publishName() {
	s.published = newTCPProxy(s.t)
	s.node.Flags = append(s.node.Flags, "--ice-published", s.published.Address())
}

func (s *floeSite) start() {
	if s.published != nil {
		s.published.Forward(s.node.Ice())
	}
	s.node.Start()
	s.node.WaitReady()
}

func (s *floeSite) backUp() (file string) {
	file = filepath.Join(s.t.TempDir(), "backup")
	s.node.Must("backup", file)
	return file
}

func (s *floeSite) stopAndRestore() {
	file := s.backUp()
	s.stop()
	s.node.Dir = s.t.TempDir()
	out := floetest.Floe(s.t, "restore", file, "--yes", "--data", s.node.Dir)
	if out.Exit != 0 {
		s.t.Fatal(out)
	}
}

// stormSite is a real IceStorm with a database.
type stormSite struct {
	t                 *testing.T
	instance, ip, dir string
	storm             *peers.Storm
}

func newStormSite(t *testing.T, instance string) *stormSite {
	return &stormSite{t: t, instance: instance, ip: floetest.NewIP(t), dir: t.TempDir()}
}

func (s *stormSite) service() peers.Service { return instanceAt(s.instance, s.ip) }
func (s *stormSite) host() string           { return s.ip }
func (s *stormSite) stop()                  { s.storm.Stop() }
func (s *stormSite) move()                  { s.ip = floetest.NewIP(s.t) }

func (s *stormSite) start() {
	s.storm = peers.IceStorm(s.t, "--instance", s.instance, "--dir", s.dir, "--host", s.ip, "--port", floetest.IcePort,
		"Discard.Interval=1")
}

func (s *stormSite) stopAndRestore() {
	s.stop()
	backup := os.DirFS(s.dir)
	s.dir = s.t.TempDir()
	if err := os.CopyFS(s.dir, backup); err != nil {
		s.t.Fatal(err)
	}
}
