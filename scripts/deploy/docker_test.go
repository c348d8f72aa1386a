package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
	"floe/scripts/rmrapp"
)

const imageName = "localhost/floe"

// useDocker selects the engine that the user names, or else reruns the test in the isolation with an engine of its own.
// It reports whether the test should go on in this process.
func useDocker(t *testing.T) bool {
	t.Helper()
	needs.Soak(t, "docker")
	needs.Tool(t, "docker")
	peers.Program(t)
	host := os.Getenv("FLOE_SOAK_DOCKER_HOST")
	if host == "" && !inIsolation(t, func() {
		needs.Tool(t, "dockerd")
		linkCompose(t)
		archive, err := imageArchive()
		must(t, err)
		t.Setenv("FLOE_TEST_IMAGE", archive)
		prepareFailureRun(t)
	}) {
		return false
	}
	for _, entry := range os.Environ() { // these could select another engine, or another project's data
		if name, _, _ := strings.Cut(entry, "="); dockerSetting.MatchString(name) {
			unsetenv(t, name)
		}
	}
	linkCompose(t)
	if host == "" {
		host = "unix:///run/docker.sock" // the isolation has its own /run
		// Where root lacks CAP_SYS_RESOURCE, old engines fail to lower their OOM score. New ones have no such flag.
		flags := []string{"--host", host, "--dns", isolationIP}
		if strings.Contains(run(t, "dockerd", "--help"), "--oom-score-adjust") {
			flags = append(flags, "--oom-score-adjust", "0")
		}
		daemon(t, "dockerd", flags...)
	}
	t.Setenv("DOCKER_HOST", host)
	eventually(t, func() error { return try("docker", "version") })
	if found := ourObjects(t); len(found) > 0 {
		t.Fatalf("the test would delete what the engine already has: %q", found)
	}
	return true
}

var dockerSetting = regexp.MustCompile(`^(DOCKER_(HOST|CONTEXT)|COMPOSE_.*|FLOE_(CLONE|JOIN_TOKEN))$`)

func unsetenv(t *testing.T, name string) {
	t.Setenv(name, "") // restores the value afterwards
	must(t, os.Unsetenv(name))
}

// linkCompose makes "docker compose" work, if Compose is installed only as a separate program.
func linkCompose(t *testing.T) {
	t.Helper()
	if try("docker", "compose", "version") == nil {
		return
	}
	plugins := filepath.Join(t.TempDir(), "cli-plugins")
	must(t, os.Mkdir(plugins, 0o755))
	must(t, os.Symlink(needs.Tool(t, "docker-compose"), filepath.Join(plugins, "docker-compose")))
	t.Setenv("DOCKER_CONFIG", filepath.Dir(plugins))
	if try("docker", "compose", "version") != nil {
		needs.Missing(t, "Compose 2 or later; see scripts/install-deps")
	}
}

func try(name string, args ...string) error {
	_, err := output(exec.Command(name, args...))
	return err
}

// ourNames matches the names of the containers, volumes and networks that the page and the test create.
var ourNames = regexp.MustCompile(`^(floe|floe-data|floe-node|deploy[-_]floe[123].*|floe-soak.*)$`)

// ourObjects returns the kind and the name of everything in the engine that matches ourNames, containers first.
func ourObjects(t *testing.T) (found [][2]string) {
	t.Helper()
	for _, list := range [][]string{
		{"container", "ls", "--all", "--format={{.Names}}"},
		{"volume", "ls", "--format={{.Name}}"},
		{"network", "ls", "--format={{.Name}}"},
	} {
		for name := range strings.FieldsSeq(run(t, "docker", list...)) {
			if ourNames.MatchString(name) {
				found = append(found, [2]string{list[0], name})
			}
		}
	}
	return found
}

// removeAfterwards empties the engine of the test's objects when the test ends, and logs the containers if it failed.
func removeAfterwards(t *testing.T) {
	t.Cleanup(func() {
		for _, object := range ourObjects(t) {
			args := []string{object[0], "rm", object[1]}
			if object[0] == "container" {
				if t.Failed() {
					log, _ := exec.Command("docker", "logs", "--tail=25", object[1]).CombinedOutput()
					t.Logf("%s:\n%s", object[1], log)
				}
				args = append(args, "--force", "--volumes")
			}
			run(t, "docker", args...)
		}
	})
}

