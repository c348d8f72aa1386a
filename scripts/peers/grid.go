package peers

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/poll"
)

// Server starts a program that gets SIGTERM when the test ends or is killed.
func Server(t testing.TB, path string, args ...string) *Process {
	t.Helper()
	return start(t, needs.Tool(t, "setpriv"), append([]string{"--pdeathsig", "TERM", path}, args...)...)
}

// Run runs a stock tool that must succeed, and returns its output.
func Run(t testing.TB, name string, args ...string) string {
	t.Helper()
	return start(t, needs.Tool(t, name), args...).output()
}

func (p *Process) output() string {
	p.t.Helper()
	if exit := p.Wait(); exit != 0 {
		p.t.Fatalf("%q: exit %d: %s", p.cmd.Args, exit, p.tail())
	}
	return strings.Join(p.Lines(), "\n")
}

// IceGrid starts a stock registry with the default templates, and a stock
// icegridnode of each name. Servers run as the user of the test.
func IceGrid(t testing.TB, nodes ...string) *Registry {
	t.Helper()
	r := IceGridRegistry(t, "IceGrid.Registry.DefaultTemplates=/usr/share/ice/templates.xml",
		"IceGrid.Registry.DynamicRegistration=0")
	for _, name := range nodes {
		args := []string{
			"--Ice.Default.Locator=" + r.Locator, "--IceGrid.Node.Name=" + name, "--IceGrid.Node.Data=" + t.TempDir(),
			"--IceGrid.Node.Endpoints=tcp -h 127.0.0.1", "--IceGrid.Node.PrintServersReady=node",
		}
		if os.Getuid() == 0 { // the default user, nobody, cannot enter the test's directories
			accounts := filepath.Join(t.TempDir(), "accounts")
			if err := os.WriteFile(accounts, []byte("root nobody\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			args = append(args, "--IceGrid.Node.UserAccounts="+accounts, "--IceGrid.Node.AllowRunningServersAsRoot=1")
		}
		node := Server(t, needs.Tool(t, "icegridnode"), args...)
		poll.Until(t, "icegridnode is ready", func() bool { return strings.Contains(node.Stderr(), "node ready") })
	}
	return r
}

// Admin runs an icegridadmin command that must succeed, and returns its output.
func (r *Registry) Admin(t testing.TB, command string) string {
	t.Helper()
	return Run(t, "icegridadmin", "--Ice.Default.Locator="+r.Locator, "-u", "floe", "-p", "floe", "-e", command)
}

// Metrics has a Python client read a view from a Metrics facet. It returns a
// sorted line for each topic and subscriber; see py/metrics.py.
func Metrics(t testing.TB, proxy, view string) string {
	t.Helper()
	return start(t, must(t, python), script(t, "py", "metrics.py"), proxy, view).output()
}
