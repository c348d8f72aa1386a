package cluster

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/transport/http/api"
)

var keep = flag.String("keep", "", "write the data of this `RELEASE` to testdata")

const releaseDir = "testdata/releases"

// release is a release that has fixtures. The next one has no commit yet.
type release struct{ name, commit string }

// unreleased lists the next release once its formats are final, and its fixtures recorded.
var unreleased []release

// program returns the binary of the release.
func (r release) program(t *testing.T) string {
	t.Helper()
	if r.commit == "" {
		return floetest.Binary()
	}
	return floetest.BuildRelease(t, r.commit)
}

func releases(t *testing.T) []release {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(releaseDir, "releases.txt"))
	if err != nil {
		t.Fatal(err)
	}
	var all []release
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) == 2 {
			all = append(all, release{f[0], f[1]})
		}
	}
	if len(all) == 0 {
		t.Fatal("releases.txt lists no release")
	}
	return all
}

// lastReleaseVersion is the newest cluster version that the last release supports.
const lastReleaseVersion = fsm.Version13

// buildLastRelease returns the binary of the newest release.
func buildLastRelease(t *testing.T) string {
	t.Helper()
	all := releases(t)
	return floetest.BuildRelease(t, all[len(all)-1].commit)
}

// buildRelease returns the binary of the release with the given name.
func buildRelease(t *testing.T, name string) string {
	t.Helper()
	all := releases(t)
	return floetest.BuildRelease(t, all[slices.IndexFunc(all, func(r release) bool { return r.name == name })].commit)
}

// thisBuild is the Program of a node that runs the binary under test.
const thisBuild = ""

// startClusterOf bootstraps a cluster of three voters that run program.
func startClusterOf(t *testing.T, program string, flags ...string) *floetest.Cluster {
	t.Helper()
	c := floetest.NewCluster(t, 3, flags...)
	for _, n := range c.Nodes {
		n.Program = program
		n.Start("--join", c.Peers(), "--bootstrap-expect", "3")
	}
	c.WaitVoters(3)
	return c
}

// restartOn restarts one of three voters on program, and waits until all are ready.
func restartOn(c *floetest.Cluster, n *floetest.Node, program string) {
	n.Stop()
	n.Program = program
	n.Start("--join", c.PeersWithout(n))
	c.WaitVoters(3)
}

// makeLeader transfers the leadership to n, unless n leads.
func makeLeader(c *floetest.Cluster, n *floetest.Node) {
	if c.WaitLeader() != n {
		n.Must("transfer", n.ID)
	}
}

// awaitVersion waits until the nodes are at exactly this cluster version.
func awaitVersion(version uint32, nodes ...*floetest.Node) {
	for _, n := range nodes {
		n.WaitStatus(fmt.Sprint("at cluster version ", version), func(s api.Status) bool { return s.ClusterVersion == version })
	}
}

// file returns the path of the release's fixture with the given suffix.
func (r release) file(suffix string) string { return filepath.Join(releaseDir, r.name+"."+suffix) }

func (r release) archive() string { return r.file("tar.gz") }

func (r release) backup() string { return r.file("backup") }

// fixturesSince lists the suffixes of the fixtures by the first release that has them.
var fixturesSince = map[string][]string{
	"v0.1.0":  {"tar.gz"},
	"v0.2.0":  {"backup"},
	"v0.3.0":  {"spool.tar.gz"},
	"v0.4.0":  {"killed.spool.tar.gz"},
	"v0.5.0":  {"durable.spool.tar.gz", "handover.tar.gz", "icebox.tar.gz", "export", "recording.jsonl"},
	"v0.6.0":  {"failed.tar.gz", "ended.tar.gz", "restored.tar.gz", "replicas.tar.gz", "undo.tar.gz"},
	"v0.7.0":  {"window.spool.tar.gz", "durable.window.spool.tar.gz", "withdrawn.tar.gz"},
	"v0.8.0":  {"aside.tar.gz", "hosts.tar.gz"},
	"v0.10.0": {"group.tar.gz"},
	"v0.11.0": {"receipts.tar.gz"},
	"v0.12.0": {"moved.tar.gz"},
	"v0.15.0": {"log.settings.tar.gz", "snapshot.settings.tar.gz", "orphan.tar.gz", "messages.tar.gz"},
	"v0.16.0": {"values.tar.gz"},
}

