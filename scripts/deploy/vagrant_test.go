package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

const (
	vagrantBox = "../../out/vagrant/debian-12.box"
	// vagrantFloe is the binary that the Vagrantfile builds for the host.
	vagrantFloe = "../../out/vagrant/floe"
)

var machines = httpNodes{"192.168.56.11:7480", "192.168.56.12:7480", "192.168.56.13:7480"}

// useVagrant selects the provider that the user names, or else reruns the test in the isolation with a libvirt of its
// own. It reports whether the test should go on in this process.
func useVagrant(t *testing.T) bool {
	t.Helper()
	needs.Soak(t, "vagrant")
	needs.Tool(t, "vagrant")
	peers.Program(t)
	provider := os.Getenv("FLOE_SOAK_VAGRANT_PROVIDER")
	if provider == "" {
		if !inIsolation(t, func() {
			for _, tool := range []string{"libvirtd", "qemu-system-x86_64", "mmdebstrap"} {
				needs.Tool(t, tool)
			}
			run(t, "./vagrant-box", vagrantBox)
			run(t, "../package", "--out", t.TempDir()) // downloads the modules that the Vagrantfile's build needs
		}) {
			return false
		}
		provider = "libvirt"
		startLibvirt(t)
	} else if ids, _ := filepath.Glob("../../.vagrant/machines/*/*/id"); len(ids) > 0 {
		t.Fatal("this tree already has machines, whose addresses the test needs; remove them with vagrant destroy")
	}
	t.Setenv("VAGRANT_DEFAULT_PROVIDER", provider)
	t.Setenv("VAGRANT_DOTFILE_PATH", t.TempDir())
	t.Setenv("VAGRANT_CHECKPOINT_DISABLE", "1")
	t.Setenv("VAGRANT_BOX_UPDATE_CHECK_DISABLE", "1")
	t.Setenv("FLOE_NODES", "3")
	return true
}

// startLibvirt starts libvirt, and gives Vagrant a home without boxes, whose settings select emulation.
func startLibvirt(t *testing.T) {
	t.Helper()
	write(t, "/etc/libvirt", "libvirtd.conf", `auth_unix_rw = "none"`+"\n")
	write(t, "/etc/libvirt", "qemu.conf", `user = "root"
group = "root"
security_driver = "none"
cgroup_controllers = []
namespaces = []
stdio_handler = "file"
remember_owner = 0
`)
	run(t, "sh", "-c", "id libvirt-qemu || useradd --system --user-group libvirt-qemu")
	t.Setenv("LIBVIRT_DEFAULT_URI", "qemu:///system")
	daemon(t, "libvirtd")
	eventually(t, func() error { return exec.Command("virsh", "list").Run() })

	home := scratch(t)
	t.Setenv("VAGRANT_HOME", home)
	write(t, home, "Vagrantfile", `Vagrant.configure("2") do |config|
  config.vm.boot_timeout = 1200
  config.ssh.connect_timeout = 120
  config.vm.provider :libvirt do |libvirt|
    libvirt.driver = "qemu" # a machine can have /dev/kvm and still be unable to run guests with it
    libvirt.cpu_mode = "custom"
    libvirt.cpu_model = "qemu64"
  end
end
`)
}

func TestVagrant(t *testing.T) {
	if !useVagrant(t) {
		return
	}
	t.Cleanup(func() { run(t, "vagrant", "destroy", "--force") })
	m := openManual(t, "install.md", "Virtual machines", "../..")
	// up runs a command of the page that must return with a complete cluster, and show it last.
	up := func(part string) {
		t.Helper()
		began := time.Now()
		out := m.run(part)
		s, err := machines.settled(t)
		must(t, err)
		_, last, _ := strings.Cut(out, "Waiting until every node votes...\n")
		if !strings.Contains(last, s.ClusterID) || strings.Contains(last, "==>") || strings.Contains(last, "not ready") {
			t.Fatalf("%s does not end with the status of a ready cluster:\n%s", part, out)
		}
		t.Logf("%s: %.0f s\n%s", part, time.Since(began).Seconds(), last)
	}
	// change requires a quorum at one machine.
	change := func(address, topic string) {
		t.Helper()
		eventually(t, func() error {
			_, err := output(exec.Command(vagrantFloe, "create", topic, "--addr", address))
			if out, _ := output(exec.Command(vagrantFloe, "topics", "--addr", address)); !strings.Contains(out, topic+"\n") {
				return fmt.Errorf("%s lacks the topic %s; create: %v", address, topic, err)
			}
			return nil
		})
	}
	// showsUnreachable runs the page's floe status, once the machine at address has noticed that a node is gone.
	showsUnreachable := func(address, id string) {
		t.Helper()
		awaitUnreachable(t, address, id)
		wantText(t, "the status", m.run("floe status"), "unreachable")
	}

	up("vagrant up")
	change(machines[0], "A")
	ice := startIceStream(t, iceClients{
		topic: "A", subscriberHost: "192.168.56.1",
		endpoints: "tcp -h 192.168.56.11 -p 10000:tcp -h 192.168.56.12 -p 10000:tcp -h 192.168.56.13 -p 10000",
	})
	ice.check(t, "start", 0)

	m.run("halt --force n2")
	change(machines[0], "WithoutN2")
	showsUnreachable(machines[0], "n2")
	ice.check(t, "n2 powered off", crashLoss)
	up("vagrant up n2")
	ice.check(t, "n2 powered on", 0)

	killed := time.Now()
	m.run("--signal KILL")
	eventually(t, func() error {
		s, err := nodeStatus(t, machines[2])
		if err == nil && s.UptimeSeconds > time.Since(killed).Seconds() {
			return fmt.Errorf("n3 has not restarted: uptime = %.0f s", s.UptimeSeconds)
		}
		return err
	})
	machines.await(t)
	ice.check(t, "n3 killed", crashLoss)

	m.run("table inet cut {")
	change(machines[1], "WithoutN1")
	showsUnreachable(machines[1], "n1")
	m.run("nft delete")
	machines.await(t)
	ice.check(t, "n1 cut off", 0)

	eventually(t, func() error {
		_, err := output(exec.Command(vagrantFloe, "transfer", "n3", "--addr", machines[0]))
		if leader := machines.await(t).Leader; leader != "n3" {
			return fmt.Errorf("leader = %s, want n3; transfer: %v", leader, err)
		}
		return nil
	})
	up("vagrant provision n3")
	ice.check(t, "the leader provisioned again", 0)

	checkHook(t, "vagrant", machines, "n")
	m.run("vagrant destroy")
}
