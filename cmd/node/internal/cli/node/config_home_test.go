package node

import (
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
)

func TestTildeInAPathIsTheHomeUnlessThatPathExists(t *testing.T) {
	t.Chdir(clitest.WriteTree(t, map[string]string{"~/old/lock": ""}))
	std := command.Process{Env: func(name string) (string, bool) { return "/home/ann", name == "HOME" }}
	for _, c := range [][3]string{
		{"data", "~/floe", "/home/ann/floe"}, {"data", "~/old", "~/old"}, {"data", "~floe", "~floe"},
		{"tls-key", "~/k", "/home/ann/k"}, {"gossip-key-file", "~/k", "/home/ann/k"}, {"routes-file", "~/r", "/home/ann/r"},
		{"join-token", "~/x", "~/x"},
	} {
		flags := NewStartFlags()
		errs := fillFlags(flags, std, &settingsFile{values: map[string]string{c[0]: c[1]}})
		if got := flags.Lookup(c[0]).Value.String(); got != c[2] || errs != nil {
			t.Errorf("%s = %s: got %s, %v, want %s", c[0], c[1], got, errs, c[2])
		}
	}
	if code, _, errs := clitest.RunCancelled(t, nil, "cert", "ca", "--cluster=demo", "--dir=~/certs"); code != 2 {
		t.Errorf("without HOME: exit code %d, want 2: %s", code, errs)
	}
}

func TestKeyPortGetsAdviceAboutListeners(t *testing.T) {
	if errs := parseSettings(clitest.Process(), "f", []byte("port = 1")).invalid; len(errs) != 1 || !strings.Contains(errs[0].Error(), "each listener") {
		t.Errorf("got %v", errs)
	}
}