// omittedSpools lists the spools that a release does not record, because the code that writes them has not changed.
var omittedSpools = map[string][]string{
	"v0.11.0": {"spool.tar.gz", "killed.spool.tar.gz", "window.spool.tar.gz", "durable.window.spool.tar.gz"},
	"v0.15.0": {"spool.tar.gz", "window.spool.tar.gz", "durable.window.spool.tar.gz"},
	"v0.16.0": {"spool.tar.gz", "window.spool.tar.gz", "durable.window.spool.tar.gz"},
}

// onlyNewFixtures lists the releases that change no stored format, and so record only the fixtures that they introduce.
var onlyNewFixtures = []string{"v0.12.0", "v0.13.0", "v0.14.0"}

func (r release) omits(suffix string) bool {
	if slices.Contains(onlyNewFixtures, r.name) {
		return !slices.Contains(fixturesSince[r.name], suffix)
	}
	return slices.Contains(omittedSpools[r.name], suffix)
}

// releasesWithClusters returns the releases that have recorded a three-node cluster.
func releasesWithClusters(t *testing.T) []release {
	return slices.DeleteFunc(slices.Concat(releases(t), unreleased), func(r release) bool { return r.omits("tar.gz") })
}

// forEachFixture marks the test as parallel, and checks the fixtures with a suffix one after the other.
func forEachFixture(t *testing.T, suffix string, check func(t *testing.T, path string)) {
	needs.Heavy(t)
	t.Parallel()
	paths, err := filepath.Glob(filepath.Join(releaseDir, "*."+suffix))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no fixtures: %v", err)
	}
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) { check(t, path) })
	}
}

// With -keep, this test writes the fixtures of a release. It is not parallel, so it ends before the tests that read them.
func TestReleaseFixturesExist(t *testing.T) {
	var suffixes []string
	for _, r := range slices.Concat(releases(t), unreleased) {
		if r.name == *keep {
			t.Run("cluster", r.write)
			t.Run("spools", r.writeSpools)
			t.Run("handover", r.writeHandover)
			t.Run("icebox", r.writeIceBox)
			t.Run("recording", r.writeRecording)
			t.Run("failed", r.writeFailed)
			t.Run("ended", r.writeEndedPolicy)
			if r.name == "v0.6.0" { // no other release returns a vote
				t.Run("vote", r.writeReturnedVote)
			}
			t.Run("restored", r.writeRestored)
			t.Run("replicas", r.writeReplicas)
			t.Run("undo", r.writeUndo)
			t.Run("withdrawn", r.writeWithdrawn)
			t.Run("aside", r.writeSetAside)
			t.Run("group", r.writeGroup)
			t.Run("receipts", r.writeReceipts)
			t.Run("moved", r.writeMovedLink)
			t.Run("settings", r.writeSettings)
			t.Run("orphan", r.writeOrphan)
			t.Run("messages", r.writeMessages)
			t.Run("values", r.writeValues)
		}
		suffixes = append(suffixes, fixturesSince[r.name]...)
		for _, suffix := range suffixes {
			if _, err := os.Stat(r.file(suffix)); err != nil && !r.omits(suffix) {
				t.Errorf("%v; see %s/README.md", err, releaseDir)
			}
		}
	}
}

