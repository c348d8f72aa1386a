package backup

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"floe/cluster"
	"floe/cmd/node/internal/cli/clitest"
	"floe/fsm"
	"floe/topics/access"
)

// The kinds of directory that a restore can find.
const (
	lostDir    = "lost"
	emptyDir   = "booted empty"
	olderDir   = "older"
	laggingDir = "older, with the backup's access"
	equalDir   = "equal"
	newerDir   = "newer"
	rescuedDir = "an old image that has run, with a change of access"
	formerDir  = "from before an earlier restore"
	foreignDir = "of another cluster"
)

var (
	revokedBefore = strings.Repeat("5a", 16)
	revokedAfter  = strings.Repeat("6b", 16)
)

const with, without = "--with-access", "--with-access=false"

// credential is one way into a cluster. A plan names it with the text name.
type credential struct {
	name    string
	worksIn func(*fsm.View) bool
}

func tokenCredential(name, secret string) credential {
	return credential{access.Token(name), func(v *fsm.View) bool {
		_, known := v.Token(secret)
		return known
	}}
}

func certificateCredential(id string) credential {
	return credential{id, func(v *fsm.View) bool { return !v.Grants.Revoked(id) }}
}

// publisherCredential works if the principal who may publish on the topic "private".
func publisherCredential(name, who string) credential {
	return credential{name, func(v *fsm.View) bool {
		permissions := v.Grants.For(access.Client{Name: who})
		return permissions == nil || permissions.Covers(access.Publish, "private")
	}}
}

func working(v *fsm.View, credentials []credential) (names []string) {
	for _, c := range credentials {
		if c.worksIn(v) {
			names = append(names, c.name)
		}
	}
	return names
}

// accessHistory has a backup, and a directory of each kind.
type accessHistory struct {
	file string
	dirs map[string]string

	root           string       // the secret of the administrator's token
	kept           []credential // work in the backup and afterwards
	refused        []credential // do not work in the backup
	withdrawnLater []credential // work in the backup, but not in the newer directory
}

// run starts a node on data, calls change with a function that runs a command there, and stops the node.
func (h *accessHistory) run(t *testing.T, data string, change func(floe func(line string) string)) {
	node, address := clitest.StartNode(t, "--id", "n1", "--data", data, "--stop-timeout", "100ms")
	change(func(line string) string {
		env := map[string]string{"FLOE_ADDR": address, "FLOE_TOKEN": h.root}
		code, out, errs := clitest.RunPatiently(t, env, strings.Fields(line)...)
		if code != 0 {
			t.Fatalf("floe %s: exit %d: %s", line, code, errs)
		}
		return strings.TrimSpace(out)
	})
	node.Done <- node.End()
}

func copyOfDir(t *testing.T, dir string) string {
	to := filepath.Join(t.TempDir(), "data")
	if dir != "" {
		must(t, os.CopyFS(to, os.DirFS(dir)))
	}
	return to
}

