package cli

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/clitest"
)

var update = flag.Bool("update", false, "regenerate docs/reference/commands.md")

func TestReferencePageIsUpToDate(t *testing.T) {
	const page = "../../../../docs/reference/commands.md"
	var b bytes.Buffer
	if err := writeReference(&b); err != nil {
		t.Fatal(err)
	}
	if *update {
		if err := os.WriteFile(page, b.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(got), b.String()); diff != "" {
		t.Errorf("docs/reference/commands.md is outdated; run go test ./cmd/node/internal/cli -run TestReference -update:\n%s", diff)
	}
}

func TestReferenceExplainsSharedFlagsOnceAndGroupsStartFlags(t *testing.T) {
	var b strings.Builder
	if err := writeReference(&b); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"* `--json`: print JSON\n", "* `--stale`: read", "* `--token-file FILE`", "\n`floe status [--json] [--stale]`\n",
		"* `--diff`: only print what would change\n",
		"\n\n### Node\n\n* `--id ", "\n\n### NATS\n\n* `--nats ",
	} {
		if n := strings.Count(b.String(), want); n != 1 {
			t.Errorf("%q occurs %d times, want once", want, n)
		}
	}
	for _, m := range manuals() {
		_, section, _ := strings.Cut(b.String(), "\n## "+m.path+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		for _, f := range m.flags {
			if !f.shared && !strings.Contains(section, "--"+f.name) {
				t.Errorf("the section of %s lacks --%s", m.path, f.name)
			}
			if f.defaultText != "" && strings.Contains(f.help, "(default") {
				t.Errorf("%s --%s shows two defaults", m.path, f.name)
			}
		}
	}
}

func TestManualsHaveAllFlags(t *testing.T) {
	pages := map[string]manual{}
	for _, m := range manuals() {
		pages[m.path] = m
	}
	for _, c := range Commands() {
		if c.Run == nil {
			continue
		}
		m := pages["floe "+strings.Join(wordsOf(c), " ")]
		if m.usage == "" || m.short == "" || m.long == "" || m.example == "" {
			t.Errorf("%s: something is missing in %+v", c.Path(), m)
		}
		flags := pflag.NewFlagSet(c.Name, pflag.ContinueOnError)
		c.AddFlags(flags, true)
		for _, f := range m.flags {
			if flags.Lookup(f.name) == nil || f.help == "" {
				t.Errorf("%s: no flag %+v", c.Path(), f)
			}
		}
		n := 0
		flags.VisitAll(func(f *pflag.Flag) {
			if !f.Hidden {
				n++
			}
		})
		if n != len(m.flags) {
			t.Errorf("%s has %d flags, its page %d", c.Path(), n, len(m.flags))
		}
	}
}

// Every command has a page with its flags and its example, and floe(1) refers to that page.
func TestManPagesCoverAllCommands(t *testing.T) {
	dir := t.TempDir()
	if err := writeManPages(dir); err != nil {
		t.Fatal(err)
	}
	for _, m := range manuals() {
		text := readPage(t, dir, m.pageName())
		for _, f := range m.flags {
			if !strings.Contains(text, bold("--"+f.name)) {
				t.Errorf("%s(1) has no --%s", m.pageName(), f.name)
			}
		}
		if !strings.Contains(text, escape(m.example)) {
			t.Errorf("%s(1) has no example", m.pageName())
		}
		if !strings.Contains(readPage(t, dir, "floe"), reference(m.pageName())) {
			t.Errorf("floe(1) does not name %s(1)", m.pageName())
		}
	}
}

func readPage(t *testing.T, dir, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, name+".1"))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestEscapeProtectsRoffSyntax(t *testing.T) {
	for text, want := range map[string]string{
		"a-b":           `a\-b`,
		"x\n.TH\n'y.\n": "x\n\\&.TH\n\\&'y.\n",
		`'\n'`:          `\&'\en'`,
		"~ ^ `":         `\(ti \(ha \(ga`,
	} {
		if got := escape(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestReferenceOfACommandHasOnlyItsSections(t *testing.T) {
	for _, test := range []struct {
		args, want     string
		code, sections int
	}{
		{args: "start", want: "* `--stop-wait", sections: 1},
		{args: "link", want: "## floe link\n", sections: 1},
		{args: "backup", want: "## floe backup inspect\n", sections: 2},
		{args: "routes load", want: "## floe routes load\n", sections: 1},
		{args: "routes list", want: "did you mean routes show?", code: 2},
		{args: "start --man pages", want: "takes no COMMAND", code: 2},
	} {
		code, out, errs := clitest.RunPatiently(t, nil, strings.Fields("reference "+test.args)...)
		if code != test.code || strings.Count(out, "## floe ") != test.sections || !strings.Contains(out+errs, test.want) {
			t.Errorf("%+v: exit %d: %s%s", test, code, out, errs)
		}
	}
}
