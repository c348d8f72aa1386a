package doctest_test

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

// thirdPartyFlags are the flags of etcd, icestormdb and icebox that the manual mentions.
var thirdPartyFlags = map[string]bool{"data-dir": true, "endpoints": true, "initial-cluster": true, "force-new-cluster": true, "export": true, "daemon": true,
	"pidfile": true, "noclose": true, "nochdir": true, "import": true, "dbhome": true, "wait": true, "no-hooks": true,
	"force-conflicts": true, "grace-period": true, "set": true, "set-json": true, "reuse-values": true}

// scriptFlags returns the flags that appear in the shell scripts, or that the Go commands declare, under scripts/.
func scriptFlags(t *testing.T) map[string]bool {
	t.Helper()
	known := map[string]bool{}
	spelled, declared := regexp.MustCompile(`--([a-z][a-z-]*)`), regexp.MustCompile(`\b\w+\.(?:\w*Var|Bool|Int|String|Duration)\((?:&[\w.]+, )?"([a-z][a-z-]*)"`)
	walk(t, func(path string) {
		find := spelled
		switch {
		case !strings.HasPrefix(path, filepath.Join(root, "scripts")) || strings.HasSuffix(path, "_test.go"):
			return
		case filepath.Ext(path) == ".go":
			find = declared
		case filepath.Dir(path) != filepath.Join(root, "scripts"):
			return
		}
		for _, m := range find.FindAllStringSubmatch(read(t, path), -1) {
			known[m[1]] = true
		}
	})
	return known
}

// helpCache caches the output of "floe WORDS --help" by WORDS.
type helpCache struct {
	t      *testing.T
	output map[string]string
}

func (h *helpCache) of(words ...string) string {
	key := strings.Join(words, " ")
	if _, cached := h.output[key]; !cached {
		o := floetest.Floe(h.t, append(append([]string{}, words...), "--help")...)
		if o.Exit != 0 {
			o.Stdout = ""
		}
		h.output[key] = o.Stdout
	}
	return h.output[key]
}

// command returns the longest prefix of words that is a floe command, and that command's help.
func (h *helpCache) command(words []string) (path []string, help string) {
	help = h.of()
	for _, w := range words {
		if !slices.Contains(listedCommands(help), w) {
			break
		}
		path = append(path, w)
		help = h.of(path...)
	}
	return path, help
}

var (
	commandList = regexp.MustCompile(`Commands:\n(?:.+\n)+`)
	commandName = regexp.MustCompile(`(?m)^  (\S+) `)
	// commandGroup matches a line of floe's own help that only names commands.
	commandGroup = regexp.MustCompile(`(?m)^  [A-Z]\w+: +([a-z].+)$`)
)

// listedCommands returns the names in all lists of commands of a help text.
func listedCommands(help string) (names []string) {
	for _, list := range commandList.FindAllString(help, -1) {
		for _, m := range commandName.FindAllStringSubmatch(list, -1) {
			names = append(names, m[1])
		}
	}
	for _, m := range commandGroup.FindAllStringSubmatch(help, -1) {
		names = append(names, strings.Fields(m[1])...)
	}
	return names
}

func hasFlag(help, name string) bool {
	return regexp.MustCompile(`(?m)^ .*--` + regexp.QuoteMeta(name) + `[ \[\n]`).MatchString(help)
}

func TestDocumentedCommandLinesMatchHelp(t *testing.T) {
	h := &helpCache{t: t, output: map[string]string{}}
	checked := 0
	for path, text := range pages(t) {
		if filepath.Base(path) == "DESIGN.md" {
			continue
		}
		for _, line := range commandLines(text) {
			checked++
			h.check(path, line)
		}
	}
	if checked < 50 {
		t.Errorf("found %d command lines, want at least 50", checked)
	}
}

// check checks that the command and the flags of one command line appear in floe's help.
func (h *helpCache) check(page, line string) {
	h.t.Helper()
	words := strings.Fields(line)
	if len(words) == 0 || words[0] == strings.ToUpper(words[0]) || iceProperty.MatchString(words[0]) {
		return // `floe` alone, `floe COMMAND ...`, or icebox's arguments
	}
	found, help := h.command(words)
	if len(found) == 0 {
		h.t.Errorf("%s: floe %s: no such command", page, line)
		return
	}
	if strings.Join(found, " ") == "config check" { // takes the flags of start, and Ice properties
		help += h.of("start")
		words = slices.DeleteFunc(words, iceProperty.MatchString)
	}
	for _, w := range words[len(found):] {
		name, isFlag := strings.CutPrefix(w, "--")
		name, _, _ = strings.Cut(name, "=")
		if isFlag && name != "" && name != "help" && !hasFlag(help, name) && !hasFlag(h.of(), name) {
			h.t.Errorf("%s: floe %s: no flag --%s", page, line, name)
		}
	}
}

var (
	iceProperty = regexp.MustCompile(`^--[A-Z]\w*\.`)
	inline      = regexp.MustCompile("`(?:\\./)?floe ([^`]*)`")
	assignments = regexp.MustCompile(`^(?:\w+=\S+ +)*(?:\./)?floe +(.*)$`)
	shellEnd    = regexp.MustCompile(` *(?:[|&<>#]| # ).*$`)
	indented    = regexp.MustCompile(`(?m)^    (\S.*)$`)
)

// commandLines returns what follows `floe` in code blocks and in the text.
func commandLines(text string) (lines []string) {
	var code []string
	for _, m := range fenced.FindAllStringSubmatch(text, -1) {
		if m[1] == "sh" {
			code = append(code, strings.Split(m[2], "\n")...)
		}
	}
	text = fenced.ReplaceAllString(text, "")
	for _, m := range indented.FindAllStringSubmatch(text, -1) {
		code = append(code, m[1])
	}
	for _, l := range code {
		if m := assignments.FindStringSubmatch(strings.TrimSpace(l)); m != nil {
			lines = append(lines, shellEnd.ReplaceAllString(m[1], ""))
		}
	}
	for _, m := range inline.FindAllStringSubmatch(text, -1) {
		lines = append(lines, shellEnd.ReplaceAllString(m[1], ""))
	}
	return lines
}

// Every flag that a page mentions must belong to a floe command, a script or a known third-party tool.
func TestDocumentedFlagsExist(t *testing.T) {
	needs.Time(t)
	h := &helpCache{t: t, output: map[string]string{}}
	all, scripts := h.recursive(nil), scriptFlags(t)
	for path, text := range pages(t) {
		for _, m := range regexp.MustCompile("`--([a-z][a-z-]*)").FindAllStringSubmatch(text, -1) {
			if !thirdPartyFlags[m[1]] && !scripts[m[1]] && !hasFlag(all, m[1]) {
				t.Errorf("%s: no command has --%s", path, m[1])
			}
		}
	}
}

// recursive returns the concatenated help of a command and all its subcommands.
func (h *helpCache) recursive(path []string) string {
	help := h.of(path...)
	for _, name := range listedCommands(help) {
		help += h.recursive(append(slices.Clip(path), name))
	}
	return help
}
