package peers

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// NATSServerProgram returns the path of the nats-server that scripts/tools/go.mod names. Go builds it on first use and
// keeps it in its cache.
var NATSServerProgram = sync.OnceValues(func() (string, error) { return goInTools("tool", "-n", "nats-server") })

// NATSServerVersion returns the version of that nats-server.
func NATSServerVersion() (string, error) {
	return goInTools("list", "-m", "-f", "{{.Version}}", "github.com/nats-io/nats-server/v2")
}

func goInTools(args ...string) (string, error) {
	at, err := dir()
	if err != nil {
		return "", err
	}
	var stderr strings.Builder
	cmd := exec.Command("go", args...)
	cmd.Dir, cmd.Stderr = filepath.Join(at, "..", "tools"), &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

// NATSServer starts nats-server with the flags, on port 4222 of the IP address. It does not wait for it.
func NATSServer(t testing.TB, ip string, flags ...string) *Process {
	t.Helper()
	return start(t, must(t, NATSServerProgram), append(flags, "--addr", ip)...)
}

// NodeJS starts a script from the js directory.
func NodeJS(t testing.TB, file string, args ...string) *Process {
	t.Helper()
	return start(t, must(t, node), append([]string{script(t, "js", file)}, args...)...)
}

// NATSC is the path of a client on the system's nats.c. Its usage is in c/nats-client.c.
type NATSC string

// BuildNATSC compiles that client. It lasts as long as the test.
func BuildNATSC(t testing.TB) NATSC {
	t.Helper()
	source, program := script(t, "c", "nats-client.c"), filepath.Join(t.TempDir(), "nats-client")
	return NATSC(must(t, func() (string, error) {
		if err := lookPaths("gcc"); err != nil {
			return "", err
		}
		if _, err := os.Stat("/usr/include/nats/nats.h"); err != nil {
			return "", missingError("NATS for C")
		}

		cmd := exec.Command("gcc", "-Wall", "-Wextra", "-Werror", "-o", program, source, "-lnats")
		if out, err := cmd.CombinedOutput(); err != nil {
			return "", fmt.Errorf("%s: %w\n%s", cmd, err, out)
		}
		return program, nil
	}))
}

// Start starts the client.
func (c NATSC) Start(t testing.TB, args ...string) *Process {
	t.Helper()
	return start(t, string(c), args...)
}