func TestDocker(t *testing.T) {
	if !useDocker(t) {
		return
	}
	// The page's commands run in a copy of the files that they use, because they write backups there.
	tree := t.TempDir()
	write(t, tree, "scripts/deploy/compose.yaml", read(t, "compose.yaml"))
	archive, err := imageArchive()
	must(t, err)
	write(t, tree, "out/floe-image.tar", read(t, archive))
	m := openManual(t, "compose.md", "Build the image", tree)
	m.take("scripts/image") // imageArchive has run it, for this machine's architecture only
	m.run("docker load")

	for _, part := range []struct {
		name string
		run  func(*testing.T, string)
	}{
		{"OneNode", testOneContainer},
		{"BuildContext", testBuildContext},
		{"ThreeNodes", testComposeCluster},
		{"Tokens", testComposeTokens},
		{"Upgrade", testComposeUpgrade},
		{"SrsRAN", testSrsRANOverride},
		{"FailureRun", testComposeHook},
	} {
		t.Run(part.name, func(t *testing.T) {
			removeAfterwards(t)
			part.run(t, tree)
		})
	}
}

// containerAddresses returns the IP addresses of a container and of this machine on the container's network.
func containerAddresses(t *testing.T, container string) (address, gateway string) {
	t.Helper()
	const format = "--format={{range .NetworkSettings.Networks}}{{.IPAddress}} {{.Gateway}}{{end}}"
	address, gateway, _ = strings.Cut(strings.TrimSpace(run(t, "docker", "container", "inspect", format, container)), " ")
	return address, gateway
}

// startRMRAtContainer starts an rmrStream that requests its first table from a container, and loads its routes there.
func startRMRAtContainer(t *testing.T, container string) *rmrStream {
	t.Helper()
	address, gateway := containerAddresses(t, container)
	sender := startApp(t, rmrapp.Config{
		Listen: gateway + ":4560", Control: gateway + ":4561", RouteManager: address + ":4561", Every: time.Second,
	})
	return startRMRStream(t, sender, gateway, func(mtype int32, endpoint string) {
		cmd := exec.Command("docker", "exec", "-i", "-e", "FLOE_TOKEN", container, "floe", "routes", "load", "-")
		cmd.Stdin = strings.NewReader(fmt.Sprintf("updatert|start\nmse|%d|-1|%s\nupdatert|end|1\n", mtype, endpoint))
		_, err := output(cmd)
		must(t, err)
	})
}

func testOneContainer(t *testing.T, tree string) {
	start := func(topics int) {
		m := openManual(t, "compose.md", "One node", tree)
		m.run("docker network create", "docker run")
		s := httpNodes{"127.0.0.1:7480"}.await(t)
		if s.Topics != topics {
			t.Errorf("the container has %d topics, want %d", s.Topics, topics)
		}
		wantText(t, "the status", m.run("floe status"), s.ClusterID)
	}
	start(0)
	run(t, "docker", "exec", "floe", "floe", "create", "A")
	address, gateway := containerAddresses(t, "floe")
	ready := []string{imageName, "ready", "--addr", address + ":7480"}
	run(t, "docker", append([]string{"run", "--rm", "--network", "floe-node"}, ready...)...)
	err := try("docker", append([]string{"run", "--rm"}, ready...)...)
	wantText(t, "the error of a container on the default network", fmt.Sprint(err), "can't reach floe")

	ice := startIceStream(t, iceClients{topic: "A", subscriberHost: gateway, endpoints: "tcp -p 10000 -h " + address})
	rmr := startRMRAtContainer(t, "floe")
	ice.check(t, "start", 0)
	for _, end := range []struct {
		command string
		mayLose int
	}{{"stop", 0}, {"kill", crashLoss}} {
		run(t, "docker", end.command, "floe")
		run(t, "docker", "rm", "--force", "floe")
		start(1)
		step := "new container after docker " + end.command
		ice.check(t, step, end.mayLose)
		rmr.check(t, step)
	}
}

// Keys, data and build results must not reach a build.
func testBuildContext(t *testing.T, _ string) {
	dir := t.TempDir()
	write(t, dir, ".dockerignore", read(t, "../../.dockerignore"))
	write(t, dir, "scripts/deploy/Dockerfile", "FROM scratch\nCOPY . /src\nCMD [\"none\"]\n")
	wanted := []string{"go.mod", ".git/HEAD", "cmd/node/main.go"}
	unwanted := []string{"out/floe", "certs/ca.crt", "n1/raft.db", "floe-data/raft.db", "floe.backup", "root.token"}
	for _, name := range slices.Concat(wanted, unwanted) {
		write(t, dir, name, "")
	}
	const name = "floe-soak-context"
	run(t, "docker", "build", "-f", filepath.Join(dir, "scripts/deploy/Dockerfile"), "-t", name, dir)
	defer run(t, "docker", "image", "rm", "--force", name)
	run(t, "docker", "create", "--name", name, name)
	files := strings.Fields(run(t, "sh", "-c", "docker export "+name+" | tar -t"))
	run(t, "docker", "rm", name)
	for _, file := range slices.Concat(wanted, unwanted) {
		if got, want := slices.Contains(files, "src/"+file), slices.Contains(wanted, file); got != want {
			t.Errorf("%s is in the build's context: %t, want %t", file, got, want)
		}
	}
}
