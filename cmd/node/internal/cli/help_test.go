package cli

import (
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/pflag"
)

func TestHelpFitsItsWidth(t *testing.T) {
	lines := [][]string{{"--help"}, {"help", "help"}, {"admin", "-e", "help"}}
	for _, c := range commandTable() {
		lines = append(lines, append(c.words(), "--help"))
		if c.shell {
			lines = append(lines, []string{"admin", "-e", "help " + c.path()})
		}
	}
	for _, args := range lines {
		code, out, errs := runFloeAt(t, nil, args...)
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

// sectionsOf returns the titles under which a help text lists each name that entry matches.
func sectionsOf(help string, entry *regexp.Regexp) map[string][]string {
	titles := map[string][]string{}
	_, help, _ = strings.Cut(help, "\nUsage:\n")
	for section := range strings.SplitSeq(help, "\n\n") {
		title, body, _ := strings.Cut(section, ":\n")
		for _, m := range entry.FindAllStringSubmatch(body, -1) {
			titles[m[1]] = append(titles[m[1]], title)
		}
	}
	return titles
}

func TestHelpListsEachCommandInOneGroup(t *testing.T) {
	_, out, _ := runFloe(t, nil, "--help")
	titles := sectionsOf(out, regexp.MustCompile(`(?m)^  (\w[\w-]*) `))
	for _, c := range commandTable() {
		if got := titles[c.name]; c.parent == "" && (len(got) != 1 || got[0] == ungrouped) {
			t.Errorf("%s is listed under %q, want one entry of commandGroups", c.name, got)
		}
	}
}

func TestHelpListsEachStartFlagInOneGroup(t *testing.T) {
	_, out, _ := runFloe(t, nil, "start", "--help")
	titles := sectionsOf(out, regexp.MustCompile(`(?m)^ {6}--([\w-]+)`))
	flags := pflag.NewFlagSet("start", pflag.ContinueOnError)
	startFlags(flags)
	flags.VisitAll(func(f *pflag.Flag) {
		if got := titles[f.Name]; !f.Hidden && (len(got) != 1 || got[0] == ungrouped) {
			t.Errorf("--%s is listed under %q, want one entry of startFlagGroups", f.Name, got)
		}
	})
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
