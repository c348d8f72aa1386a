package native

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

// libraryCase has a header block, and what each library gets instead; "" stands for the block itself. "|" is CRLF.
type libraryCase struct{ block, java, rust, python, javaScript string }

var libraryCases = map[string]libraryCase{
	"ASCII":         {block: "NATS/1.0|a: 100%\t\x01|a:b:c|empty: ||"},
	"no headers":    {block: "NATS/1.0||"},
	"status":        {block: "NATS/1.0 503||"},
	"described":     {block: "NATS/1.0 404 No Messages|a: b||"},
	"UTF-8 value":   {block: "NATS/1.0|site: München||", java: "NATS/1.0|site: M%C3%BCnchen||"},
	"UTF-8 status":  {block: "NATS/1.0 400 böse|a: b||", java: "NATS/1.0 400 b%C3%B6se|a: b||"},
	"Latin-1 value": escapedFor("java rust python", "NATS/1.0|a: \xfc|b: ü||", "NATS/1.0|a: %FC|b: %C3%BC||"),
	"Latin-1 name":  escapedFor("java rust python js", "NATS/1.0|\xfc: a||", "NATS/1.0|%FC: a||"),
	"UTF-8 name": {
		block: "NATS/1.0|ü: ü||", java: "NATS/1.0|%C3%BC: %C3%BC||", rust: "NATS/1.0|%C3%BC: ü||", javaScript: "NATS/1.0|%C3%BC: ü||",
	},
	"space in a name": escapedFor("java rust js", "NATS/1.0|a b: c d||", "NATS/1.0|a%20b: c d||"),
	"DEL in a name":   escapedFor("java rust js", "NATS/1.0|a\x7f: b||", "NATS/1.0|a%7F: b||"),
	"empty name":      escapedFor("java rust js", "NATS/1.0|: a||", "NATS/1.0|%: a||"),
	"CR in a value":   escapedFor("java rust js", "NATS/1.0|a: b\rc||", "NATS/1.0|a: b%0Dc||"),
	"LF in a value":   escapedFor("java rust js", "NATS/1.0|a: b\nc: d||", "NATS/1.0|a: b|c: d||"),
	"no colon":        escapedFor("java rust python js", "NATS/1.0|a|b: c||", "NATS/1.0|b: c||"),
	"no last line":    escapedFor("java rust python js", "NATS/1.0|a: b|", "NATS/1.0|a: b||"),
	"other version":   escapedFor("java rust python js", "HTTP/1.1|a: b||", "NATS/1.0|a: b||"),
	"bad status":      escapedFor("java rust python js", "NATS/1.0 bad|a: b||", "NATS/1.0|a: b||"),
}

// escapedFor returns a case in which the named libraries get the same other block.
func escapedFor(names, block, escaped string) libraryCase {
	c := libraryCase{block: block}
	fields := map[string]*string{"java": &c.java, "rust": &c.rust, "python": &c.python, "js": &c.javaScript}
	for name := range strings.FieldsSeq(names) {
		*fields[name] = escaped
	}
	return c
}

func withCRLF(text string) []byte { return []byte(strings.ReplaceAll(text, "|", "\r\n")) }

func TestHeaderBlockIsRewrittenOnlyForALibraryThatFailsOnIt(t *testing.T) {
	for name, c := range libraryCases {
		for lang, want := range map[string]string{
			"java": c.java, "rust": c.rust, "python": c.python,
			"nats.js": c.javaScript, "nats.ws": c.javaScript, "nats.deno": c.javaScript,
		} {
			if want == "" {
				want = c.block
			}
			if got := libraries[lang].Readable(withCRLF(c.block), new([]byte)); !bytes.Equal(got, withCRLF(want)) {
				t.Errorf("%s: %s gets %q, want %q", name, lang, got, withCRLF(want))
			}
		}
	}
}

func TestNatsPyGetsOnlyAMalformedBlockRewritten(t *testing.T) {
	for block, want := range map[string]string{"xx": "NATS/1.0||", "NATS/1.0|a b: M\xfcnchen||": "NATS/1.0|a b: M\xfcnchen||"} {
		if got := libraries["python3"].Readable(withCRLF(block), new([]byte)); !bytes.Equal(got, withCRLF(want)) {
			t.Errorf("%q becomes %q", block, got)
		}
	}
}

func TestReadableBlockIsNotCopied(t *testing.T) {
	for _, text := range []string{"NATS/1.0|a: b|!~: \x7f||", "NATS/1.0 503|a: b||"} {
		block := withCRLF(text)
		if got := libraries["java"].Readable(block, new([]byte)); &got[0] != &block[0] {
			t.Errorf("%q was rewritten as %q", block, got)
		}
	}
}

func TestReadableAllocatesNothing(t *testing.T) {
	var scratch []byte
	for _, text := range []string{"NATS/1.0|site: Bonn||", "NATS/1.0|site: München||"} {
		block := withCRLF(text)
		if n := testing.AllocsPerRun(100, func() { libraries["java"].Readable(block, &scratch) }); n > 0 {
			t.Errorf("%q takes %v allocations", text, n)
		}
	}
}

// The grammars are those of the libraries' parsers.
func FuzzLibraryCanParseEveryReadableBlock(f *testing.F) {
	strict := regexp.MustCompile(`^NATS/1\.0( [1-9]\d\d( [^\r\n]+)?)?\r\n([!-9;-~]+:[^\r\n]*\r\n)*\r\n$`)
	parses := map[string]func([]byte) bool{
		"java":    func(b []byte) bool { return strict.Match(b) && utf8.RuneCount(b) == len(b) && utf8.Valid(b) },
		"rust":    func(b []byte) bool { return strict.Match(b) && utf8.Valid(b) },
		"nats.js": strict.Match,
		"python": func(b []byte) bool {
			lines := strings.Split(string(b), "\r\n")
			lacksColon := func(line string) bool { return line != "" && !strings.Contains(line, ":") }
			return utf8.Valid(b) && strings.HasPrefix(lines[0], "NATS/") && !slices.ContainsFunc(lines[1:], lacksColon)
		},
	}
	for _, c := range libraryCases {
		f.Add(withCRLF(c.block))
	}

	f.Fuzz(func(t *testing.T, block []byte) {
		original := bytes.Clone(block)
		for lang, parse := range parses {
			got := libraries[lang].Readable(block, new([]byte))
			if !parse(got) {
				t.Errorf("%s cannot parse %q", lang, got)
			}
			if parse(block) && strict.Match(block) && !bytes.Contains(block, []byte(" \r\n")) && !bytes.Equal(got, block) {
				t.Errorf("%s gets %q without need", lang, got)
			}
			if !bytes.Equal(block, original) {
				t.Fatalf("the shared block has become %q", block)
			}
		}
	})
}
