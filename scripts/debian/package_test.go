package debian

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
)

// build builds the package with the given version and returns its path.
func build(t *testing.T, version string) string {
	t.Helper()
	out := t.TempDir()
	run(t, "../package", "--out", out, "--version", version)
	return filepath.Join(out, "floe_"+version+"_"+runtime.GOARCH+".deb")
}

func TestPackage(t *testing.T) {
	needs.Soak(t, "package")
	for _, tool := range []string{"dpkg-deb", "file", "man"} {
		needs.Tool(t, tool)
	}
	deb := build(t, "1.2.3")
	t.Run("contents", func(t *testing.T) { checkContents(t, deb) })
	t.Run("archives", func(t *testing.T) { checkArchives(t, filepath.Dir(deb)) })
	t.Run("service lifecycle", func(t *testing.T) { checkServiceLifecycle(t, deb) })
}

// checkContents checks that the binary is static and reports its version, and that the package has the shell
// completions and manual pages.
func checkContents(t *testing.T, deb string) {
	binary := filepath.Join(filepath.Dir(deb), "floe")
	if out := run(t, binary, "version"); !strings.HasPrefix(out, "floe 1.2.3,") {
		t.Errorf("floe version = %q, want 1.2.3", out)
	}
	if out := run(t, "file", "--brief", binary); !strings.Contains(out, "statically linked") {
		t.Errorf("the binary is not statically linked: %s", out)
	}
	if out := run(t, "dpkg-deb", "--field", deb, "Version", "Architecture"); out != "Version: 1.2.3\nArchitecture: "+runtime.GOARCH+"\n" {
		t.Errorf("package fields = %q, want version 1.2.3 and this architecture", out)
	}
	files := t.TempDir()
	run(t, "dpkg-deb", "--extract", deb, files)
	for shell, at := range map[string]string{
		"bash": "bash-completion/completions/floe", "zsh": "zsh/vendor-completions/_floe", "fish": "fish/vendor_completions.d/floe.fish",
	} {
		got, err := os.ReadFile(filepath.Join(files, "usr/share", at))
		if want := run(t, binary, "completion", shell); err != nil || string(got) != want {
			t.Errorf("completions for %s differ from the output of floe completion; err = %v", shell, err)
		}
	}
	checkNotices(t, binary, run(t, "cat", filepath.Join(files, "usr/share/doc/floe/THIRD_PARTY_NOTICES")))
	run(t, "grep", "-q", "common-licenses/Apache-2.0", filepath.Join(files, "usr/share/doc/floe/copyright"))
	if out := run(t, "zcat", filepath.Join(files, "usr/share/doc/floe/changelog.gz")); !strings.HasPrefix(out, "floe (1.2.3) ") {
		t.Errorf("changelog = %q, want an entry for 1.2.3", out)
	}
	pages, err := filepath.Glob(filepath.Join(files, "usr/share/man/man1/floe*.1.gz"))
	if err != nil || len(pages) < 30 {
		t.Fatalf("manual pages = %d, %v, want at least 30", len(pages), err)
	}
	out := run(t, "man", append([]string{"--local-file", "--warnings=w"}, pages...)...)
	if n := strings.Count(out, "\nSYNOPSIS\n"); n != len(pages) || strings.Contains(out, "warning:") {
		t.Errorf("man rendered %d of %d pages, want all and no warning:\n%s", n, len(pages), out)
	}
}