func newAccessHistory(t *testing.T) *accessHistory {
	h := &accessHistory{file: filepath.Join(t.TempDir(), "backup"), dirs: map[string]string{lostDir: ""}}
	h.dirs[emptyDir], h.dirs[formerDir], h.dirs[foreignDir] = t.TempDir(), t.TempDir(), t.TempDir()
	h.run(t, h.dirs[emptyDir], func(func(string) string) {})

	firstBackup := filepath.Join(t.TempDir(), "backup")
	h.run(t, h.dirs[formerDir], func(floe func(string) string) {
		h.root = floe("token add root --role cluster")
		h.refused = append(h.refused,
			tokenCredential("removed", floe("token add removed --role cluster")),
			tokenCredential("rotated", floe("token add rotated --role read")))
		floe("access grant cert:narrowed --publish private --yes")
		floe("access grant cert:dropped --publish private --yes")
		floe("backup " + firstBackup)
	})
	data := filepath.Join(t.TempDir(), "data")
	wantOutput(t, 0, nil, "restore", firstBackup, "--data", data)
	h.run(t, data, func(func(string) string) {})
	h.dirs[olderDir] = copyOfDir(t, data)

	h.run(t, data, func(floe func(string) string) {
		floe("token remove removed")
		floe("token remove rotated")
		h.kept = append(h.kept, tokenCredential("rotated", floe("token add rotated --role read")))
		h.withdrawnLater = append(h.withdrawnLater, tokenCredential("late", floe("token add late --role read")))
		floe("access default deny --yes")
		floe("access grant cert:narrowed --publish public --yes")
		floe("access revoke cert:dropped --allow-widening")
		floe("cert revoke " + revokedBefore)
	})
	h.refused = append(h.refused, certificateCredential(revokedBefore), publisherCredential("without a grant", ""),
		publisherCredential("cert:narrowed", "cert:narrowed"), publisherCredential("cert:dropped", "cert:dropped"))
	h.dirs[laggingDir] = copyOfDir(t, data)

	h.run(t, data, func(floe func(string) string) {
		floe("create saved")
		floe("backup " + h.file)
	})
	setBackupPeers(t, h.file, "")
	h.dirs[equalDir] = copyOfDir(t, data)

	h.run(t, data, func(floe func(string) string) {
		floe("token remove late")
		floe("token add newest --role read")
		floe("cert revoke " + revokedAfter)
	})
	h.withdrawnLater = append(h.withdrawnLater, certificateCredential(revokedAfter))
	h.dirs[newerDir] = data

	h.dirs[rescuedDir] = copyOfDir(t, h.dirs[olderDir])
	h.run(t, h.dirs[rescuedDir], func(floe func(string) string) { floe("token add rescue --role cluster") })

	foreign := &accessHistory{} // it has the latest change of all
	foreign.run(t, h.dirs[foreignDir], func(floe func(string) string) {
		floe("access grant cert:narrowed --publish private --yes")
		floe("access grant cert:dropped --publish private --yes")
		h.refused = append(h.refused, tokenCredential("stranger", floe("token add stranger --role cluster")))
	})
	return h
}

// restoredNode is the outcome of floe restore on one directory. state is nil if the command refused.
type restoredNode struct {
	kind   string
	flag   string // --with-access with its value, or ""
	output string
	state  *fsm.View
}

func (n restoredNode) String() string {
	return fmt.Sprintf("%s (%s)", n.kind, n.flag)
}

func (n restoredNode) isOneOf(kinds ...string) bool { return slices.Contains(kinds, n.kind) }

func (n restoredNode) hadBackupsCluster() bool {
	return n.isOneOf(olderDir, laggingDir, equalDir, newerDir)
}

func (h *accessHistory) restore(t *testing.T, kind, flag string) restoredNode {
	data := copyOfDir(t, h.dirs[kind])
	args := append([]string{"restore", h.file, "--data", data, "--yes"}, strings.Fields(flag)...)
	code, out, errs := clitest.RunPatiently(t, nil, args...)
	n := restoredNode{kind: kind, flag: flag, output: out + errs}
	if code != 0 {
		runKeeping(t, data, 1, "give --with-access to add the backup's to them, or --with-access=false", args...)
		if cluster.HoldsRestored(data) {
			t.Errorf("%s: the refused restore was installed", n)
		}
		return n
	}
	var err error
	n.state, err = cluster.ReadState(data)
	must(t, err)
	return n
}

type snapshotBuffer struct{ bytes.Buffer }

func (*snapshotBuffer) ID() string    { return "" }
func (*snapshotBuffer) Cancel() error { return nil }
func (*snapshotBuffer) Close() error  { return nil }

// formCluster returns the state of the cluster that the first node bootstraps, after the others have joined in turn.
func formCluster(t *testing.T, nodes []restoredNode) *fsm.View {
	var snapshot snapshotBuffer
	must(t, nodes[0].state.Bootstrapped(fsm.Init{ClusterID: "new"}, fsm.Member{ID: "n1"}).Persist(&snapshot))
	state := fsm.New(fsm.Config{})
	must(t, state.Restore(io.NopCloser(&snapshot)))
	for _, n := range nodes[1:] {
		command, err := fsm.Command{Op: *n.state.KeptAccess()}.Encode()
		must(t, err)
		result := state.Apply(&raft.Log{Index: state.View().Index + 1, Term: 1, Type: raft.LogCommand, Data: command})
		must(t, result.(fsm.Result).Err())
	}
	return state.View()
}

