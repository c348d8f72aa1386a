// Package script parses the command language of icestormadmin 3.7, which graph scripts and the floe admin shell use.
// Start with [Reader].
//
// A command is a list of words that ends at a newline or a semicolon. A word is bare, and ends at white space or a
// semicolon; or double-quoted, with the escapes \" and \\; or single-quoted, without escapes. Quoted words may contain
// newlines and semicolons. A backslash at the end of a line continues the command. /* */ and // start comments, but #
// does not. A // comment consumes its newline, so the next line belongs to the same command.
package script

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// The limits of one command.
const (
	// MaxWord is the maximum length of a word, in bytes.
	MaxWord = 1 << 20
	// MaxWords is the maximum number of words in a command.
	MaxWords = 100_000
	// maxCommand is the maximum length of a command with its comments, in bytes. It is more than a node accepts as a whole
	// script, and ends the read of a device such as /dev/zero.
	maxCommand = 64 << 20
)

var errEndless = fmt.Errorf("a command has no end after %d bytes", maxCommand)

// Word is one word of a command.
type Word struct {
	// Text is the word without its quotes.
	Text string
	// Quoted is true if the word was in quotes.
	Quoted bool
}

func (w Word) beginsCommand() bool {
	return !w.Quoted && slices.Contains([]string{"create", "link", "clusters", "policy", "group", "access", "routes", "keep"}, w.Text)
}

// Command is one command of a script.
type Command struct {
	// Line is the line of the first word, counted from 1.
	Line int
	// Words holds at least one word.
	Words []Word
}

// Texts returns the texts of the words.
func (c Command) Texts() []string {
	out := make([]string, len(c.Words))
	for i, w := range c.Words {
		out[i] = w.Text
	}
	return out
}

// Error is a syntax error.
type Error struct {
	// Line is the line on which the error begins, counted from 1.
	Line int
	// Text describes the error.
	Text string
}

// Error returns the line number and the description.
func (e *Error) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Text) }

// Reader reads commands one by one. It is not safe for concurrent use.
type Reader struct {
	src   io.ByteReader
	back  []byte // stack of unread bytes
	line  int
	words int // number of words in the current command so far
	bytes int // number of bytes read for the current command so far
	// afterLineComment and afterBlockComment are set if such a comment has consumed a newline since the last word.
	afterLineComment, afterBlockComment bool
	joined                              bool // see Joined
}

// NewReader returns a Reader for r. If r is an io.ByteReader, it reads only as far as needed to end each command.
func NewReader(r io.Reader) *Reader {
	src, ok := r.(io.ByteReader)
	if !ok {
		src = bufio.NewReader(r)
	}
	return &Reader{src: src, line: 1}
}

// Line returns the current line, counted from 1.
func (r *Reader) Line() int { return r.line }

// Pending reports whether a command is partly read, so that a terminal can show a continuation prompt.
func (r *Reader) Pending() bool { return r.words > 0 }

// Joined reports whether a comment hid the end of a line in the last command: a // comment before any further word, or
// a /* */ comment before a word that begins the commands of graph scripts.
func (r *Reader) Joined() bool { return r.joined }

// Next returns the next command. It returns io.EOF at the end of the input, an *[Error] for a syntax error, or the
// source's error. After a syntax error, the next call resumes past it. A command without an end is no syntax error.
func (r *Reader) Next() (Command, error) {
	defer func() { r.words = 0 }()
	var c Command
	r.joined = false
	r.bytes = 0
	for {
		r.afterLineComment = false
		r.afterBlockComment = false
		end, err := r.skip()
		if errors.Is(err, io.EOF) && len(c.Words) > 0 {
			return c, nil
		}
		if err != nil {
			return Command{}, err
		}
		if end && len(c.Words) > 0 {
			return c, nil
		}
		if end {
			r.bytes = 0
			continue
		}
		if len(c.Words) == 0 {
			c.Line = r.line
		}
		w, err := r.word()
		if err != nil {
			return Command{}, err
		}
		if len(c.Words) == MaxWords {
			return Command{}, r.recover(&Error{Line: c.Line, Text: fmt.Sprintf("more than %d words in one command",
				MaxWords)})
		}
		hidesEnd := r.afterLineComment || r.afterBlockComment && w.beginsCommand()
		if hidesEnd && len(c.Words) > 0 {
			r.joined = true
		}
		c.Words = append(c.Words, w)
		r.words++
	}
}

// All parses all commands of a script. It stops at the first error.
func All(text string) ([]Command, error) {
	r := NewReader(strings.NewReader(text))
	var out []Command
	for {
		c, err := r.Next()
		if errors.Is(err, io.EOF) {
			return out, nil
		}
		if err != nil {
			return nil, err
		}
		out = append(out, c)
	}
}

// Begun parses incomplete input, for tab completion. It returns the offset of the word at the end of text, and the
// preceding words of the same command.
func Begun(text string) (before []string, start int) {
	src := strings.NewReader(text)
	r := &Reader{src: src, line: 1}
	at := func() int { return len(text) - src.Len() - len(r.back) }
	for {
		end, err := r.skip()
		if err != nil {
			return before, len(text)
		}
		if end {
			before = nil
			continue
		}
		start = at()
		w, err := r.word()
		if err != nil || at() == len(text) {
			return before, start
		}
		before = append(before, w.Text)
	}
}

func (r *Reader) read() (byte, error) {
	c, err := r.take()
	if c == '\n' && err == nil {
		r.line++
	}
	return c, err
}

func (r *Reader) take() (byte, error) {
	if n := len(r.back); n > 0 {
		c := r.back[n-1]
		r.back = r.back[:n-1]
		return c, nil
	}
	if r.bytes == maxCommand {
		return 0, errEndless
	}
	r.bytes++
	return r.src.ReadByte()
}

func (r *Reader) unread(c byte) {
	if c == '\n' {
		r.line--
	}
	r.back = append(r.back, c)
}

// skip skips blanks and comments. It stops before a word, or after a command terminator, in which case end is true.
func (r *Reader) skip() (end bool, err error) {
	for {
		c, err := r.read()
		if err != nil {
			return false, err
		}
		skipped := blank(c)
		switch c {
		case '\n', ';':
			return true, nil
		case '/':
			skipped, err = r.comment()
		case '\\':
			skipped, err = r.continued()
		}
		if err != nil {
			return false, err
		}
		if !skipped {
			r.unread(c)
			return false, nil
		}
	}
}