// checkArchives checks the checksums, and that each archive has the manual and a static binary for its processor.
func checkArchives(t *testing.T, dir string) {
	listed := run(t, "env", "-C", dir, "sha256sum", "--check", "SHA256SUMS")
	for arch, processor := range map[string]string{"amd64": "x86-64", "arm64": "aarch64"} {
		name, files := "floe_1.2.3_linux_"+arch, t.TempDir()
		run(t, "tar", "-x", "-C", files, "-f", filepath.Join(dir, name+".tar.gz"))
		checked := listed + run(t, "env", "-C", filepath.Join(files, name), "sha256sum", "--check", "SHA256SUMS")
		for _, file := range []string{name + ".tar.gz", "floe", "LICENSE", "README.md", "docs/start/install.md", "man/man1/floe.1.gz"} {
			if !strings.Contains(checked, "\n"+file+": OK\n") {
				t.Errorf("%s: no checksum of %s in\n%s", arch, file, checked)
			}
		}
		checkNotices(t, filepath.Join(files, name, "floe"), run(t, "cat", filepath.Join(files, name, "THIRD_PARTY_NOTICES")))
		if out := run(t, "file", filepath.Join(files, name, "floe")); !strings.Contains(out, processor) || !strings.Contains(out, "statically linked") {
			t.Errorf("want a static binary for %s: %s", arch, out)
		}
	}
}

// checkServiceLifecycle installs the package, starts the service, reboots, reloads, crashes, upgrades and purges.
func checkServiceLifecycle(t *testing.T, deb string) {
	needs.Root(t, "a container")
	needs.Tool(t, "mmdebstrap")
	needs.Tool(t, "systemd-nspawn")
	needs.Tool(t, "ss")
	needs.Tool(t, "curl")
	c := newContainer(t)
	c.put(deb, "new.deb")
	c.put("../provision", "provision")
	c.boot()

	followManual(c)
	c.must("systemd-analyze", "verify", "--man=no", "/usr/lib/systemd/system/floe.service")
	c.must("systemd-analyze", "security", "--no-pager", "--threshold=25", "floe.service") // the threshold is the exposure score times ten

	c.awaitTopics("")
	c.must("floe", "create", "Alarms")
	c.reboot()
	c.awaitTopics("Alarms\n")

	checkSandboxCostsNothing(c)
	checkReload(c)
	checkReloadOfInvalidFile(c)
	checkReloadWithOverrides(c)
	checkCrashesRestart(c)
	checkWrongSettingStaysDown(c)
	c.awaitTopics("Alarms\n")

	c.must("sh", "-c", "echo 'log-level = \"debug\"' >>/etc/floe/floe.toml")
	first := c.pid()
	c.must("dpkg", "--install", "/new.deb")
	if c.pid() == first {
		t.Error("the old process still runs after the upgrade")
	}
	c.awaitTopics("Alarms\n")
	if out := c.must("floe", "status", "--json"); !strings.Contains(out, `"1.2.3"`) {
		t.Errorf("no version 1.2.3 after the upgrade in %s", out)
	}
	if out := c.must("cat", "/etc/floe/floe.toml"); !strings.Contains(out, "debug") {
		t.Errorf("the upgrade overwrote the configuration: %s", out)
	}

	checkPolicyForbidsRestart(c)
	c.must("floe", "backup", "/srv/floe.backup")

	c.must("systemctl", "stop", "floe")
	if out := c.must("systemctl", "show", "floe"); !strings.Contains(out, "\nResult=success\n") || !strings.Contains(out, "\nExecMainStatus=0\n") {
		t.Errorf("the service did not stop cleanly: %s", out)
	}
	c.must("systemctl", "start", "floe")
	c.awaitTopics("Alarms\n")
	c.must("apt-get", "remove", "--yes", "floe")
	if c.pid() != "0" {
		t.Error("the node runs after the removal")
	}
	if !c.has("var/lib/floe") || !c.has("etc/floe/floe.toml") {
		t.Error("the removal deleted data or configuration, which only a purge may do")
	}
	c.must("dpkg", "--install", "/new.deb")
	c.must("systemctl", "is-enabled", "floe")
	c.must("apt-get", "purge", "--yes", "floe")
	for _, path := range []string{"usr/bin/floe", "usr/lib/systemd/system/floe.service", "etc/floe", "etc/systemd/system/multi-user.target.wants/floe.service", "var/lib/floe"} {
		if c.has(path) {
			t.Errorf("/%s still exists after a purge", path)
		}
	}

	c.must("/provision", "--id", "n1", "--ip", "127.0.0.1", "--network", "127.0.0.0/8", "--deb", "/new.deb")
	c.awaitTopics("")
	c.must("/provision", "--id", "n1", "--ip", "127.0.0.1", "--network", "127.0.0.0/8", "--deb", "/new.deb") // provisioning is idempotent
	c.awaitTopics("")
	c.reboot()
	c.awaitTopics("")

	checkLongStop(c)
	checkPurgeOfDisks(c)
	checkRestoreBeforeFirstStart(c)
	checkSpoolAfterStartAsRoot(c)
}

