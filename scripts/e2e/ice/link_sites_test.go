package ice

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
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
	out := floetest.Floe(s.t, "restore", file, "--take-over", "--yes", "--data", s.node.Dir)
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
	s.dir = copyOfDatabase(s.t, s.dir)
}

func copyOfDatabase(t *testing.T, dir string) string {
	restored := t.TempDir()
	if err := os.CopyFS(restored, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	return restored
}

const farName = "far.test"

// namedSite is an IceStorm that one floe node knows as farName, from an /etc/hosts of its own.
type namedSite struct {
	*stormSite
	hostsFile string
}

func newNamedSite(t *testing.T, sender *floetest.Node) *namedSite {
	needs.Root(t, "a mount namespace")
	s := &namedSite{stormSite: newStormSite(t, "Far"), hostsFile: filepath.Join(t.TempDir(), "hosts")}
	s.writeHosts()

	sender.Program = filepath.Join(t.TempDir(), "floe")
	script := fmt.Sprintf(`#!/bin/sh
exec %q --mount sh -c 'mount --bind "$0" /etc/hosts && exec "$@"' %q %q "$@"
`, needs.Tool(t, "unshare"), s.hostsFile, floetest.Binary())
	if err := os.WriteFile(sender.Program, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *namedSite) move() {
	s.stormSite.move()
	s.writeHosts()
}

// writeHosts overwrites the entry in place. If the file were empty for a moment, the name would go to a name server.
func (s *namedSite) writeHosts() {
	f, err := os.OpenFile(s.hostsFile, os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		s.t.Fatal(err)
	}
	defer f.Close()

	if _, err := fmt.Fprintf(f, "%-15s %s\n", s.ip, farName); err != nil {
		s.t.Fatal(err)
	}
}

// gridSite is an IceStorm that a real IceGrid runs, with fixed ports.
type gridSite struct {
	t       *testing.T
	ip, dir string
	grid    *peers.Registry
	// locator is the registry's address for the sending node.
	locator *tcpProxy
}

func newGridSite(t *testing.T, sender *floetest.Node) *gridSite {
	s := &gridSite{t: t, ip: floetest.NewIP(t), dir: t.TempDir(), grid: peers.IceGrid(t, "one"), locator: newTCPProxy(t)}
	s.grid.Admin(t, "application add "+s.descriptor())

	s.locator.Forward(registryAddress(t, s.grid))
	host, port, _ := net.SplitHostPort(s.locator.Address())
	sender.Flags = append(sender.Flags, "--ice-locator", "IceGrid/Locator:"+harness.Endpoint("tcp", host, port))
	return s
}

func registryAddress(t *testing.T, r *peers.Registry) string {
	e := parseProxy(t, r.Locator).Endpoints[0]
	return net.JoinHostPort(e.Host, fmt.Sprint(e.Port))
}

func (s *gridSite) descriptor() string {
	return propertiesFile(s.t, []string{fmt.Sprintf(`<icegrid>
		<application name="Far" import-default-templates="true"><node name="one">
		<icebox id="Far" exe="icebox" activation="manual">
		<service-instance template="IceStorm" instance-name="Far"
			topic-manager-endpoints="tcp -h %[1]s -p %[2]s" publish-endpoints="tcp -h %[1]s -p 10001">
		<properties><property name="IceStorm.LMDB.Path" value="%[3]s"/></properties>
		</service-instance></icebox></node></application></icegrid>`, s.ip, floetest.IcePort, s.dir)})
}

func (s *gridSite) service() peers.Service { return wellKnown(s.grid, "Far") }
func (s *gridSite) host() string           { return s.ip }
func (s *gridSite) start()                 { s.grid.Admin(s.t, "server start Far") }
func (s *gridSite) stop()                  { s.grid.Admin(s.t, "server stop Far") }

func (s *gridSite) move() {
	s.ip = floetest.NewIP(s.t)
	s.grid.Admin(s.t, "application update "+s.descriptor())
}

func (s *gridSite) stopAndRestore() {
	s.stop()
	s.dir = copyOfDatabase(s.t, s.dir)
	s.grid.Admin(s.t, "application update "+s.descriptor())
}
