// Package textfile reads text as editors save it: with or without a byte order mark, in UTF-8 or UTF-16, with LF, CRLF
// or CR line endings. Start reading at [NewReader].
package textfile

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"

	utf "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// streamLimit is far more than any configuration or route table needs. It ends the read of a device such as /dev/zero.
const streamLimit = 256 << 20

// Read returns the normalized content of a file.
func Read(path string) ([]byte, error) {
	b, err := ReadRaw(path)
	return []byte(Normalize(string(b))), err
}

// ReadRaw is like [Read] for a file that may be binary. It changes no byte.
func ReadRaw(path string) ([]byte, error) { return read(path, streamLimit) }

// read fails if the file yields over limit bytes more than its size, which is 0 for a pipe or a device.
func read(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil {
		limit += info.Size()
	}
	b, err := io.ReadAll(io.LimitReader(f, limit+1))
	if int64(len(b)) > limit {
		return nil, fmt.Errorf("read %s: no end after %d bytes", path, limit)
	}
	return b, err
}

// Normalize returns text as [NewReader] reads it.
func Normalize(text string) string {
	if text == "" || !startsMark(text[0]) && !strings.Contains(text, "\r") {
		return text
	}
	var b strings.Builder
	b.Grow(len(text))
	_, _ = io.Copy(&b, NewReader(strings.NewReader(text))) // neither side can fail
	return b.String()
}

// Printable replaces invalid UTF-8 and control characters with U+FFFD, for parsers that reject them even in comments.
func Printable(text []byte) []byte {
	return []byte(strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && !strings.ContainsRune("\t\r\n", r) {
			return unicode.ReplacementChar
		}
		return r
	}, string(text)))
}

// NewReader drops a byte order mark, converts UTF-16 that has one to UTF-8, and replaces CRLF and CR with LF. It blocks
// on the first byte of r.
func NewReader(r io.Reader) io.Reader { return &lineFeeds{in: decode(r)} }

func startsMark(b byte) bool { return b == 0xef || b >= 0xfe }

func decode(r io.Reader) io.Reader {
	in := bufio.NewReader(r)
	// BOMOverride waits for three bytes, and so would hold back a shorter first line.
	if first, err := in.Peek(1); err != nil || !startsMark(first[0]) {
		return in
	}
	return transform.NewReader(in, utf.BOMOverride(transform.Nop))
}

// lineFeeds replaces CRLF and CR with LF. It yields the LF at the CR, so that a line never waits for the next byte.
type lineFeeds struct {
	in      io.Reader
	afterCR bool
}

// Read implements [io.Reader].
func (l *lineFeeds) Read(p []byte) (int, error) {
	n, err := l.in.Read(p)
	out := p[:0]
	for _, c := range p[:n] {
		switch {
		case c == '\r':
			out = append(out, '\n')
		case c != '\n' || !l.afterCR:
			out = append(out, c)
		}
		l.afterCR = c == '\r'
	}
	return len(out), err
}
