package cli

import (
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/node"
)

func TestHelpFitsItsWidth(t *testing.T) {
	lines := [][]string{{"--help"}, {"help", "help"}, {"admin", "-e", "help"}}
	for _, c := range Commands() {
		lines = append(lines, append(wordsOf(c), "--help"))
		if c.Shell {
			lines = append(lines, []string{"admin", "-e", "help " + c.Path()})
		}
	}
	for _, args := range lines {
		code, out, errs := clitest.RunPatiently(t, nil, args...)
		if code != 0 || out == "" {
			t.Errorf("floe %q: exit code %d, stderr %q", args, code, errs)
		}
		for line := range strings.SplitSeq(out, "\n") {
			if n := utf8.RuneCountInString(line); n > 100 {
				t.Errorf("floe %q: a line has %d columns, want at most 100: %s", args, n, line)
			}
		}
	}
}

// checkOverview checks that a help fits in maxLines of 80 columns, and lists each name once and in a known group.
func checkOverview(t *testing.T, help string, maxLines int, names []string) {
	t.Helper()
	if n := strings.Count(help, "\n"); n > maxLines {
		t.Errorf("the help has %d lines, want at most %d", n, maxLines)
	}
	if long := regexp.MustCompile(`.{81,}`).FindString(help); long != "" {
		t.Errorf("a line has more than 80 columns: %s", long)
	}
	if strings.Contains(help, ungrouped+":") || !strings.Contains(help, "floe reference") {
		t.Error("the help has a name without a group, or does not point to floe reference")
	}
	described, others, _ := strings.Cut(help, "\nOther ")
	_, others, _ = strings.Cut(others, "\n")
	others, _, _ = strings.Cut(others, "\n\n")
	listed := map[string]int{}
	for _, m := range regexp.MustCompile(`(?m)^  ([\w-]+)`).FindAllStringSubmatch(described, -1) {
		listed[m[1]]++
	}
	for word := range strings.FieldsSeq(others) {
		listed[word]++
	}
	for _, name := range names {
		if listed[name] != 1 {
			t.Errorf("%s is listed %d times, want once", name, listed[name])
		}
	}
}

func TestHelpIsShortAndListsEachCommandOnce(t *testing.T) {
	var names []string
	for _, c := range Commands() {
		if c.Parent == "" {
			names = append(names, c.Name)
		}
	}
	_, out, _ := clitest.RunCancelled(t, nil, "--help")
	checkOverview(t, out, 50, names)
}

func TestHelpOfStartIsShortAndListsEachFlagOnce(t *testing.T) {
	var names []string
	node.NewStartFlags().VisitAll(func(f *pflag.Flag) { names = append(names, "--"+f.Name) })
	_, out, _ := clitest.RunCancelled(t, nil, "start", "--help")
	checkOverview(t, out, 75, names)
}

func TestHelpRowWrapsInItsColumn(t *testing.T) {
	word := strings.Repeat("x", 45)
	for _, tt := range []struct{ term, text, want string }{
		{"ab", "c d", "ab    c d\n"},
		{"abcdef", "c d", "abcdef\n      c d\n"},
		{"ab", word + " " + word + " end.", "ab    " + word + " " + word + "\n      end.\n"},
	} {
		if got := helpRow(tt.term, 6, tt.text); got != tt.want {
			t.Errorf("helpRow(%q, 6, %q) = %q, want %q", tt.term, tt.text, got, tt.want)
		}
	}
}

func TestHelpShowsUsageSubcommandsFlagsAndDefaults(t *testing.T) {
	for line, parts := range map[string][]string{
		"policy":     {"Usage:\n  floe policy COMMAND\n\n", "Commands:\n  list  "},
		"policy set": {"Usage:\n  floe policy set PATTERN [flags]\n\nFlags:\n      --diff ", "--keep duration", "--config FILE"},
		"start":      {"--bind IP ", "(default 127.0.0.1)", "--insecure[=names]"},
	} {
		_, help, _ := clitest.RunPatiently(t, nil, strings.Fields(line+" --help")...)
		for _, want := range parts {
			if !strings.Contains(help, want) {
				t.Errorf("the help of %s lacks %q:\n%s", line, want, help)
			}
		}
	}
}
