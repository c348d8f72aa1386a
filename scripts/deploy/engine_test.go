package deploy

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/transport/http/api"
)

// The test's own addresses on the containers' network. They exist only in an isolated test's namespace.
const (
	hostIP     = "10.0.2.1"
	listenerIP = "10.0.2.10"
)

// engine simulates a container engine inside the namespaces of an isolated test.
type engine struct {
	t       *testing.T
	image   image
	root    string // the unpacked image
	names   *nameServer
	volumes map[string]string
	created int
}

func newEngine(t *testing.T, search string) *engine {
	t.Helper()
	syscall.Umask(0o022)
	e := &engine{t: t, image: loadImage(t), volumes: map[string]string{}}
	e.root = e.image.unpack(t, scratch(t))
	resolver := write(t, e.root, "etc/resolv.conf", "nameserver "+hostIP+"\nsearch "+search+"\noptions ndots:5\n")
	e.mount(resolver, "/etc/resolv.conf", false)
	e.mount(write(t, scratch(t), "nsswitch.conf", "hosts: dns\n"), "/etc/nsswitch.conf", false) // bypasses systemd-resolved
	must(t, os.MkdirAll("/run/netns", 0o755))
	must(t, syscall.Mount("tmpfs", "/run/netns", "tmpfs", 0, ""))
	// Fix the bridge's MAC address, which would otherwise change when ports are added or removed.
	e.ip("link set lo up", "link add br0 address 02:00:00:00:00:01 type bridge", "link set br0 up",
		"addr add "+hostIP+"/24 dev br0", "addr add "+listenerIP+"/24 dev br0")
	e.names = startNameServer(t)
	return e
}

func (e *engine) ip(commands ...string) {
	e.t.Helper()
	for _, command := range commands {
		run(e.t, "ip", strings.Fields(command)...)
	}
}

func (e *engine) mount(from, to string, readOnly bool) {
	e.t.Helper()
	must(e.t, syscall.Mount(from, to, "", syscall.MS_BIND, ""))
	if readOnly {
		must(e.t, syscall.Mount("", to, "", syscall.MS_BIND|syscall.MS_REMOUNT|syscall.MS_RDONLY, ""))
	}
}

// volume returns the directory of a named volume, and calls prepare if it is new.
func (e *engine) volume(name string, prepare func(dir string)) string {
	if e.volumes[name] == "" {
		e.volumes[name] = scratch(e.t)
		prepare(e.volumes[name])
	}
	return e.volumes[name]
}

func (e *engine) temporary(at string) mount {
	dir := scratch(e.t)
	must(e.t, os.Chmod(dir, 0o777))
	return mount{from: dir, to: at}
}

type mount struct {
	from, to string
	readOnly bool
}

// container is one run of the image. Set the fields from name to readOnly, then call start.
type container struct {
	name, ip, user string
	args, env      []string
	mounts         []mount
	readOnly       bool

	engine      *engine
	netns, root string
	process     *exec.Cmd
}

// create returns a container with the image's settings and a previously unused IP address.
func (e *engine) create(name, image string) *container {
	e.t.Helper()
	if image != e.image.name {
		e.t.Fatalf("%s needs image %s, but the archive has %s", name, image, e.image.name)
	}
	e.created++
	return &container{
		name: name, ip: fmt.Sprint("10.0.2.", 100+e.created), user: e.image.User, env: slices.Clone(e.image.Env),
		engine: e, netns: fmt.Sprint("c", e.created), root: scratch(e.t),
	}
}

func (c *container) start() {
	e, t, in := c.engine, c.engine.t, "-n "+c.netns
	t.Helper()
	if !c.readOnly || c.user == "" || strings.HasPrefix(c.user, "0") {
		t.Fatalf("%s: user = %q, read-only root = %t, want a non-root user and true", c.name, c.user, c.readOnly)
	}
	e.ip("netns add "+c.netns, "link add "+c.netns+" type veth peer name eth0 netns "+c.netns, "link set "+c.netns+" master br0 up",
		in+" link set lo up", in+" addr add "+c.ip+"/24 dev eth0", in+" link set eth0 up")
	e.mount(e.root, c.root, c.readOnly)
	for _, m := range c.mounts {
		must(t, os.MkdirAll(filepath.Join(e.root, m.to), 0o755))
		e.mount(m.from, filepath.Join(c.root, m.to), m.readOnly)
	}
	log, err := os.CreateTemp("", "log")
	must(t, err)
	defer log.Close()
	c.process = c.command(slices.Concat(e.image.Entrypoint, c.args)...)
	c.process.Stdout, c.process.Stderr = log, log
	must(t, c.process.Start())
	t.Cleanup(func() {
		if text := read(t, log.Name()); t.Failed() {
			t.Logf("%s at %s:\n%s", c.name, c.ip, text[max(0, len(text)-2500):])
		}
	})
}

// command prepares a command inside the container.
func (c *container) command(argv ...string) *exec.Cmd {
	uid, gid, _ := strings.Cut(c.user, ":")
	enter := []string{"--net=/run/netns/" + c.netns, "--root=" + c.root, "--wd=" + c.root, "--setuid=" + uid, "--setgid=" + gid, "--"}
	cmd := exec.Command("nsenter", append(enter, argv...)...)
	cmd.Env = c.env
	return cmd
}

func (c *container) floe(args ...string) (string, error) {
	return output(c.command(append([]string{"floe"}, args...)...))
}

// must repeats an idempotent floe command until it succeeds.
func (c *container) must(args ...string) (stdout string) {
	c.engine.t.Helper()
	eventually(c.engine.t, func() (err error) {
		stdout, err = c.floe(args...)
		return err
	})
	return stdout
}

// stop signals the container, waits for it to exit, and removes it from the network.
func (c *container) stop(signal syscall.Signal) {
	t := c.engine.t
	t.Helper()
	must(t, c.process.Process.Signal(signal))
	defer time.AfterFunc(floetest.Patience, func() { _ = c.process.Process.Kill() }).Stop()
	if err := c.process.Wait(); err != nil && signal != syscall.SIGKILL {
		t.Fatalf("%s: %v", c.name, err)
	}
	c.engine.ip("link del "+c.netns, "netns del "+c.netns)
}

func (c *container) status() (s api.Status) {
	c.engine.t.Helper()
	must(c.engine.t, json.Unmarshal([]byte(c.must("status", "--json")), &s))
	return s
}

// awaitCluster waits until exactly these containers are the voters of one cluster, and returns the cluster's ID. If id
// is not empty, the ID must equal it.
func awaitCluster(t *testing.T, id string, containers ...*container) string {
	t.Helper()
	for _, c := range containers {
		c.must("ready")
		eventually(t, func() error {
			s := c.status()
			if id = cmp.Or(id, s.ClusterID); s.ClusterID != id {
				t.Fatalf("%s is in cluster %s, want %s", c.name, s.ClusterID, id)
			}
			idle := func(m api.Member) bool { return !m.Voter || m.Role != "leader" && m.Role != "follower" }
			if len(s.Members) != len(containers) || slices.ContainsFunc(s.Members, idle) {
				return fmt.Errorf("%s sees %v, want %d voters; problems: %q", c.name, floetest.Roles(s), len(containers), s.Problems)
			}
			return nil
		})
	}
	return id
}
