package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/floetest/needs"
)

const released = `package p

func Old(n int) bool { return n == 1 }
`

const added = `
type Vote struct{ Term, Incarnation int }

func Cast(term, incarnation int) (v Vote) {
	if term > 0 && incarnation != 9 {
		v = Vote{Term: term + 1, Incarnation: incarnation}
	}
	return v
}
`

const untracked = `package p

func Wait(n int) {
	for n != 0 {
		n--
	}
}
`

// TestCast also fails if it is not confined, and then nothing is caught.
const tests = `package p

import ("net"; "os"; "syscall"; "testing")

func TestCast(t *testing.T) {
	var memory syscall.Rlimit
	syscall.Getrlimit(syscall.RLIMIT_DATA, &memory)
	addresses, _ := net.InterfaceAddrs()
	for _, a := range addresses {
		if !a.(*net.IPNet).IP.IsLoopback() { t.Fail() }
	}
	if os.WriteFile("file", nil, 0o600) == nil || memory.Max > 4<<30 { t.Fail() }
	if Cast(2, 7).Term != 3 || Cast(-5, 7).Term != 0 { t.Fail() }
}
func TestWait(t *testing.T) { Wait(1) }
func TestAlwaysFails(t *testing.T) { Cast(0, 9); Cast(1, 9); t.Fail() }
`

func TestRunGivesEachChangedMutantItsVerdict(t *testing.T) {
	needs.Root(t, "namespaces")
	needs.Tool(t, "bwrap")
	needs.Tool(t, "git")
	root := t.TempDir()
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(root, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("go.mod", "module p\ngo 1.26\n")
	write("p.go", released)
	tree, err := output(t.Context(), root, "sh", "-c", "git init -q && git add . && git write-tree")
	if err != nil {
		t.Fatal(err)
	}
	write("p.go", released+added)
	write("wait.go", untracked)
	write("p_test.go", tests)
	o, err := parseOptions([]string{"--since", strings.TrimSpace(tree), "--seed", "1", "--workers", "2"})
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	if err := run(t.Context(), root, o, &got); err != nil {
		t.Fatal(err)
	}
	want := `trying 11 of 11 mutants for at most 10m0s, with --seed 1

Survived:
  p.go:9: omit 'Incarnation: incarnation'
  wait.go:4: 'n != 0' is always false

Not reached by any test:
  p.go:8: use >= in 'term > 0'
  p.go:8: 'incarnation != 9' is always true

Timed out:
  wait.go:5: drop 'n--'

PACKAGE  CAUGHT  TIMED OUT  SURVIVED  NOT REACHED  NOT TRIED
.        6       1          2         2            0
total    6       1          2         2            0
`
	if d := cmp.Diff(strings.ReplaceAll(want, "'", "`"), got.String()); d != "" {
		t.Error(d)
	}
}

func TestBadOptionsAreRefused(t *testing.T) {
	for args, want := range map[string]string{
		"fsm --sample 0": "positive", "fsm --workers 0": "positive", "fsm --time 0s": "positive", "fsm --match (": "regexp",
	} {
		if _, err := parseOptions(strings.Fields(args)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", args, err, want)
		}
	}
}

func TestRunWithoutAResultSaysWhy(t *testing.T) {
	needs.Tool(t, "git")
	root := t.TempDir()
	list := filepath.Join(root, releases)
	err := errors.Join(os.MkdirAll(filepath.Dir(list), 0o700), os.WriteFile(list, []byte("v1 older\nv2 latest\n"), 0o600),
		os.WriteFile(filepath.Join(root, "go.mod"), []byte("module p\ngo 1.26\n"), 0o600),
		os.WriteFile(filepath.Join(root, "p.go"), []byte(released), 0o600))
	if _, gitErr := output(t.Context(), root, "git", "init", "-q"); errors.Join(err, gitErr) != nil {
		t.Fatal(err, gitErr)
	}
	for args, want := range map[string]string{
		"--sample 5":      "'latest'", // the default of --since, which this repository lacks
		". --match q.go":  `matches --match "q.go"`,
		". --time 1ns":    "the time limit of 1ns ended",
		"--since missing": "git: fatal: ",
	} {
		o, err := parseOptions(strings.Fields(args))
		if err == nil {
			err = run(t.Context(), root, o, io.Discard)
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", args, err, want)
		}
	}
}
