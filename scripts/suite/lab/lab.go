// Package lab runs the floe binary as a cluster of processes and injects faults into it. Start reading at [Create] and
// [Node.Start].
//
// As root, each node gets its own network namespace, connected to a bridge in a further namespace, the hub. The host's
// network is not touched. Nodes have the addresses 10.77.LAB.NODE. Clients run in the hub at 10.77.LAB.254, so they can
// still reach partitioned nodes. Without root, the nodes listen on 127.77.LAB.NODE, and network, disk and clock faults
// are unavailable.
//
// The faults are:
//
//	network   nft drops packets by direction (Partition, Oneway, Bridge)
//	          a user-space wire delays, drops, duplicates or corrupts them (Spoil)
//	disk      ext4 on a loop device: filled (Fill), frozen (Freeze), its
//	          power cut (PowerCut); strace fails or delays syncs and writes
//	          (InjectDiskFault); a bit of a file is flipped (Damage)
//	address   the peer address changes while the node is down (Move)
//	clock     clock_gettime of the node's process is replaced (SetClock, SetDrift)
//	process   SIGKILL (Kill), SIGSTOP (Pause)
//	member    floe leave, remove, join (Leave, ForceRemove, Replace, Readmit)
//
// A lab is a directory that holds its state and the nodes' data and logs. Its number is part of every address and
// namespace name. Create first removes whatever earlier runs left behind.
package lab

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"floe/scripts/floetest/executable"
	"floe/scripts/suite/history"
)

// Lab is a cluster under test. Its methods are not safe for concurrent use, but those of [Node] are.
type Lab struct {
	Number int     `json:"number"`
	Nodes  []*Node `json:"nodes"`
	// Namespaces is set if each node has its own network namespace, which needs root.
	Namespaces bool `json:"namespaces"`
	// Owner is the process whose exit makes the lab garbage for Sweep. It is zero for a persistent lab.
	Owner process `json:"owner"`
	// Binary is the lab's copy of the floe program.
	Binary string `json:"binary"`
	// OtherBinary is the lab's copy of another release, if any.
	OtherBinary string `json:"other_binary,omitempty"`
	// FarBinary is the lab's copy of the far cluster's release, if that differs.
	FarBinary string `json:"far_binary,omitempty"`
	// RoundTrip is the distance between the two clusters; see SetRoundTrip.
	RoundTrip time.Duration `json:"round_trip_ns,omitempty"`
	// LocalRoundTrip is the distance between the nodes of one cluster; see SetLocalRoundTrip.
	LocalRoundTrip time.Duration `json:"local_round_trip_ns,omitempty"`
	// Replicas and NamedHost are as in [Config].
	Replicas  bool `json:"replicas,omitempty"`
	NamedHost bool `json:"named_host,omitempty"`
	// Flags are added to every start of a node.
	Flags []string `json:"flags,omitempty"`
	// NATS is set if the nodes have NATS listeners.
	NATS bool `json:"nats,omitempty"`
	// TLS is set if the nodes have certificates, and so need join tokens.
	TLS bool `json:"tls,omitempty"`
	// Advertise is as in [Config].
	Advertise bool `json:"advertise,omitempty"`
	// BootstrapExpect is as in [Config].
	BootstrapExpect int `json:"bootstrap_expect,omitempty"`
	// Cuts holds the directions in which packets are dropped, by fault name.
	Cuts map[string][]Cut `json:"cuts,omitempty"`
	// Lines holds the degraded network paths, by fault name. Wire is the process that emulates them.
	Lines map[string][]Line `json:"lines,omitempty"`
	Wire  process           `json:"wire"`
	// Disks and Clocks are set if each node has its own file system and wall clock.
	Disks  bool `json:"disks"`
	Clocks bool `json:"clocks"`

	// OnProcess, if not nil, is called when a node's process starts or ends. For a process that exited without a signal
	// from the lab, output is the end of its log. Set it before the first start.
	OnProcess func(node string, event history.ProcessEvent, output string) `json:"-"`

	commandFlags []string // see UseToken

	dir    string
	saving sync.Mutex // guards the fields that save writes, and the state file
}

// Cut is a direction in which packets are dropped.
type Cut struct{ From, To string }

// ErrNone means that no persistent lab exists.
var ErrNone = errors.New("no cluster is up: see scripts/cluster up")

// maxLabs is the highest lab number, which must fit in one byte of an IP address.
const maxLabs = 250

// root returns the directory that holds all labs. For the root user it ignores TMPDIR, because namespace names are
// shared by the whole machine.
func root() string {
	if os.Geteuid() == 0 {
		return "/tmp/floe-lab"
	}
	return filepath.Join(os.TempDir(), fmt.Sprintf("floe-lab-%d", os.Getuid()))
}

