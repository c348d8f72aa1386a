package doctest_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/peers"
)

// Each Go and JavaScript program in nats.md must print the block that follows it. The page's first block starts the node.
func TestNATSExamplesPrintDocumentedOutput(t *testing.T) {
	t.Parallel()
	node := peers.Node(t)
	blocks := fenced.FindAllStringSubmatch(readPage(t, "nats.md"), -1)
	r := newPageShell(t, "docs/use/nats.md")
	r.runLines(blocks[0][2])
	ran := 0
	for i, block := range blocks {
		var cmd *exec.Cmd
		switch block[1] {
		case "go":
			if !strings.HasPrefix(block[2], "package main") {
				continue
			}
			r.write("main.go", block[2])
			cmd = exec.CommandContext(t.Context(), "go", "run", filepath.Join(r.dir, "main.go"))
		case "js":
			cmd = exec.CommandContext(t.Context(), node, "--input-type=module", "--eval", r.localize(block[2]))
			cmd.Dir = filepath.Join(root, "scripts", "peers", "js")
		default:
			continue
		}
		var stderr strings.Builder
		cmd.Stderr = &stderr
		if out, err := cmd.Output(); err != nil || string(out) != blocks[i+1][2] {
			t.Errorf("the %s example printed %q, want %q: %v\n%s", block[1], out, blocks[i+1][2], err, &stderr)
		}
		ran++
	}
	if ran != 2 {
		t.Errorf("%d examples ran, want 2", ran)
	}
}

// The page's Go program must also work with the line under "Security", and only with a valid token.
func TestNATSExampleConnectsWithTLSAndAToken(t *testing.T) {
	t.Parallel()
	n := floetest.NewNode(t, "n1")
	certs := floetest.Certs(t, "demo", []string{"node", "--id", "n1", "--host", n.IP}, []string{"client", "--name", "admin", "--role", "cluster"})
	n.Start(append(floetest.WithCerts(certs, "n1"), "--nats", ":4222")...)
	admin := func(command string) (output string) {
		t.Helper()
		args := append(strings.Fields(command), "--addr", n.HTTP(), "--tls-ca", filepath.Join(certs, "ca.crt"),
			"--tls-cert", filepath.Join(certs, "admin.crt"), "--tls-key", filepath.Join(certs, "admin.key"))
		floetest.Eventually(t, floetest.Patience, func() error {
			result := floetest.Floe(t, args...)
			if result.Exit != 0 {
				return fmt.Errorf("%v", result)
			}
			output = result.Stdout
			return nil
		})
		return strings.TrimSpace(output)
	}
	admin("topics") // waits for the node
	admin("create A C")
	admin("link A C 1")
	token := admin("token add app --role publish")

	page := readPage(t, "nats.md")
	_, goSection, _ := strings.Cut(page, "\n## Go\n")
	_, security, _ := strings.Cut(page, "\n## Security\n")
	blocks := fenced.FindAllStringSubmatch(goSection, 2)
	connect := regexp.MustCompile(`\d+\.\d+\.\d+\.\d+`).ReplaceAllString(fenced.FindStringSubmatch(security)[2], n.IP)
	program := strings.NewReplacer(`nc, err := nats.Connect("127.0.0.1:4222")`, connect, `"log"`, `"log"; "os"`).Replace(blocks[0][2])
	binary := filepath.Join(certs, "client")
	if err := os.WriteFile(binary+".go", []byte(program), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", binary, binary+".go").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for given, want := range map[string]string{token: blocks[1][2], "wrong": "authorization violation"} {
		cmd := exec.CommandContext(t.Context(), binary)
		cmd.Dir = certs
		cmd.Env = append(os.Environ(), "FLOE_TOKEN="+given)
		out, err := cmd.CombinedOutput()
		if !strings.Contains(strings.ToLower(string(out)), strings.ToLower(want)) {
			t.Errorf("the program printed %q (%v), want %q", out, err, want)
		}
	}
}
