package nemesis

import (
	"fmt"
	"strings"
)

// helpColumn is where the descriptions start in help texts.
const helpColumn = 34

// Help lists the faults whose mode is accepted, and the remedies. An asterisk marks those that need root.
func Help(accept func(Mode) bool) string {
	var b strings.Builder
	line := func(mark string, v Verb) {
		usage := fmt.Sprintf("%-*s", helpColumn, "  "+mark+" "+v.usage()+"  ")
		if len(usage) > helpColumn {
			usage = strings.TrimRight(usage, " ") + "\n" + strings.Repeat(" ", helpColumn)
		}
		b.WriteString(usage + v.Help + "\n")
	}
	for _, f := range table {
		mark := " "
		if f.Needs&Root != 0 {
			mark = "*"
		}
		for _, v := range f.Verbs {
			if accept(f.Mode) {
				line(mark, v)
			}
		}
	}
	for _, v := range remedies {
		line(" ", v)
	}
	return b.String()
}

// Markdown returns the table of all faults. docs/operate/failure-testing.md shows the common rows.
func Markdown() string {
	var b strings.Builder
	b.WriteString("| Verb | Effect | Ended by | Kind | Needs |\n| --- | --- | --- | --- | --- |\n")
	for _, f := range table {
		for _, v := range f.Verbs {
			end := "`" + v.Undo.String() + "`"
			if v.Timed || f.Mode == AtStart {
				end = "itself"
			}
			words := strings.Fields(v.Help)
			for i, word := range words {
				if flag := strings.TrimRight(word, ",;"); strings.HasPrefix(flag, "--") {
					words[i] = "`" + flag + "`" + word[len(flag):]
				}
			}
			help := strings.Join(words, " ")
			fmt.Fprintf(&b, "| `%s` | %s | %s | `%s` | %s |\n", strings.ReplaceAll(v.usage(), "|", `\|`),
				strings.ToUpper(help[:1])+help[1:], end, f.Kind, f.requirements())
		}
	}
	return b.String()
}

func (f Fault) requirements() string {
	var words []string
	for _, n := range []struct {
		applies bool
		word    string
	}{{f.Needs&Root != 0, "root"}, {f.Needs&Clocks != 0, "amd64"}, {f.Needs&Strace != 0, "strace"},
		{f.Mode != Overlapping && f.Mode != Procedure, "to run alone"},
		{f.Mode == Procedure && f.Needs&NamedHost == 0, "the workload `procedures`"},
		{f.Needs&NamedHost != 0, "the workload `paths`"}} {
		if n.applies {
			words = append(words, n.word)
		}
	}
	return strings.Join(words, ", ")
}