// The current binary starts from the data directories of each release, including log and snapshots, and loses nothing.
func TestReleaseDataLoads(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	for _, r := range releasesWithClusters(t) {
		dir := t.TempDir()
		unpack(t, r.archive(), dir)
		want, err := os.ReadFile(filepath.Join(dir, "content.txt"))
		if err != nil {
			t.Fatal(err)
		}
		c := floetest.NewCluster(t, 3)
		for _, n := range c.Nodes {
			n.Dir = filepath.Join(dir, n.ID)
		}
		useToken(c, dir)
		c.Restart()
		c.WaitVoters(3)
		for _, n := range c.Nodes {
			if got := stateText(t, n); got != string(want) {
				t.Errorf("%s, node %s: state is\n%s\nwant\n%s", r.name, n.ID, got, want)
			}
		}
		awaitVersion(fsm.ProgramVersion, c.Nodes...)
		checkGrantHolds(t, c.Nodes[2], dir)
		c.Nodes[1].Must("create", "made-today")
		c.WaitSame()
	}
}

// A backup written by a release restores into a new cluster with everything that it held.
func TestReleaseBackupRestores(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	for _, r := range releasesWithClusters(t)[1:] { // the first release has no backup fixture
		dir := t.TempDir()
		unpack(t, r.archive(), dir)
		held, err := os.ReadFile(filepath.Join(dir, "content.txt"))
		if err != nil {
			t.Fatal(err)
		}
		c := floetest.StartCluster(t, 3)
		c.Nodes[1].Must("restore", "--take-over", r.backup())
		useToken(c, dir)
		_, want, _ := strings.Cut(string(held), "\n")        // the first line is the cluster's id
		want = strings.Replace(want, "\nstandby\n", "\n", 1) // a restore keeps the mode of the new cluster
		for _, n := range c.Nodes {
			if _, got, _ := strings.Cut(stateText(t, n), "\n"); got != want {
				t.Errorf("%s, node %s: restored\n%s\nwant\n%s", r.name, n.ID, got, want)
			}
		}
		checkGrantHolds(t, c.Nodes[2], dir)
	}
}

// useToken makes the test use the token root of the fixture in dir, if it has one.
func useToken(c *floetest.Cluster, dir string) {
	path := filepath.Join(dir, "root.token")
	if _, err := os.Stat(path); err == nil {
		for _, n := range c.Nodes {
			n.TokenFile = path
		}
	}
}

// checkGrantHolds checks that the token sensors of the fixture in dir, if it has tokens, may publish on A and not on B.
func checkGrantHolds(t *testing.T, n *floetest.Node, dir string) {
	t.Helper()
	if n.TokenFile == "" {
		return
	}
	token := filepath.Join(dir, "sensors.token")
	n.Must("pub", "A", "x", "--token-file", token)
	if o := n.Floe("pub", "B", "x", "--token-file", token); o.Exit == 0 || !strings.Contains(o.Stderr, "lacks publish") {
		t.Errorf("want a denial: %v", o)
	}
}