// Config describes the lab to create.
type Config struct {
	Nodes int
	// FarNodes is the size of a second cluster, whose nodes follow the others.
	FarNodes int
	// NonVoters names the nodes that join without a vote.
	NonVoters []string
	// Binary is the floe program, which is copied.
	Binary string
	// OtherBinary is another release, which the first OtherNodes nodes run until they are upgraded.
	OtherBinary string
	OtherNodes  int
	// FarBinary is a release that the far cluster runs throughout, instead of Binary.
	FarBinary string
	// Replicas makes the nodes run in place of IceStorm's replicas, and serve rtmgr's REST API.
	Replicas bool
	// NamedHost gives the lab a host that the nodes know as HostName. It needs root, and excludes Clocks.
	NamedHost bool
	// Flags are added to every start of a node.
	Flags []string
	// NATS gives each node a NATS listener.
	NATS bool
	// TLS gives each node a certificate and a gossip key.
	TLS bool
	// Advertise makes every second node bind all addresses and advertise its own, as a pod does, until it moves. It
	// takes effect only with namespaces, and excludes StartSuccessor.
	Advertise bool
	// BootstrapExpect, unless 0, is how many nodes form a cluster together. As in the production guide, every voter then
	// has that flag and a join list at every start. It excludes Replicas, and does not apply to a smaller cluster.
	BootstrapExpect int
	// Loopback makes a lab without namespaces, even for root.
	Loopback bool
	// Stay makes the lab persistent: it outlives this process.
	Stay bool
	// Disks and Clocks request a file system and a wall clock for each node. Both need root, and Clocks needs amd64.
	Disks, Clocks bool
}

// Create removes abandoned labs and sets up a new one, without starting its nodes. On error it leaves nothing behind.
func Create(c Config) (*Lab, error) {
	if err := Sweep(); err != nil {
		return nil, err
	}
	root := os.Geteuid() == 0 && !c.Loopback
	l := &Lab{Namespaces: root, Disks: root && c.Disks, Clocks: root && c.Clocks && ClocksSupported(), Flags: c.Flags,
		NATS: c.NATS, TLS: c.TLS, Replicas: c.Replicas, NamedHost: c.NamedHost, Advertise: root && c.Advertise,
		BootstrapExpect: c.BootstrapExpect, Cuts: map[string][]Cut{}}
	if !c.Stay {
		l.Owner = self()
	}
	if err := l.takeNumber(); err != nil {
		return nil, err
	}
	for i := range c.Nodes {
		n := l.newNode(i + 1)
		n.NonVoter = slices.Contains(c.NonVoters, n.Name)
		n.OtherRelease = c.OtherBinary != "" && i < c.OtherNodes
		l.Nodes = append(l.Nodes, n)
	}
	for _, name := range FarNames(c.FarNodes) {
		n := l.newNode(len(l.Nodes) + 1)
		n.Name, n.Far = name, true
		l.Nodes = append(l.Nodes, n)
	}
	err := errors.Join(l.takeBinaries(c), l.save(), l.makeCertificates(), l.build(), l.makeDisks(), l.configureReplicas(),
		l.makeNamedHost())
	if err != nil {
		return nil, errors.Join(err, l.Remove())
	}
	return l, nil
}

// takeNumber reserves a free lab number by creating its directory.
func (l *Lab) takeNumber() error {
	if err := os.MkdirAll(root(), 0o755); err != nil {
		return err
	}
	// A persistent lab takes the lowest free number. Others start at a random one, so that the number of a removed lab
	// is not reused while its test is still checking the cleanup.
	first := 0
	if l.Owner != (process{}) {
		first = rand.IntN(maxLabs - 50)
	}
	for i := range maxLabs {
		n := 1 + (first+i)%maxLabs
		dir := filepath.Join(root(), strconv.Itoa(n))
		err := os.Mkdir(dir, 0o755)
		if errors.Is(err, fs.ErrNotExist) { // another process just removed the last lab and the root directory
			return l.takeNumber()
		}
		if errors.Is(err, fs.ErrExist) {
			continue
		}
		l.Number, l.dir = n, dir
		return err
	}
	return fmt.Errorf("all %d labs under %s are in use", maxLabs, root())
}

// takeBinaries copies the binaries into the lab, so that a later build does not affect a running cluster.
func (l *Lab) takeBinaries(c Config) error {
	l.Binary = filepath.Join(l.dir, "bin", "floe")
	errs := []error{copyBinary(c.Binary, l.Binary)}
	if c.OtherBinary != "" {
		l.OtherBinary = filepath.Join(l.dir, "other-bin", "floe")
		errs = append(errs, copyBinary(c.OtherBinary, l.OtherBinary))
	}
	if c.FarBinary != "" {
		l.FarBinary = filepath.Join(l.dir, "far-bin", "floe")
		errs = append(errs, copyBinary(c.FarBinary, l.FarBinary))
	}
	return errors.Join(errs...)
}