// checkOutput tests what the command said about one directory.
func (h *accessHistory) checkOutput(t *testing.T, n restoredNode) {
	if refused, want := n.state == nil, n.isOneOf(formerDir, foreignDir) && n.flag == ""; refused != want {
		t.Errorf("%s: refused = %t, want %t: %s", n, refused, want, n.output)
	}
	if n.state == nil {
		return
	}
	var named string
	for line := range strings.Lines(n.output) {
		if strings.Contains(line, "unlike in the backup") {
			named += line
		}
	}
	keptOlder := n.kind == olderDir && n.flag == without
	if n.isOneOf(olderDir, laggingDir, equalDir) && !keptOlder && named != "" {
		t.Errorf("%s: the plan doubts a directory that ends with the backup's access: %s", n, named)
	}
	if n.isOneOf(formerDir, foreignDir) && !strings.Contains(n.output, "cannot tell") {
		t.Errorf("%s: want the advice for a directory of unknown age: %s", n, n.output)
	}
	if n.isOneOf(newerDir, rescuedDir) && (!strings.Contains(n.output, "have changed since the backup") || strings.Contains(n.output, "empty directories")) {
		t.Errorf("%s: want the advice for a directory that may be newer: %s", n, n.output)
	}
	if n.kind == newerDir && !strings.Contains(named, "token:newest") || n.kind == rescuedDir && !strings.Contains(named, "token:removed") {
		t.Errorf("%s: the plan omits a token that the backup lacks: %s", n, n.output)
	}
	for _, c := range h.refused {
		want := !n.isOneOf(lostDir, emptyDir) && c.worksIn(n.state)
		if strings.Contains(named, c.name) != want {
			t.Errorf("%s: want the plan to name %q = %t: %s", n, c.name, want, n.output)
		}
	}
}

// violation returns how the cluster of the nodes has the wrong access, or "".
func (h *accessHistory) violation(t *testing.T, nodes []restoredNode) string {
	var related, newerWithFlag, newerWithoutFlag bool
	onlyBackup := true
	for _, n := range nodes {
		related = related || n.hadBackupsCluster()
		newerWithFlag = newerWithFlag || n.kind == newerDir && n.flag == with
		newerWithoutFlag = newerWithoutFlag || n.kind == newerDir && n.flag != with
		onlyBackup = onlyBackup && n.flag != without && n.isOneOf(lostDir, emptyDir)
	}
	rescued := slices.ContainsFunc(nodes, func(n restoredNode) bool { return n.kind == rescuedDir }) // its later clock wins
	keptOlder := slices.ContainsFunc(nodes, func(n restoredNode) bool { return n.kind == olderDir && n.flag == without })
	if rescued || keptOlder || !related && !onlyBackup {
		return "" // checkOutput covers what the operator was told
	}
	v := formCluster(t, nodes)
	if names := working(v, h.refused); len(names) > 0 {
		return fmt.Sprintf("%q work again", names)
	}
	if len(working(v, h.kept)) != len(h.kept) {
		return "a token of the backup does not work"
	}
	later := working(v, h.withdrawnLater)
	if newerWithoutFlag && !newerWithFlag && len(later) > 0 {
		return fmt.Sprintf("%q were withdrawn after the backup, and work again", later)
	}
	if !newerWithoutFlag && !newerWithFlag && len(later) != len(h.withdrawnLater) {
		return fmt.Sprintf("of the backup's later credentials, only %q work", later)
	}
	return ""
}

// Each of three nodes has any kind of directory, and any value of --with-access or none. Any of them bootstraps the cluster.
func TestRestoreNeverBringsBackAccessThatWasWithdrawnBeforeTheBackup(t *testing.T) {
	h := newAccessHistory(t)
	var restored []restoredNode
	for _, kind := range []string{lostDir, emptyDir, olderDir, laggingDir, equalDir, newerDir, rescuedDir, formerDir, foreignDir} {
		for _, flag := range []string{"", with, without} {
			n := h.restore(t, kind, flag)
			h.checkOutput(t, n)
			if n.state != nil {
				restored = append(restored, n)
			}
		}
	}
	var violations []string
	for _, first := range restored {
		for _, second := range restored {
			for _, third := range restored {
				nodes := []restoredNode{first, second, third}
				if text := h.violation(t, nodes); text != "" {
					violations = append(violations, fmt.Sprintf("%v: %s", nodes, text))
				}
			}
		}
	}
	if len(violations) > 0 {
		t.Errorf("%d clusters have the wrong access, such as:\n%s", len(violations), strings.Join(violations[:min(len(violations), 10)], "\n"))
	}
}