// stateText returns the cluster's complete state in a text format that is stable across releases.
func stateText(t *testing.T, n *floetest.Node) string {
	t.Helper()
	c := n.Client(floetest.Patience)
	topics, err := c.Topics(t.Context())
	links, err2 := c.Links(t.Context())
	subscribers, err3 := c.Subscribers(t.Context())
	clusters, err4 := c.Clusters(t.Context())
	routes, err5 := c.Routes(t.Context())
	tokens, err6 := c.Tokens(t.Context())
	grants, err7 := c.Grants(t.Context())
	policies, err8 := c.Policies(t.Context())
	access, err9 := c.AccessPolicy(t.Context())
	standby, err10 := c.Standby(t.Context())
	if err := errors.Join(err, err2, err3, err4, err5, err6, err7, err8, err9, err10); err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "cluster %s\n", n.MustStatus().ClusterID)
	for _, x := range topics {
		fmt.Fprintf(&b, "topic %s %d\n", x.Name, x.ID)
	}
	for _, x := range links {
		fmt.Fprintf(&b, "link %s %s %d\n", x.From, x.To, x.Cost)
	}
	for _, x := range subscribers {
		fmt.Fprintf(&b, "subscriber %s %s %s %v %d\n", x.Topic, x.Identity, x.Proxy, x.QoS, x.Serial)
	}
	for _, x := range clusters {
		fmt.Fprintf(&b, "other cluster %s %s\n", x.Name, x.ID)
	}
	for _, x := range tokens {
		fmt.Fprintf(&b, "token %s %s %d\n", x.Name, x.Role, x.Made.Unix())
	}
	for _, x := range grants {
		fmt.Fprintf(&b, "grant %s %q %q %q\n", x.Who, x.Publish, x.Subscribe, x.Manage)
	}
	for _, x := range policies {
		fmt.Fprintf(&b, "policy %s %t %.0f %g\n", x.Pattern, x.Durable, x.KeepSeconds, x.MaxAgeSeconds)
	}
	for _, x := range access.Revoked {
		fmt.Fprintf(&b, "revoked %s %s %d\n", x.ID, x.Who, x.Ends.Unix())
		if !x.IssuedBefore.IsZero() {
			fmt.Fprintf(&b, "  if issued before %d\n", x.IssuedBefore.UnixNano())
		}
	}
	if access.Default != "allow" {
		fmt.Fprintf(&b, "access default %s\n", access.Default)
	}
	if standby.On {
		b.WriteString("standby\n")
	}
	return b.String() + string(routes)
}

// write runs a cluster of the release, and saves its data directories, a backup and an export as fixtures.
func (r release) write(t *testing.T) {
	t.Helper()
	program := r.program(t)
	far := startFar(t, program)
	c := startClusterOf(t, program, "--snapshot-threshold", "8", "--snapshot-interval", "200ms")
	n := c.Nodes[0]
	files := map[string]string{"root.token": n.Must("token", "add", "root", "--role", "cluster")}
	for _, n := range c.Nodes {
		n.TokenFile = harness.TempFile(t, files["root.token"])
	}
	files["sensors.token"] = n.Must("token", "add", "sensors", "--publish", "A", "--subscribe", "plant.*.temp")
	n.Must("access", "grant", "127.0.0.0/8", "--subscribe", ">")
	n.Must("access", "grant", "192.0.2.0/24")
	n.Must("create", "A", "B", "C", "gone", "")
	n.Must("link", "A", "B")
	n.Must("link", "B", "C", "-3")
	n.Must("destroy", "gone")
	n.Must("clusters", "add", "far", far.Peer())
	n.Must("link", "A", "far/News", "7")
	subscribeForever(t, n, "A", "nobody:tcp -h 127.0.0.1 -p 9")
	routes := harness.TempFile(t, manyRoutes(200))
	n.Must("routes", "load", routes)
	n.Must("meid", "del", "gnb_000007")
	n.Must("policy", "set", "A", "--durable", "--keep", fixtureKeep)
	n.Must("policy", "set", "gone.>", "--durable")
	certs := t.TempDir()
	for _, args := range [][]string{ // a cluster may forget a revoked certificate once it has expired
		{"ca", "--cluster", "demo", "--valid", "900000h"}, {"client", "--name", "stolen", "--valid", "800000h"},
	} {
		wantExit(t, floetest.Floe(t, append([]string{"cert", "--dir", certs}, args...)...), 0)
	}
	n.Must("cert", "revoke", filepath.Join(certs, "stolen.crt"))
	n.Must("cert", "revoke", "cert:in-snapshot", "--yes")
	n.Must("access", "default", "deny")
	n.Must("routes", "standby", "on")
	c.WaitSame()
	index := n.MustStatus().AppliedIndex
	snapshots := func() error {
		for _, n := range c.Nodes {
			if snapshotIndex(n) < index {
				return fmt.Errorf("%s has no snapshot of these changes", n.ID)
			}
		}
		return nil
	}
	for i := 0; snapshots() != nil; i++ {
		n.Must("create", fmt.Sprint("filler", i))
		if i > 200 {
			t.Fatal(snapshots())
		}
	}
	n.Must("create", "after the snapshot")
	n.Must("access", "grant", "cert:lab", "--manage", "lab.>")
	n.Must("access", "revoke", "192.0.2.0/24") // under deny, that widens nothing
	n.Must("policy", "set", "robot.*.cmd", "--max-age", "2500ms")
	n.Must("policy", "remove", "gone.>")
	n.Must("cert", "revoke", strings.Repeat("5a", 16))
	n.Must("cert", "revoke", "cert:in-log", "--yes")
	c.WaitSame()
	files["content.txt"] = stateText(t, n)
	for command, path := range map[string]string{"backup": r.backup(), "export": r.file("export")} {
		if out, err := exec.Command(program, command, "--addr", n.HTTP(), "--token-file", n.TokenFile, path).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", command, err, out)
		}
	}
	c.Kill()
	pack(t, r.archive(), files, c.Nodes...)
}

