// Package peers runs real Ice programs for floe's tests: the stock icestormadmin, IceStorm and IceGrid registry, and
// publishers and subscribers in C++, Python and JavaScript. Only tests import it.
//
// Every process exits with the test that started it, even if the test binary is killed, because the programs watch
// their stdin. Every wait has a deadline, and a failed test prints the process's output. If a program is not installed,
// the test is skipped. Parallel tests may use this package but, as with t.Fatal, only from the test's own goroutine.
//
// Start reading at [Service], which locates a topic manager, so that the same check can run against IceStorm and floe.
// [MakeManualGraph] and [CheckManualOutcome] are examples.
package peers

import (
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"floe/scripts/floetest/needs"
)

// Service describes how clients reach a topic service, which is IceStorm or floe.
type Service struct {
	// Manager is the topic manager's proxy: `IceStorm/TopicManager:tcp -h 127.0.0.1 -p 10000`.
	Manager string
	// WS is the topic manager's WebSocket proxy, for JavaScript. It is empty if the service has no such listener.
	WS string
	// Properties are passed to every client, for example `--Ice.Default.Locator=...`.
	Properties []string
	// Settle waits until changes made through other nodes have reached this one. It is nil for a single node.
	Settle func()
}

// Storm is a running stock IceStorm.
type Storm struct {
	Service
	// Finder is the HOST:PORT of IceStorm/Finder.
	Finder string
	// Ports holds the topic manager's port and the publish port of the first replica, separated by a space.
	Ports string
	// PIDs holds the process id of each replica.
	PIDs []int

	*Process
}

// IceStorm starts a stock IceStorm and waits until it responds. args are passed to scripts/peers/icestorm, for example
// "Flush.Timeout=100", "--ws", "--replicas", "3".
func IceStorm(t testing.TB, args ...string) *Storm {
	t.Helper()
	needs.Tool(t, "icebox")
	p := start(t, script(t, "icestorm"), append([]string{"--until-eof"}, args...)...)
	p.WaitLine("ready")
	s := &Storm{Process: p, Service: Service{Manager: p.WaitLine("manager")}, Finder: p.WaitLine("finder")}
	s.Ports = p.WaitLine("ports")
	if slices.Contains(args, "--ws") {
		s.WS = p.WaitLine("ws")
	}
	s.PIDs = pids(t, p.Lines())
	return s
}

// SamePorts returns the arguments that make [IceStorm] start a server on the ports of s.
func (s *Storm) SamePorts() []string {
	manager, publish, _ := strings.Cut(s.Ports, " ")
	return []string{"--port", manager, "--publish-port", publish}
}

// Registry is a running stock icegridregistry that lets every program register its adapters.
type Registry struct {
	// Locator is the value for Ice.Default.Locator.
	Locator string
	// PIDs holds the registry's process id.
	PIDs []int

	*Process
}

// IceGridRegistry starts a stock icegridregistry and waits until it responds. args are passed to
// scripts/peers/icegridregistry. Use "--dir" and "--port" to restart a registry with the same data and address.
func IceGridRegistry(t testing.TB, args ...string) *Registry {
	t.Helper()
	needs.Tool(t, "icegridregistry")
	p := start(t, script(t, "icegridregistry"), append([]string{"--until-eof"}, args...)...)
	p.WaitLine("ready")
	return &Registry{Process: p, Locator: p.WaitLine("locator"), PIDs: pids(t, p.Lines())}
}

// AdapterEndpoints returns an adapter's endpoints as icegridadmin prints them, or "" if the registry has none.
func (r *Registry) AdapterEndpoints(t testing.TB, adapter string) string {
	t.Helper()
	cmd := exec.Command("timeout", "-s", "KILL", "10", needs.Tool(t, "icegridadmin"), "--Ice.Default.Locator="+r.Locator,
		"-u", "floe", "-p", "floe", "-e", "adapter endpoints "+adapter)
	out, err := cmd.Output()
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(out))
}

// Kill sends SIGKILL to the server's processes, simulating a crash, and waits for them to exit.
func (s *Storm) Kill() {
	for _, pid := range s.PIDs {
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			s.t.Errorf("kill icestorm: %v", err)
		}
	}
	<-s.done
}

func pids(t testing.TB, lines []string) []int {
	t.Helper()
	var out []int
	for _, line := range lines {
		text, ok := strings.CutPrefix(line, "pid ")
		if !ok {
			continue
		}
		pid, err := strconv.Atoi(text)
		if err != nil {
			t.Fatalf("pid: %v", err)
		}
		out = append(out, pid)
	}
	return out
}
