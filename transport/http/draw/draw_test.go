package draw

import (
	"encoding/xml"
	"flag"
	"html"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/floetest/needs"
	"floe/transport/http/api"
	"floe/transport/http/script"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// sample is the manual's example graph, extended with unusual names and with links to an external IceStorm, another
// cluster and RMR messages.
var sample = api.Graph{
	Topics: []api.Topic{{Name: "", ID: 5}, {Name: "A", ID: 1}, {Name: "B", ID: 2}, {Name: "C", ID: 3}, {Name: "a/b \"c\"\\\n<#>", ID: 4}},
	Links: []api.Link{
		{From: "A", To: "B", Cost: 0}, {From: "A", To: "C", Cost: 1}, {From: "A", To: "a/b \"c\"\\\n<#>", Cost: -3},
		{From: "B", To: "B", Cost: 7},
		{From: "C", To: "east/X y", Cost: 5, Remote: "floe east"},
		{From: "C", To: "Other/Z", Cost: 2, Remote: "icestorm"},
		{From: "C", To: "rmr:12050", Cost: 0, Remote: "rmr"},
		{From: "C", To: "rmr:12050/3", Cost: -4, Remote: "rmr"},
	},
}

func TestOutputMatchesGoldenFiles(t *testing.T) {
	for name, got := range map[string]string{
		"graph.txt": Script(sample), "graph.dot": Dot(sample), "graph.mermaid": Mermaid(sample),
		"empty.txt": Script(api.Graph{}), "empty.dot": Dot(api.Graph{}), "empty.mermaid": Mermaid(api.Graph{}),
	} {
		path := filepath.Join("testdata", name)
		if *update {
			if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if d := cmp.Diff(string(want), got); d != "" {
			t.Errorf("%s: %s", name, d)
		}
	}
}

// oddNames maps unusual topic names to the labels that a diagram must show.
func oddNames() map[string]string {
	names := map[string]string{
		"": "(empty)", " ": "␣", " a  b": "␣a␣␣b", "x\nB": `x\nB`, "\x00": `\u0000`, "e\x1b[31m": `e\u001b[31m`,
		"\u009b\u202e\uffff": `\u009b\u202e\uffff`, "a \\\u202e": `a \\u202e`,
	}
	for _, name := range []string{
		"`a", "%%{init: {'theme':'dark'}}%%", "&amp;", "%a", "%3", `x\nB`, `\N`, `a\`, `"`, "<b>x</b>", "#35;", "**a**", "_a_", "1. a", "- a",
		"$$a$$", "fa:fa-user", "direction TB", "www.a.test", "style a:#f;", "a_b_c", "end", "ﬂ°°35¶ß", "größe/東京",
	} {
		names[name] = name
	}
	return names
}

func oddGraph() (g api.Graph) {
	for name := range oddNames() {
		g.Topics = append(g.Topics, api.Topic{Name: name})
		g.Links = append(g.Links, api.Link{From: "", To: name})
	}
	return g
}

func TestGraphvizShowsEveryName(t *testing.T) {
	path := needs.Tool(t, "dot")
	g := oddGraph()
	g.Links = append(g.Links, api.Link{To: "%far/&lt;", Remote: "icestorm"})
	dot := exec.Command(path, "-Tsvg")
	dot.Stdin = strings.NewReader(Dot(g))
	svg, err := dot.Output()
	if err != nil {
		t.Fatalf("dot: %v", err)
	}
	var picture struct {
		Texts []string `xml:"g>g>text"`
	}
	if err := xml.Unmarshal(svg, &picture); err != nil {
		t.Fatal(err)
	}
	missing := map[string]int{"%far/&lt;": 1, "0": len(g.Links)}
	for _, want := range oddNames() {
		missing[want]++
	}
	for _, text := range picture.Texts {
		missing[text]--
	}
	for text, n := range missing {
		if n != 0 {
			t.Errorf("%q is missing %d times", text, n)
		}
	}
}

func TestMermaidLabelsHoldNoMarkup(t *testing.T) {
	inert := regexp.MustCompile(`^([\pL\pN][_/]?|#\d+;)+$`)
	for name, want := range oddNames() {
		if got := mermaidText(name); !inert.MatchString(got) || html.UnescapeString(strings.ReplaceAll(got, "#", "&#")) != want {
			t.Errorf("%q: got %q, want %q as letters and entities", name, got, want)
		}
	}
}

func FuzzScriptKeepsNames(f *testing.F) {
	for name := range oddNames() {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		name = strings.ToValidUTF8(name[:min(len(name), 255)], "")
		line := strings.TrimSuffix(Script(api.Graph{Topics: []api.Topic{{Name: name}}}), "\n")
		commands, err := script.All(line)
		if err != nil || len(commands) != 1 || len(commands[0].Words) != 2 || api.Printable(line) != line {
			t.Fatalf("%q: %v, %v", line, commands, err)
		}
		if _, got, err := script.TopicWord(commands[0].Words[1].Text); got != name || err != nil {
			t.Errorf("%q: got %q, %v", line, got, err)
		}
	})
}
