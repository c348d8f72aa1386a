package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"go.yaml.in/yaml/v3"

	"floe/scripts/floetest/needs"
)

var publishedPorts = httpNodes{"127.0.0.1:7480", "127.0.0.1:7481", "127.0.0.1:7482"}

// composeFiles points Compose at the project in tree, as the page's export does.
func composeFiles(t *testing.T, tree string) {
	t.Setenv("COMPOSE_FILE", filepath.Join(tree, "scripts/deploy/compose.yaml"))
}

func compose(t *testing.T, args ...string) string {
	t.Helper()
	return run(t, "docker", append([]string{"compose"}, args...)...)
}

// inContainer runs an Ice client on the network floe. There may be no registry, so the container is floe's image with
// this machine's libraries.
func inContainer(role string, argv []string) *exec.Cmd {
	name := "floe-soak-" + role
	args := []string{"run", "--rm", "-i", "--name", name, "--network", "floe", "--entrypoint", "/icepeer",
		"-v", argv[0] + ":/icepeer:ro"}
	for _, dir := range []string{"/usr", "/lib", "/lib64"} {
		if _, err := os.Stat(dir); err == nil {
			args = append(args, "-v", dir+":"+dir+":ro")
		}
	}
	return exec.Command("docker", append(append(args, imageName), argv[1:]...)...)
}

// startComposeTraffic starts Ice clients on the topic A, and RMR applications. The compose file does not serve NATS.
func startComposeTraffic(t *testing.T) (*iceStream, *rmrStream) {
	t.Helper()
	ice := startIceStream(t, iceClients{
		topic: "A", subscriberHost: "floe-soak-subscribe", command: inContainer,
		endpoints: "tcp -h floe1 -p 10000:tcp -h floe2 -p 10000:tcp -h floe3 -p 10000",
	})
	return ice, startRMRAtContainer(t, "deploy-floe1-1")
}

func wantTopics(t *testing.T, want string) {
	t.Helper()
	for _, service := range []string{"floe1", "floe2", "floe3"} {
		if got := compose(t, "exec", "-T", "-e", "FLOE_TOKEN", service, "floe", "topics"); got != want {
			t.Fatalf("topics at %s = %q, want %q", service, got, want)
		}
	}
}

func testComposeCluster(t *testing.T, tree string) {
	page := func(heading string) *manual { return openManual(t, "compose.md", heading, tree) }
	status := page("Three nodes").run("export COMPOSE_FILE", "up -d --wait", "floe status")
	composeFiles(t, tree)
	compose(t, "exec", "-T", "floe1", "floe", "create", "A")
	id := publishedPorts.await(t).ClusterID
	wantText(t, "the status", status, id)
	wantText(t, "the list of containers", run(t, "docker", "ps", "--format={{.Names}}"), "deploy-floe1-1")

	ice, rmr := startComposeTraffic(t)
	survived := func(step string, mayLose int) {
		t.Helper()
		if got := publishedPorts.await(t).ClusterID; got != id {
			t.Fatalf("%s: cluster = %s, want %s", step, got, id)
		}
		wantTopics(t, "A\n")
		ice.check(t, step, mayLose)
		rmr.check(t, step)
	}
	survived("start", 0)

	for _, service := range []string{"floe1", "floe2", "floe3"} {
		compose(t, "kill", service)
		ice.check(t, service+" killed", crashLoss)
		compose(t, "up", "-d", "--wait")
		survived(service+" started", 0)
	}
	before := strings.Fields(compose(t, "ps", "--quiet"))
	page("Upgrade").run("--force-recreate")
	for id := range strings.FieldsSeq(compose(t, "ps", "--quiet")) {
		if slices.Contains(before, id) {
			t.Errorf("the upgrade has kept the container %s", id)
		}
	}
	survived("each node replaced in turn", 0)

	if os.Getenv("FLOE_SOAK_DOCKER_HOST") == "" { // another engine's process ids may not be ours
		pid, err := strconv.Atoi(strings.TrimSpace(run(t, "docker", "inspect", "--format={{.State.Pid}}", "deploy-floe1-1")))
		must(t, err)
		if pid <= 1 {
			t.Fatalf("floe1 has the process id %d", pid)
		}
		must(t, syscall.Kill(pid, syscall.SIGKILL))
		survived("floe1 crashed and restarted by Docker", crashLoss)
	}

	page("Replace a lost volume").run("rm --stop", "volume rm", "up -d --wait")
	survived("one volume lost", 0)

	page("Recover from two lost volumes").run("down", "volume rm", "recover", "up -d --wait")
	survived("two volumes lost", 0)

	m := page("Back up and restore")
	m.run("floe backup -")
	compose(t, "exec", "-T", "floe1", "floe", "create", "NotInTheBackup")
	m.run("down -v", "up -d --wait", "floe restore")
	restored := publishedPorts.await(t).ClusterID
	if restored == id {
		t.Errorf("down -v has kept the cluster %s", id)
	}
	id = restored
	// Until the restore, the new cluster knows no topic, and so acknowledges no event.
	survived("backup restored", 0)

	page("Upgrade").run("--force-recreate")
	survived("upgrade after the restore", 0)
}

