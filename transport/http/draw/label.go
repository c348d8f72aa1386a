package draw

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"floe/transport/http/api"
)

// hiddenSpaces matches the spaces that a renderer would drop or collapse.
var hiddenSpaces = regexp.MustCompile(`^\p{Zs}+|\p{Zs}+$| {2,}`)

// label returns the text that a diagram shows for a name.
func label(name string) string {
	return hiddenSpaces.ReplaceAllStringFunc(cmp.Or(api.Printable(name), "(empty)"), func(spaces string) string {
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
var mermaidPlain = regexp.MustCompile(`^[\pL\pN]+([-./_ ][\pL\pN]+|:\d+)*$`)

// mermaidText is a label for use between quotes. Even there Mermaid reads
// directives, Markdown, HTML and icons, so other names are written as entities.
func mermaidText(name string) string {
	text := label(name)
	if mermaidPlain.MatchString(text) && !strings.Contains(text, "direction ") && !strings.Contains(text, "www.") {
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