func copyBinary(from, to string) error {
	b, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	if err := os.Mkdir(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	return executable.Write(to, b)
}

// Open returns the lab with the given number, or the newest persistent lab if number is 0.
func Open(number int) (*Lab, error) {
	if number != 0 {
		return load(number)
	}
	all, err := List()
	if err != nil {
		return nil, err
	}
	for i := len(all) - 1; i >= 0; i-- {
		if all[i].Owner == (process{}) {
			return all[i], nil
		}
	}
	return nil, ErrNone
}

// List returns all labs, sorted by number.
func List() ([]*Lab, error) {
	entries, err := os.ReadDir(root())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var all []*Lab
	for n := 1; n <= maxLabs; n++ {
		for _, e := range entries {
			if e.Name() != strconv.Itoa(n) {
				continue
			}
			if l, err := load(n); err == nil { // a lab that is being created has no state file yet
				all = append(all, l)
			}
		}
	}
	return all, nil
}

func load(number int) (*Lab, error) {
	l := &Lab{dir: filepath.Join(root(), strconv.Itoa(number))}
	b, err := os.ReadFile(l.statePath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("there is no cluster %d: see scripts/cluster list", number)
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(b, l); err != nil {
		return nil, fmt.Errorf("%s: %w", l.statePath(), err)
	}
	for _, n := range l.Nodes {
		n.lab = l
	}
	return l, nil
}

// save writes the state file atomically.
func (l *Lab) save() error {
	l.saving.Lock()
	defer l.saving.Unlock()
	b, err := json.MarshalIndent(l, "", "  ")
	if err != nil {
		return err
	}
	next := l.statePath() + ".next"
	if err := os.WriteFile(next, b, 0o644); err != nil {
		return err
	}
	return os.Rename(next, l.statePath())
}

const stateFile = "lab.json"

func (l *Lab) statePath() string { return filepath.Join(l.dir, stateFile) }

// Dir returns the directory that holds the nodes' data and logs.
func (l *Lab) Dir() string { return l.dir }

// Node returns the node with the given name, such as n1.
func (l *Lab) Node(name string) (*Node, error) {
	for _, n := range l.Nodes {
		if n.Name == name {
			return n, nil
		}
	}
	return nil, fmt.Errorf("no node %q: there are n1 to n%d", name, len(l.Nodes))
}

// Names returns the nodes' names.
func (l *Lab) Names() []string {
	var out []string
	for _, n := range l.Nodes {
		out = append(out, n.Name)
	}
	return out
}

// Network returns the subnet of the nodes and clients, in CIDR notation.
func (l *Lab) Network() string { return fmt.Sprintf("%s.%d.0/24", l.prefix(), l.Number) }

// ClientHost is the address of the clients, which no network fault cuts off.
func (l *Lab) ClientHost() string { return l.host(254) }

func (l *Lab) prefix() string {
	if l.Namespaces {
		return "10.77"
	}
	return "127.77"
}

// Remove kills the lab's processes and removes its namespaces, data and logs. It continues after errors and is
// idempotent.
func (l *Lab) Remove() error {
	var errs []error
	for _, n := range l.Nodes {
		errs = append(errs, n.Kill())
	}
	errs = append(errs, l.tearDown(), removeAll(l.dir))
	_ = os.Remove(root()) // succeeds only if this was the last lab
	return errors.Join(errs...)
}

// removeAll removes a lab's directory with the disks mounted in it.
func removeAll(dir string) error {
	if err := unmountAll(dir); err != nil {
		return err // otherwise the data would be deleted while the mount remains
	}
	return os.RemoveAll(dir)
}

// Sweep removes labs whose owner has exited, partly created labs, and namespaces that belong to no lab.
func Sweep() error {
	// The lock keeps two sweeps from removing the same lab.
	if dir, err := os.Open(root()); err == nil {
		defer dir.Close()
		if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX); err != nil {
			return fmt.Errorf("lock %s: %w", root(), err)
		}
	}
	all, err := List()
	if err != nil {
		return err
	}
	errs := []error{sweepStateless()}
	for _, l := range all {
		if l.Owner != (process{}) && !l.Owner.alive() {
			errs = append(errs, l.Remove())
		}
	}
	return errors.Join(append(errs, sweepNamespaces())...)
}

// creationGrace is how long a new lab directory may lack a state file.
const creationGrace = time.Minute

// sweepStateless removes lab directories whose creator exited before it wrote the state file.
func sweepStateless() error {
	entries, err := os.ReadDir(root())
	if err != nil {
		return ignoreMissing(err)
	}
	var errs []error
	for _, e := range entries {
		dir := filepath.Join(root(), e.Name())
		info, err := e.Info()
		if err != nil || time.Since(info.ModTime()) < creationGrace {
			errs = append(errs, ignoreMissing(err))
			continue
		}
		if _, err := os.Stat(filepath.Join(dir, stateFile)); errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, removeAll(dir))
		}
	}
	return errors.Join(errs...)
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Enter replaces this process with argv, inside the hub namespace if the lab has one. It returns only on error.
func (l *Lab) Enter(argv []string) error {
	return l.within(hub, func() error { return syscall.Exec(argv[0], argv, os.Environ()) })
}