// startPlainNode starts a node without a sandbox, as a unit with the node's name.
func (c *container) startPlainNode(id, ip string, flags ...string) {
	c.t.Helper()
	c.must(append([]string{"systemd-run", "--service-type=notify", "--unit", id,
		"floe", "start", "--id", id, "--bind", ip, "--data", "/srv/" + id}, flags...)...)
}

// checkSandboxCostsNothing compares the service's listen queues and process metrics with those of a plain node.
func checkSandboxCostsNothing(c *container) {
	c.startPlainNode("plain", "127.0.0.9")
	defer c.must("systemctl", "stop", "plain")
	describe := func(ip string) string {
		return run(c.t, "nsenter", "--target", c.init, "--net", "sh", "-c", `ss -Hltn src $1 | awk '{ print "queue", $3 }'
			curl -sS --noproxy '*' $1:7480/metrics | grep -E '^# TYPE (process|go)_'`, "sh", ip)
	}
	got, want := describe("127.0.0.1"), describe("127.0.0.9")
	if got != want || !strings.HasPrefix(got, "queue ") || !strings.Contains(got, "process_start_time_seconds") {
		c.t.Errorf("the service has\n%s\nand a plain node has\n%s", got, want)
	}
}

// checkLongStop checks that systemd waits for a node on which the majority depends.
func checkLongStop(c *container) {
	c.startPlainNode("n2", "127.0.0.2", "--join", "127.0.0.1")
	c.startPlainNode("n3", "127.0.0.3", "--join", "127.0.0.1")
	c.await("three voters", func() bool {
		return len(regexp.MustCompile(`"voter": ?true`).FindAllString(c.must("floe", "members", "--json"), -1)) == 3
	})
	c.must("systemctl", "stop", "n3")
	const wait = 30 * time.Second // more than TimeoutStopSec, and than one extension
	c.must("floe", "settings", "stop-wait", wait.String())
	began := time.Now()
	c.must("systemctl", "stop", "floe")
	if took, result := time.Since(began), c.property("Result"); took < wait || result != "success" {
		c.t.Errorf("the stop ended with %s after %s, want success after %s", result, took, wait)
	}
	c.must("systemctl", "stop", "n2")
}

// checkPurgeOfDisks purges with one disk for the data and another for the spool.
func checkPurgeOfDisks(c *container) {
	c.must("mount", "--bind", "/var/lib/floe", "/var/lib/floe")
	c.must("mount", "--mkdir", "-t", "tmpfs", "tmpfs", "/var/lib/floe/spool")
	c.must("install", "-D", "/dev/null", "/var/lib/floe/spool/queue/events")
	c.must("dpkg", "--purge", "floe")
	if left := c.must("find", "/var/lib/floe"); left != "/var/lib/floe\n/var/lib/floe/spool\n" {
		c.t.Errorf("the purge left %s, want only the mount points", left)
	}
	c.must("umount", "/var/lib/floe/spool", "/var/lib/floe")
	c.must("rm", "-r", "/var/lib/floe")
}

// checkRestoreBeforeFirstStart restores as the user floe onto a replacement machine, without and with a new data disk.
func checkRestoreBeforeFirstStart(c *container) {
	c.must("chown", "floe", "/srv/floe.backup")
	for _, disk := range []bool{false, true} {
		if disk {
			c.must("mount", "--mkdir", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "/var/lib/floe")
		}
		c.must("dpkg", "--install", "/new.deb")
		c.must("runuser", "-u", "floe", "--", "floe", "restore", "/srv/floe.backup", "--yes", "--data", "/var/lib/floe")
		c.must("systemctl", "start", "floe")
		c.awaitTopics("Alarms\n")
		c.must("dpkg", "--purge", "floe")
	}
}