func testComposeTokens(t *testing.T, tree string) {
	composeFiles(t, tree)
	compose(t, "up", "-d", "--wait")
	publishedPorts.await(t)
	compose(t, "exec", "-T", "floe1", "floe", "create", "A")
	ice, rmr := startComposeTraffic(t)
	token := compose(t, "exec", "-T", "floe1", "floe", "token", "add", "root", "--role", "cluster")
	write(t, tree, "root.token", token)
	survived := func(step string) {
		t.Helper()
		t.Setenv("FLOE_TOKEN", strings.TrimSpace(token))
		wantTopics(t, "A\n")
		ice.check(t, step, 0)
		rmr.check(t, step)
		unsetenv(t, "FLOE_TOKEN") // the page must set it itself
	}
	page := func(heading string) *manual { return openManual(t, "compose.md", heading, tree) }

	m := page("Replace a lost volume")
	m.run("rm --stop", "volume rm")
	page("With access tokens").run("export FLOE_TOKEN", "token join")
	survived("one volume lost")
	m.run("up -d --wait")
	survived("container recreated without the join token")

	m = page("Recover from two lost volumes")
	m.run("down", "volume rm", "recover")
	m.commands[0] += " floe3"
	m.run("up -d --wait")
	for _, empty := range []string{"floe1", "floe2"} {
		m = page("With access tokens")
		m.run("export FLOE_TOKEN")
		m.commands[0] = strings.NewReplacer("floe1", "floe3", "floe2", empty).Replace(m.commands[0])
		m.run("token join")
	}
	survived("two volumes lost")
	page("Upgrade").run("--force-recreate")
	survived("containers recreated without the join tokens")
}

// A project that was made with the file of v0.3.0 must keep its data, wherever its name comes from.
func testComposeUpgrade(t *testing.T, _ string) {
	const release = "a4877b2"
	needs.Commit(t, release)
	old := run(t, "git", "show", release+":scripts/deploy/compose.yaml")
	for _, project := range []struct{ name, dir, variable string }{
		{name: "Default", dir: "scripts/deploy"},
		{name: "Named", dir: "scripts/deploy", variable: "floe-soak"},
		{name: "Copied", dir: "floe-soak-copy"},
	} {
		t.Run(project.name, func(t *testing.T) {
			removeAfterwards(t)
			tree := t.TempDir()
			file := filepath.Join(project.dir, "compose.yaml")
			t.Setenv("COMPOSE_FILE", write(t, tree, file, old))
			if project.variable != "" {
				t.Setenv("COMPOSE_PROJECT_NAME", project.variable)
			}
			compose(t, "up", "-d", "--wait")
			compose(t, "exec", "-T", "floe1", "floe", "create", "Old")
			id := publishedPorts.await(t).ClusterID
			compose(t, "down") // without containers, only the names lead to the volumes

			write(t, tree, file, read(t, "compose.yaml"))
			compose(t, "up", "-d", "--wait")
			if got := publishedPorts.await(t).ClusterID; got != id {
				t.Fatalf("cluster = %s, want %s", got, id)
			}
			wantTopics(t, "Old\n")
			compose(t, "down", "-v")
			if left := ourObjects(t); len(left) > 0 {
				t.Errorf("down -v has left %q", left)
			}
		})
	}
}

// Either name would move existing projects to other volumes. testComposeUpgrade shows that on an engine.
func TestComposeFileLeavesNamesToTheProject(t *testing.T) {
	var file struct {
		Name    string
		Volumes map[string]any
	}
	must(t, yaml.Unmarshal([]byte(read(t, "compose.yaml")), &file))
	if file.Name != "" {
		t.Errorf("the file names the project %q", file.Name)
	}
	if want := map[string]any{"floe1": nil, "floe2": nil, "floe3": nil}; !reflect.DeepEqual(file.Volumes, want) {
		t.Errorf("volumes = %v, want %v", file.Volumes, want)
	}
}

func testComposeHook(t *testing.T, tree string) {
	composeFiles(t, tree)
	compose(t, "up", "-d", "--wait")
	publishedPorts.await(t)
	checkHook(t, "compose", publishedPorts, "floe")
	failureRun(t, "compose", publishedPorts, "--time", "60s", "--seed", "1")
}
