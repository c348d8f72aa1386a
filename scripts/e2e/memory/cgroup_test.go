package memory

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/executable"
	"floe/scripts/floetest/needs"
)

// cgroupFiles names the control files of one version of cgroups.
type cgroupFiles struct {
	limit  string
	events string // has the line "oom_kill COUNT"
	noSwap string // 0 in this file keeps the processes out of swap
}

var (
	version1 = cgroupFiles{limit: "memory.limit_in_bytes", events: "memory.oom_control", noSwap: "memory.swappiness"}
	version2 = cgroupFiles{limit: "memory.max", events: "memory.events", noSwap: "memory.swap.max"}
)

// cgroup is a memory cgroup that exists until its test ends.
type cgroup struct {
	t     *testing.T
	dir   string
	files cgroupFiles
}

func newCgroup(t *testing.T, limit int64) *cgroup {
	t.Helper()
	parent, files, err := findParent("/sys/fs/cgroup", harness.ReadFile(t, "/proc/self/cgroup"))
	if err != nil {
		needs.Missing(t, "a memory cgroup: "+err.Error())
	}
	dir, err := os.MkdirTemp(parent, "floe-memory")
	if err != nil {
		needs.Missing(t, "a writable memory cgroup: "+err.Error())
	}
	t.Cleanup(func() {
		floetest.Eventually(t, floetest.Patience, func() error { return os.Remove(dir) }) // busy until its last thread is gone
	})

	c := &cgroup{t: t, dir: dir, files: files}
	c.setLimit(limit)
	if _, err := os.Stat(filepath.Join(dir, files.noSwap)); err == nil { // a kernel without swap lacks the file
		harness.WriteFile(t, filepath.Join(dir, files.noSwap), "0")
	}
	return c
}

// findParent returns the cgroup under root in which to make a child. membership is the text of /proc/self/cgroup.
//
// The parent is this process's own cgroup if possible, so that its limits still apply. In version 2, only the root can
// have both processes and children with a memory limit, so the parent is the closest cgroup that permits such children.
func findParent(root, membership string) (string, cgroupFiles, error) {
	unified := ""
	for line := range strings.Lines(membership) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, path, _ := strings.Cut(rest, ":")
		if slices.Contains(strings.Split(controllers, ","), "memory") {
			return ownVersion1(filepath.Join(root, controllers), path), version1, nil
		}
		if controllers == "" {
			unified = path
		}
	}

	for dir := filepath.Join(root, unified); strings.HasPrefix(dir, root); dir = filepath.Dir(dir) {
		enabled, _ := os.ReadFile(filepath.Join(dir, "cgroup.subtree_control")) // no file, no controller
		if slices.Contains(strings.Fields(string(enabled)), "memory") {
			return dir, version2, nil
		}
	}
	return "", cgroupFiles{}, errors.New("no cgroup of this process gives its children the memory controller")
}

// ownVersion1 returns the directory of a cgroup. In a container, that cgroup itself is mounted, and its path is absent.
func ownVersion1(mount, path string) string {
	dir := filepath.Join(mount, path)
	if _, err := os.Stat(dir); err != nil {
		return mount
	}
	return dir
}

func (c *cgroup) setLimit(bytes int64) {
	c.t.Helper()
	harness.WriteFile(c.t, filepath.Join(c.dir, c.files.limit), strconv.FormatInt(bytes, 10))
}

// wrap returns a program that enters the cgroup and then becomes the given one, which so sees the limit from its start.
func (c *cgroup) wrap(program string) string {
	c.t.Helper()
	path := filepath.Join(c.t.TempDir(), "limited")
	script := fmt.Sprintf("#!/bin/sh\necho $$ >'%s/cgroup.procs' && exec '%s' \"$@\"\n", c.dir, program)
	check(c.t, executable.Write(path, []byte(script)))
	return path
}

var oomKills = regexp.MustCompile(`(?m)^oom_kill [1-9]`)

// hasKilled reports whether the kernel has killed a process of the cgroup for lack of memory.
func (c *cgroup) hasKilled() bool {
	c.t.Helper()
	return oomKills.MatchString(harness.ReadFile(c.t, filepath.Join(c.dir, c.files.events)))
}

// A machine has only one of these layouts, so the others are tried on plain directories.
func TestFindParentPrefersTheOwnCgroup(t *testing.T) {
	for name, c := range map[string]struct {
		membership string
		controls   map[string]string // the directories, with their cgroup.subtree_control
		want       string            // empty for an error
		files      cgroupFiles
	}{
		"version 1 beside version 2": {
			membership: "4:memory:/a/b\n1:cpu,cpuacct:/\n0::/\n",
			controls:   map[string]string{"memory/a/b": ""},
			want:       "memory/a/b", files: version1,
		},
		"version 1 in a container": {
			membership: "4:memory:/docker/123\n",
			controls:   map[string]string{"memory": ""},
			want:       "memory", files: version1,
		},
		"version 2 in the root": {
			membership: "0::/\n",
			controls:   map[string]string{".": "cpu memory"},
			want:       ".", files: version2,
		},
		"version 2 in a leaf": {
			membership: "0::/user.slice/session.scope\n",
			controls:   map[string]string{".": "memory", "user.slice": "memory pids", "user.slice/session.scope": ""},
			want:       "user.slice", files: version2,
		},
		"version 2 without the controller": {
			membership: "0::/a\n",
			controls:   map[string]string{".": "cpu", "a": ""},
		},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			for dir, control := range c.controls {
				check(t, os.MkdirAll(filepath.Join(root, dir), 0o700))
				harness.WriteFile(t, filepath.Join(root, dir, "cgroup.subtree_control"), control)
			}

			got, files, err := findParent(root, c.membership)
			if c.want == "" {
				if err == nil {
					t.Errorf("got %s, want an error", got)
				}
				return
			}
			if want := filepath.Join(root, c.want); err != nil || got != want || files != c.files {
				t.Errorf("got %s, %v, %v; want %s, %v", got, files, err, want, c.files)
			}
		})
	}
}