// checkSpoolAfterStartAsRoot runs the node as root once, with a spool outside the data directory.
func checkSpoolAfterStartAsRoot(c *container) {
	start := []string{"floe", "start", "--config", "/etc/floe/floe.toml", "--spool-dir", "/srv/spool"}
	c.must("dpkg", "--install", "/new.deb")
	c.must("install", "-d", "-o", "floe", "/srv/spool")
	for _, user := range []string{"root", "floe"} {
		c.must(append([]string{"systemd-run", "--service-type=notify", "--unit", "as-" + user, "--uid", user}, start...)...)
		c.awaitTopics("")
		c.must("systemctl", "stop", "as-"+user)
	}
	c.must("chown", "-R", "root", "/srv/spool") // as if root's node had been killed
	if out, _ := c.try(append([]string{"runuser", "-u", "floe", "--"}, start...)...); !strings.Contains(out, "chown -R") {
		c.t.Errorf("no remedy in %s", out)
	}
}

func checkPolicyForbidsRestart(c *container) {
	before := c.pid()
	c.must("sh", "-c", `printf '#!/bin/sh\nexit 101\n' >$0 && chmod +x $0`, "/usr/sbin/policy-rc.d")
	c.must("dpkg", "--install", "/new.deb")
	if c.pid() != before {
		c.t.Error("the upgrade restarted the node although policy-rc.d forbids it")
	}
	c.must("rm", "/usr/sbin/policy-rc.d")
}

func checkReloadOfInvalidFile(c *container) {
	before := c.pid()
	c.must("sh", "-c", "echo 'misspelt = 1' >>/etc/floe/floe.toml")
	if _, err := c.try("systemctl", "reload", "floe"); err == nil {
		c.t.Error("the reload of an invalid file succeeded")
	}
	c.await("the reason in the log", func() bool { return c.logged(`unknown key "misspelt"`) })
	c.must("sed", "-i", "/misspelt/d", "/etc/floe/floe.toml")
	c.must("systemctl", "reload", "floe")
	if c.pid() != before {
		c.t.Error("the failed reload ended the node")
	}
}

// checkReloadWithOverrides reloads healthy nodes whose file would fail the check on its own.
func checkReloadWithOverrides(c *container) {
	const dropIns, file = "/etc/systemd/system/floe.service.d", "/etc/floe/floe.toml"
	c.must("cp", file, "/srv/floe.toml")
	c.must("mkdir", dropIns)
	for _, override := range []string{
		"ExecStart=\nExecStart=/usr/bin/floe start --config " + file + " --log-level info",
		"Environment=FLOE_LOG_LEVEL=info",
	} {
		c.must("sh", "-c", `echo 'log-level = "placeholder"' >>$0`, file)
		c.must("sh", "-c", `echo "$1" >$0/override.conf`, dropIns, "[Service]\n"+override)
		c.must("systemctl", "daemon-reload")
		c.must("systemctl", "restart", "floe")
		c.must("sh", "-c", `echo 'snapshot-threshold = 777' >>$0`, file)
		c.must("systemctl", "reload", "floe")
		c.await("the new setting", func() bool { return strings.Contains(c.must("floe", "settings"), " 777") })
		c.must("cp", "/srv/floe.toml", file)
	}
	c.must("systemctl", "revert", "floe")
}

// buildPanicking builds a floe that panics on SIGUSR1, and returns its path.
func buildPanicking(t *testing.T) string {
	dir := t.TempDir()
	overlay := `{"Replace": {"../../cmd/node/panic.go": "testdata/panic.go"}}`
	if err := os.WriteFile(dir+"/overlay.json", []byte(overlay), 0o600); err != nil {
		t.Fatal(err)
	}
	run(t, "env", "CGO_ENABLED=0", "go", "build", "-trimpath", "-overlay", dir+"/overlay.json", "-o", dir+"/floe", "floe/cmd/node")
	return dir + "/floe"
}

