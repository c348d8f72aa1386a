// Package draw renders the topic graph as a script ([Script]), for Graphviz ([Dot]) and for Mermaid ([Mermaid]).
package draw

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"floe/transport/http/api"
	"floe/transport/http/script"
)

// Script returns a script that recreates g. A link to an Ice object that it cannot express becomes a comment.
func Script(g api.Graph) string {
	var b strings.Builder
	for _, t := range g.Topics {
		fmt.Fprintf(&b, "create %s\n", api.Printable(script.QuoteTopic(t.Name)))
	}
	for _, l := range g.Links {
		if l.Remote == "icestorm" && l.Instance == "" {
			fmt.Fprintf(&b, "/* link %q to %q of an IceStorm, with cost %d */\n", comment(l.From), comment(l.To), l.Cost)
			continue
		}
		fmt.Fprintf(&b, "link %s %s %d", api.Printable(script.QuoteTopic(l.From)), api.Printable(target(l)), l.Cost)
		if l.At != "" {
			fmt.Fprintf(&b, " --at %q", l.At) // it is printable, so only quotes and backslashes are escaped
		}
		b.WriteByte('\n')
	}
	return b.String()
}

func comment(s string) string { return strings.ReplaceAll(s, "*/", "* /") }

// target returns a link's target in script syntax.
func target(l api.Link) string {
	if l.Remote == api.ToMessages {
		return "--to-messages " + strings.TrimPrefix(l.To, api.ToMessages+":")
	}
	if l.Instance != "" {
		return script.QuoteFar(l.Instance, strings.TrimPrefix(l.To, l.Instance+"/"))
	}
	cluster, far := strings.CutPrefix(l.Remote, "floe ")
	if !far {
		return script.QuoteTopic(l.To)
	}
	return script.QuoteFar(cluster, strings.TrimPrefix(l.To, cluster+"/"))
}

// Dot returns the graph in Graphviz's DOT language.
func Dot(g api.Graph) string {
	var b strings.Builder
	b.WriteString("digraph topics {\n  rankdir=LR;\n  node [shape=box, style=rounded];\n")
	for _, t := range g.Topics {
		fmt.Fprintf(&b, "  %s%s;\n", dotText(t.Name), dotLabel(t.Name))
	}
	for _, l := range g.Links {
		style := ""
		if l.Remote != "" {
			style = ", style=dashed"
			if label := dotLabel(l.To); label != "" {
				fmt.Fprintf(&b, "  %s%s;\n", dotText(l.To), label)
			}
		}
		fmt.Fprintf(&b, "  %s -> %s [label=\"%d\"%s];\n", dotText(l.From), dotText(l.To), l.Cost, style)
	}
	b.WriteString("}\n")
	return b.String()
}

// Mermaid returns the graph as a Mermaid flowchart, for use in Markdown.
func Mermaid(g api.Graph) string {
	var b strings.Builder
	b.WriteString("flowchart LR\n")
	nodes := map[string]string{}
	node := func(name, shape string) string {
		id, known := nodes[name]
		if !known {
			id = "t" + strconv.Itoa(len(nodes))
			nodes[name] = id
			fmt.Fprintf(&b, "  %s"+shape+"\n", id, mermaidText(name))
		}
		return id
	}
	for _, t := range g.Topics {
		node(t.Name, `["%s"]`)
	}
	for _, l := range g.Links {
		arrow, shape := "-->", `["%s"]`
		if l.Remote != "" {
			arrow, shape = "-.->", `(["%s"])`
		}
		from, to := node(l.From, `["%s"]`), node(l.To, shape)
		fmt.Fprintf(&b, "  %s %s|%d| %s\n", from, arrow, l.Cost, to)
	}
	return b.String()
}

// hiddenSpaces matches the spaces that a renderer would drop or collapse.
var hiddenSpaces = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\p{Zs}+|\p{Zs}+$| {2,}`) })

// label returns the text that a diagram shows for a name.
func label(name string) string {
	return hiddenSpaces().ReplaceAllStringFunc(cmp.Or(api.Printable(name), "(empty)"), func(spaces string) string {
		return strings.Repeat("␣", len([]rune(spaces)))
	})
}

var dotEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// dotText quotes s for DOT. Distinct inputs yield distinct results, so they can serve as node ids.
func dotText(s string) string { return `"` + api.Printable(dotEscapes.Replace(s)) + `"` }

// dotLabel returns a label attribute if Graphviz would not display the node's id verbatim, and otherwise "". Graphviz
// decodes entities, and renames nodes that begin with %.
func dotLabel(name string) string {
	if label(name) == name && !strings.ContainsAny(name, `&%\`) {
		return ""
	}
	return " [label=" + dotText(strings.ReplaceAll(label(name), "&", "&amp;")) + "]"
}

// mermaidPlain matches names in which Mermaid finds no markup.
var mermaidPlain = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\pL\pN]+([-./_ ][\pL\pN]+|:\d+)*$`) })

// mermaidText is a label for use between quotes. Even there Mermaid reads
// directives, Markdown, HTML and icons, so other names are written as entities.
func mermaidText(name string) string {
	text := label(name)
	if mermaidPlain().MatchString(text) && !strings.Contains(text, "direction ") && !strings.Contains(text, "www.") {
		return text
	}
	var b strings.Builder
	for _, r := range text {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			b.WriteRune(r)
		} else {
			fmt.Fprintf(&b, "#%d;", r)
		}
	}
	return b.String()
}
