package slice

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"floe/transport/textfile"
)

// token is a name with its scope, a number, a string with its quotes, or punctuation.
type token struct {
	text, file string
	line       int
	first      bool // of its line
	spaced     bool // white space precedes it
}

func (t token) place() string { return fmt.Sprintf("%s:%d", t.file, t.line) }

func (t token) fail(format string, args ...any) {
	panic(failure{fmt.Errorf("%s: %s", t.place(), fmt.Sprintf(format, args...))})
}

func (t token) unexpected(want string) {
	if t.text == "" {
		t.fail("expected %s, but the text ends", want)
	}
	t.fail("expected %s, found %.40q", want, t.text)
}

func (t token) isString() bool { return len(t.text) > 1 && t.text[0] == '"' }

func (t token) isName() bool {
	s := strings.TrimLeft(t.text, `:\`)
	return s != "" && (s[0] == '_' || 'a' <= s[0]|0x20 && s[0]|0x20 <= 'z')
}

var tokenPattern = regexp.MustCompile(`^(?:(?:::)?\\?[A-Za-z_]\w*(?:::\\?[A-Za-z_]\w*)*|\.?\d(?:[eE][-+]|[\w.])*|&&|\|\||<<|>>|[<>=!]=|.)`)

var (
	stringOrComment = regexp.MustCompile(`"(?:[^"\\\n]|\\(?s:.))*"?|/\*(?s:.*?)(?:\*/|\z)|//(?:.*\\\n)*.*`)
	continuation    = regexp.MustCompile(`\\\n([ \t]*)(?://)?`)

	// The name stays in a path, and where its replacement would define a macro as itself.
	versionOrOtherText = regexp.MustCompile(stringOrComment.String() +
		`|#\s*include\s*<.*?>|#\s*define\s+ICE_VERSION[\s(]+__ICE_VERSION__|\bICE_VERSION\b`)
)

// normalize returns the text of a file as it is scanned and stored. It spells out what Ice means, so nodes of all releases
// read it alike, and stored text keeps its meaning.
func normalize(text string) string {
	return renameVersion(continueComments(textfile.Normalize(text)))
}

// renameVersion replaces ICE_VERSION, which Ice's compilers also define, by the name that all nodes know.
func renameVersion(text string) string {
	if !strings.Contains(text, "ICE_VERSION") {
		return text
	}

	return versionOrOtherText.ReplaceAllStringFunc(text, func(found string) string {
		if found == "ICE_VERSION" {
			return "__ICE_VERSION__"
		}
		return found
	})
}

// continueComments gives its own // to the line after a // comment that ends in a backslash.
func continueComments(text string) string {
	if !strings.Contains(text, "\\\n") {
		return text
	}

	return stringOrComment.ReplaceAllStringFunc(text, func(found string) string {
		if !strings.HasPrefix(found, "//") {
			return found
		}
		return continuation.ReplaceAllString(found, "\\\n$1//")
	})
}

// scan splits a file into tokens, and drops its comments. It leaves invalid tokens to the parser, because the
// preprocessor may skip them.
func scan(file, text string) ([]token, error) { return scanAtMost(file, text, maxTokens) }

func scanAtMost(file, text string, limit int) (tokens []token, err error) {
	defer catch(&err)
	next := token{file: file, line: 1, first: true}
	for text != "" {
		n, blank := 1, true
		switch {
		case text[0] == '\n':
			next.first = true
		case strings.IndexByte(" \t\r\f\v", text[0]) >= 0:
		case strings.HasPrefix(text, "\\\n"), strings.HasPrefix(text, "\\\r\n"):
			n = strings.IndexByte(text, '\n') + 1
		case strings.HasPrefix(text, "//"):
			line, _, _ := strings.Cut(text, "\n")
			n = len(line)
		case strings.HasPrefix(text, "/*"):
			comment, _, closed := strings.Cut(text[2:], "*/")
			if !closed {
				next.fail("the comment is not closed")
			}
			n = len(comment) + 4
		case text[0] == '"':
			var closed bool
			n, closed = stringLength(text)
			if next.text, blank = `"`, false; closed {
				next.text = strings.ReplaceAll(text[:n], "\\\n", "")
			}
		default:
			next.text = tokenPattern.FindString(text[:min(len(text), maxName+1)])
			if n, blank = len(next.text), false; n > maxName {
				next.fail("a name or number is longer than %d bytes", maxName)
			}
		}
		if !blank {
			if tokens, next.first = append(tokens, next), false; len(tokens) > limit {
				next.fail("more than %d tokens", limit)
			}
		}
		next.line += strings.Count(text[:n], "\n")
		next.spaced, text = blank, text[n:]
	}
	return tokens, nil
}

// maxName limits a name with its scope, in bytes.
const maxName = 1000

// stringLength returns the length of the string literal that starts text, or that of the line if it is not closed.
func stringLength(text string) (n int, closed bool) {
	for n = 1; n < len(text) && text[n] != '\n'; n++ {
		if text[n] == '"' {
			return n + 1, true
		}
		if text[n] == '\\' {
			n++
		}
	}
	return min(n, len(text)), false
}

var escapePattern = regexp.MustCompile(`\\(?:[0-7]{1,3}|x[[:xdigit:]]{1,2}|u[[:xdigit:]]{4}|U[[:xdigit:]]{8}|[abfnrtv\\"'?])`)

// unquote returns the value of a string literal. As in Ice, an unknown escape sequence keeps its backslash.
func (t token) unquote() string {
	return escapePattern.ReplaceAllStringFunc(t.text[1:len(t.text)-1], func(escape string) string {
		switch c := escape[1]; { // rewrite it as Go spells it
		case c == '\'' || c == '?':
			return escape[1:]
		case c == 'x':
			escape = fmt.Sprintf(`\x%02s`, escape[2:])
		case '0' <= c && c <= '7':
			escape = fmt.Sprintf(`\%03s`, escape[1:])
		}
		s, err := strconv.Unquote(`"` + escape + `"`)
		if err != nil {
			t.fail("the escape sequence %s is out of range", escape)
		}
		return s
	})
}

// cursor reads a list of tokens. After the last, it returns tokens without text.
type cursor struct {
	rest []token
	last token
}

func (c *cursor) done() bool { return len(c.rest) == 0 }

func (c *cursor) peek() token {
	if c.done() {
		return token{file: c.last.file, line: c.last.line}
	}
	return c.rest[0]
}

func (c *cursor) next() token {
	c.last = c.peek()
	c.rest = c.rest[min(1, len(c.rest)):]
	return c.last
}

func (c *cursor) accept(text string) bool {
	found := c.peek().text == text
	if found {
		c.next()
	}
	return found
}

// expect reports a missing token on the line of the one that it should follow.
func (c *cursor) expect(text string) {
	if !c.accept(text) {
		token{text: c.peek().text, file: c.last.file, line: c.last.line}.unexpected(strconv.Quote(text))
	}
}

// name reads a name, and removes the backslashes that escape keywords.
func (c *cursor) name() token {
	t := c.next()
	if !t.isName() {
		t.unexpected("a name")
	}
	t.text = strings.ReplaceAll(t.text, `\`, "")
	return t
}
