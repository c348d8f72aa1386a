package doctest_test

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/floetest/executable"
	"floe/scripts/floetest/needs"
	"floe/transport/http/api"
)

func TestProvisionWritesValidConfig(t *testing.T) {
	needs.Time(t)
	n := floetest.NewNode(t, "n1")
	network := netip.PrefixFrom(netip.MustParseAddr(n.IP), 24).Masked().String()
	config := provision(t, "--id", "n1", "--ip", n.IP, "--network", network, "--join", net.JoinHostPort(n.IP, "7499"))
	o := floetest.Floe(t, "start", "--config", config, "--data", config)
	if o.Exit != 1 { // 1 because the data directory is a file; invalid settings would exit with 2
		t.Errorf("floe start: exit code = %d, want 1\n%s", o.Exit, o.Stderr)
	}
}

// Three nodes that scripts/provision has configured must form a cluster without any manual step.
func TestProvisionedNodesFormCluster(t *testing.T) {
	needs.Time(t)
	var nodes []*floetest.Node
	var join []string
	for range 3 {
		n := floetest.NewNode(t, "") // the id comes from the configuration file
		nodes, join = append(nodes, n), append(join, n.Peer())
	}
	for i, n := range nodes {
		n.Start("--config", provision(t, "--id", fmt.Sprintf("n%d", i+1), "--ip", n.IP, "--network", "127.0.0.0/8",
			"--join", strings.Join(join, ","), "--expect", "3"))
	}
	for _, n := range nodes {
		s := n.WaitStatus("three voters with a leader", func(s api.Status) bool { return s.Leader != "" && floetest.Voters(s) == 3 })
		for i := range nodes {
			if id := fmt.Sprintf("n%d", i+1); floetest.Roles(s)[id] == "" {
				t.Errorf("no member %s: %v", id, s.Members)
			}
		}
	}
	nodes[0].Must("create", "A")
	if got := nodes[2].Must("topics"); got != "A\n" {
		t.Errorf("topics on the third node = %q, want A", got)
	}
}

// Vagrant must accept the Vagrantfile, and define as many machines as FLOE_NODES requests.
func TestVagrantfileIsValid(t *testing.T) {
	needs.Soak(t, "package")
	needs.Tool(t, "vagrant")
	dir := t.TempDir()
	for to, from := range map[string]string{
		"Vagrantfile":       root + "/Vagrantfile",
		"scripts/provision": root + "/scripts/provision",
	} {
		to = filepath.Join(dir, to)
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := executable.Write(to, []byte(read(t, from))); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), "vagrant", "validate", "--ignore-provider")
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "VAGRANT_HOME="+filepath.Join(dir, "home"), "VAGRANT_CHECKPOINT_DISABLE=1", "FLOE_NODES=5")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("vagrant validate: %v\n%s", err, out)
	}
	for i := range 5 {
		if want := fmt.Sprintf("==> n%d:", i+1); !strings.Contains(string(out), want) {
			t.Errorf("no machine n%d in\n%s", i+1, out)
		}
	}
}

func TestVagrantfileNamesABoxOutsideTheCatalogue(t *testing.T) {
	needs.Soak(t, "package")
	needs.Tool(t, "vagrant")
	const printBox = `vm = Vagrant::Environment.new.vagrantfile.config.vm; puts "#{vm.box} from #{Array(vm.box_url).join}"`
	for _, c := range []struct{ box, url, want string }{
		{"", "", "floe-ubuntu-22.04 from https://cloud-images.ubuntu.com/"},
		{"mine", "/my.box", "mine from /my.box\n"},
		{"mine", "", "mine from \n"},
		{"", "/my.box", " from /my.box\n"},
	} {
		cmd := exec.CommandContext(t.Context(), needs.Tool(t, "ruby"), "-rvagrant", "-e", printBox)
		cmd.Dir = root
		cmd.Env = append(os.Environ(), "VAGRANT_HOME="+t.TempDir(), "VAGRANT_DOTFILE_PATH="+t.TempDir(),
			"VAGRANT_CHECKPOINT_DISABLE=1", "FLOE_BOX="+c.box, "FLOE_BOX_URL="+c.url)
		out, err := cmd.CombinedOutput()
		if err != nil || !strings.Contains(string(out), c.want) {
			t.Errorf("%+v: got %s, %v", c, out, err)
		}
	}
}

// provision runs scripts/provision with the flags in a temporary root, and returns the path of the configuration file.
func provision(t *testing.T, flags ...string) string {
	t.Helper()
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), root+"/scripts/provision", append(flags, "--root", dir)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("provision: %v\n%s", err, out)
	}
	return filepath.Join(dir, "etc/floe/floe.toml")
}