// checkReload checks that systemctl reload applies what it can, names the rest, and leaves the node running.
func checkReload(c *container) {
	before := c.pid()
	c.must("sh", "-c", `printf 'queue-events = 500\ntiming = "wan"\n' >>/etc/floe/floe.toml`)
	c.must("systemctl", "reload", "floe")
	c.await("the node to log the reload", func() bool { return c.logged("need a restart: keys=timing\n") })
	if out := c.must("floe", "settings"); !strings.Contains(out, "queue-events 500") {
		c.t.Errorf("the settings after the reload are\n%s", out)
	}
	c.awaitTopics("Alarms\n")
	if c.pid() != before {
		c.t.Error("the reload ended the node")
	}
}

// checkCrashesRestart checks that systemd restarts the node after each kind of crash. It lifts the size limit of core
// dumps, as the kernel does for a piped core_pattern, and there must still be none.
func checkCrashesRestart(c *container) {
	c.must("sh", "-c", `mkdir /run/systemd/system/floe.service.d &&
		printf '[Service]\nLimitCORE=infinity\nLogRateLimitIntervalSec=0\n' >/run/systemd/system/floe.service.d/test.conf`)
	c.put(buildPanicking(c.t), "usr/bin/floe")
	c.must("systemctl", "daemon-reload")
	c.must("systemctl", "restart", "floe")
	// After the limit is set, the node cannot get the memory for large requests.
	const exhaustMemory = `setpriv --reuid=floe --regid=floe --clear-groups prlimit --pid $1 --data=1000000 || exit
		for i in $(seq 50); do head -c 900000 /dev/zero | floe pub Alarms - || break; done`
	for _, crash := range []struct{ command, symptom string }{
		{"kill -KILL $1", "status=9/KILL"},
		{"kill -USR1 $1", "panic: assignment to entry in nil map"},
		{exhaustMemory, "fatal error: "},
		{"kill -QUIT $1", "SIGQUIT: quit"},
		{"kill -ABRT $1", "SIGABRT: abort"},
		{"kill -SEGV $1", "SIGSEGV: segmentation violation"},
	} {
		before := c.pid()
		c.must("sh", "-c", crash.command, "sh", before)
		c.await("a restart after "+crash.symptom, func() bool {
			pid := c.pid()
			return pid != before && pid != "0" && c.logged(crash.symptom)
		})
		c.awaitTopics("Alarms\n")
	}
	if c.logged("code=dumped") || !c.logged("code=killed, status=6/ABRT") {
		c.t.Error("want crashes to end with SIGABRT, and without a core dump")
	}
}

// checkWrongSettingStaysDown checks that systemd does not retry a wrong setting. It then starts the node without it.
func checkWrongSettingStaysDown(c *container) {
	c.must("sh", "-c", `echo 'log-level = "loud"' >>/etc/floe/floe.toml`)
	if _, err := c.try("systemctl", "restart", "floe"); err == nil {
		c.t.Error("the node started with a wrong setting")
	}
	// A service that systemd will restart is "activating".
	c.await("the service to fail", func() bool { return c.property("ActiveState") == "failed" })
	if got := c.property("ExecMainStatus"); got != "2" {
		c.t.Errorf("exit code = %s, want 2", got)
	}
	c.must("sed", "-i", "/loud/d", "/etc/floe/floe.toml")
	c.must("systemctl", "start", "floe")
}

// awaitTopics waits until "floe topics" prints want.
func (c *container) awaitTopics(want string) {
	c.t.Helper()
	c.await("the node to have the topics "+want, func() bool {
		out, err := c.try("floe", "topics")
		return err == nil && out == want
	})
}

// pid returns the service's process id, or "0" if it is not running.
func (c *container) pid() string {
	c.t.Helper()
	return c.property("MainPID")
}

// property returns a property of the service.
func (c *container) property(name string) string {
	c.t.Helper()
	return strings.TrimSpace(c.must("systemctl", "show", "--property="+name, "--value", "floe"))
}

// logged reports whether the service's journal contains text.
func (c *container) logged(text string) bool {
	c.t.Helper()
	return strings.Contains(c.must("journalctl", "--no-pager", "--output=cat", "--unit=floe"), text)
}
