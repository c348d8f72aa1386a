package doctest_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// splitSections returns the text below each heading of a page, by PAGE#ANCHOR.
func splitSections(page, text string) map[string]string {
	found := map[string]string{}
	name, inCode := page, false
	for line := range strings.SplitSeq(text, "\n") {
		if fence.MatchString(line) {
			inCode = !inCode
		}
		if m := heading.FindStringSubmatch(line); m != nil && !inCode {
			name = page + "#" + anchorOf(m[1])
		}
		if !marker.MatchString(line) {
			found[name] += line + "\n"
		}
	}
	return found
}

// section is the part of a page from which a drill takes its commands.
type section struct {
	d          *drill
	name, text string
	blocks     []shellBlock
	replace    []string // pairs of text on the page and its replacement
}

// open reads the section PAGE#ANCHOR.
func (d *drill) open(name string) section {
	d.t.Helper()
	page, _, _ := strings.Cut(name, "#")
	text, found := splitSections(page, readPage(d.t, page))[name]
	if !found {
		d.t.Fatalf("the manual has no section %s", name)
	}
	s := section{d: d, name: name, text: text, blocks: shellBlocks(d.t, text)}
	if _, opened := d.notRun[name]; !opened {
		d.notRun[name] = s.commands()
	}
	return s
}

func (s section) commands() (all []string) {
	for _, b := range s.blocks {
		if b.file == "" {
			all = append(all, b.lines...)
		}
	}
	return all
}

// with returns the section with other names or addresses. Its arguments are pairs of old and new text.
func (s section) with(pairs ...string) section {
	s.replace = slices.Concat(pairs, s.replace)
	return s
}

// follow writes the section's files and runs all its commands.
func (s section) follow() {
	s.d.t.Helper()
	for _, b := range s.blocks {
		if b.file != "" {
			s.d.write(s.replaced(b.file), s.replaced(strings.Join(b.lines, "\n")+"\n"))
			continue
		}
		s.d.wantError = b.wantError
		s.run(b.lines...)
	}
}

// run runs, for each of parts, the command that contains it.
func (s section) run(parts ...string) {
	s.d.t.Helper()
	var lines []string
	for _, part := range parts {
		lines = append(lines, s.command(part))
	}
	s.d.runLines(strings.Join(lines, "\n"))
}

// command returns the command that equals part, or else the first that contains it. The caller must run it.
func (s section) command(part string) string {
	s.d.t.Helper()
	all := s.commands()
	i := slices.Index(all, part)
	if i < 0 {
		i = slices.IndexFunc(all, func(line string) bool { return strings.Contains(line, part) })
	}
	if i < 0 {
		s.d.t.Fatalf("%s has no command with %q", s.name, part)
	}
	s.d.notRun[s.name] = slices.DeleteFunc(s.d.notRun[s.name], func(line string) bool { return line == all[i] })
	return s.use(all[i])
}

// quote returns a command or flag that the section must show, either between backticks or as a line of its own.
func (s section) quote(code string) string {
	s.d.t.Helper()
	if !strings.Contains(s.text, "`"+code+"`") && !strings.Contains(s.text, "\n"+code+"\n") {
		s.d.t.Fatalf("%s does not show %q", s.name, code)
	}
	return s.use(code)
}

func (s section) use(code string) string {
	s.d.unjudged = code
	return s.replaced(code)
}

func (s section) replaced(text string) string { return strings.NewReplacer(s.replace...).Replace(text) }

// omissions lists what the drill has left out of the sections that it claims to cover.
func (d *drill) omissions(covers sectionList) (all []string) {
	for _, name := range covers.names() {
		commands, opened := d.notRun[name]
		if !opened {
			all = append(all, name+" was not used")
		}
		for _, line := range commands {
			all = append(all, fmt.Sprintf("%s: %q was not run", name, line))
		}
	}
	if d.unjudged != "" {
		all = append(all, fmt.Sprintf("no check follows %q", d.unjudged))
	}
	return all
}

func TestDrillMustRunAndJudgeWhatItCovers(t *testing.T) {
	d := &drill{pageShell: &pageShell{t: t}, notRun: map[string][]string{}}
	d.open("clustering.md#remove-a-node").command("floe leave")
	want := []string{
		"clustering.md#add-a-node was not used",
		`clustering.md#remove-a-node: "floe remove n5" was not run`,
		`no check follows "floe leave n4"`,
	}
	if got := d.omissions(sectionList{"clustering.md": {"add-a-node", "remove-a-node"}}); !slices.Equal(got, want) {
		t.Errorf("omissions = %q, want %q", got, want)
	}
}