// snapshotIndex returns the index of the newest snapshot in a node's directory, or 0.
func snapshotIndex(n *floetest.Node) (newest uint64) {
	paths, _ := filepath.Glob(filepath.Join(n.Dir, "snapshots", "*-*-?")) // the pattern is valid
	for _, path := range paths {
		var term, index uint64
		if _, err := fmt.Sscanf(filepath.Base(path), "%d-%d", &term, &index); err == nil {
			newest = max(newest, index)
		}
	}
	return newest
}

// pack writes an archive with the data directory of each node under its id, and with further files.
func pack(t *testing.T, archive string, files map[string]string, nodes ...*floetest.Node) {
	t.Helper()
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	w := tar.NewWriter(z)
	add := func(name string, content []byte) {
		t.Helper()
		if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(content))}); err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write(content); err != nil {
			t.Fatal(err)
		}
	}
	for name, text := range files {
		add(name, []byte(text))
	}
	for _, n := range nodes {
		err := filepath.WalkDir(n.Dir, func(path string, d os.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			content, err := os.ReadFile(path)
			add(filepath.Join(n.ID, strings.TrimPrefix(path, n.Dir)), content)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(w.Close(), z.Close(), os.WriteFile(archive, b.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// subscribeForever adds an ordered subscriber that stays subscribed while it is unreachable.
func subscribeForever(t *testing.T, n *floetest.Node, topic, proxy string) {
	t.Helper()
	harness.SubscribeProxy(t, n, topic, proxy, map[string]string{"retryCount": "-1", "reliability": "ordered"})
}

func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	f, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, filepath.FromSlash(h.Name))
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		content, err := io.ReadAll(r)
		if err == nil {
			err = os.WriteFile(path, content, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// A cluster of the last release is upgraded node by node under a continuous load of changes. Two nodes are upgraded, one
// of them leads, and both are rolled back. Then all are upgraded.
func TestRollingUpgrade(t *testing.T) {
	t.Parallel()
	old := buildLastRelease(t)
	c := startClusterOf(t, old)
	c.Nodes[0].Must("create", "first")
	load := startCreateLoad(t, c.Nodes, "load")
	swap := func(n *floetest.Node, program string) {
		t.Helper()
		load.wait(t, 5)
		restartOn(c, n, program)
		load.wait(t, 10)
	}

	swap(c.Nodes[0], thisBuild)
	swap(c.Nodes[1], thisBuild)
	makeLeader(c, c.Nodes[0])
	load.wait(t, 10)
	awaitVersion(lastReleaseVersion, c.Nodes...)

	swap(c.Nodes[1], old)
	swap(c.Nodes[0], old)
	for _, n := range c.Nodes {
		swap(n, thisBuild)
	}
	awaitVersion(fsm.ProgramVersion, c.Nodes...)

	made := load.stop()
	for _, n := range c.Nodes {
		checkHasTopics(t, n, append([]string{"first"}, made.acked...))
	}
	c.WaitSame()
	t.Logf("%d changes acknowledged, %d failed, longest pause %v", len(made.acked), len(made.failed), made.gap)
}
