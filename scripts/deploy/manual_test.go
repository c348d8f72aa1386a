package deploy

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// manual runs the commands of one section of a page in docs, in order, so that a test can check what each one did. The
// test fails if it leaves a command out.
type manual struct {
	t        *testing.T
	dir      string
	commands []string
	// exports holds the export commands so far, which every later command runs first.
	exports string
}

var shellBlock = regexp.MustCompile("(?s)```sh\n(.*?)\n```")

// shellCommand matches a loop of several lines, or else one line.
var shellCommand = regexp.MustCompile(`(?m)^for .*; do\n(?:  .*\n)+done$|^.+$`)

// openManual reads the section that has the heading, up to the next heading. Its commands will run in dir.
func openManual(t *testing.T, page, heading, dir string) *manual {
	t.Helper()
	folder := "../../docs"
	if paths, _ := filepath.Glob(filepath.Join(folder, "*", page)); len(paths) > 0 {
		folder = filepath.Dir(paths[0])
	}
	_, section, found := strings.Cut(read(t, folder, page), "# "+heading+"\n")
	if !found {
		t.Fatalf("%s has no section %q", page, heading)
	}
	section, _, _ = strings.Cut(section, "\n#")
	m := &manual{t: t, dir: dir}
	for _, block := range shellBlock.FindAllStringSubmatch(section, -1) {
		m.commands = append(m.commands, shellCommand.FindAllString(strings.ReplaceAll(block[1], "\\\n", ""), -1)...)
	}
	t.Cleanup(func() {
		if len(m.commands) > 0 && !t.Failed() && !t.Skipped() {
			t.Errorf("%s, %q: commands that were not run: %q", page, heading, m.commands)
		}
	})
	return m
}

// take removes and returns the next command, which must contain part.
func (m *manual) take(part string) string {
	m.t.Helper()
	if len(m.commands) == 0 || !strings.Contains(m.commands[0], part) {
		m.t.Fatalf("the page's remaining commands are %q, want %q in the first", m.commands, part)
	}
	command := m.commands[0]
	m.commands = m.commands[1:]
	return command
}

// run runs the next command for each of parts, as take finds it, and returns the stdout of the last.
func (m *manual) run(parts ...string) (stdout string) {
	m.t.Helper()
	for _, part := range parts {
		command := m.take(part)
		if strings.HasPrefix(command, "export ") {
			m.exports += command + "\n"
		}
		cmd := exec.Command("bash", "-euo", "pipefail", "-c", m.exports+command)
		cmd.Dir = m.dir
		var err error
		stdout, err = output(cmd)
		must(m.t, err)
	}
	return stdout
}
