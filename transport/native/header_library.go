package native

import (
	"bytes"
	"regexp"
	"unicode/utf8"
)

// Publishers can put any bytes into a header block, and some official NATS libraries drop a message or their connection at a
// block that they cannot parse. No spelling suits all libraries, because most read exactly what another one rejects. So a
// connection's encoder rewrites a block only for a library that would fail on it.

// Library describes the header blocks that a NATS client library can parse.
type Library struct {
	// readsText reports whether the library accepts the character encoding of a block.
	readsText func(block []byte) bool
	// strict is set if the library rejects a name that is not visible ASCII, and a line break within a value.
	strict bool
}

// libraries has the libraries that fail on some blocks, by the lang of their CONNECT. All others get every block as it is.
// That includes NATS.Net, which can be set to read UTF-8.
var libraries = map[string]*Library{
	"java":      {readsText: isASCII, strict: true},
	"rust":      {readsText: utf8.Valid, strict: true},
	"python":    {readsText: utf8.Valid}, // nats-core
	"python3":   {readsText: anyText},    // nats.py
	"nats.js":   &javaScript,
	"nats.ws":   &javaScript,
	"nats.deno": &javaScript,
}

// javaScript throws when a program reads the headers. In a subscription's callback, that stops the connection's reader.
var javaScript = Library{readsText: anyText, strict: true}

func anyText([]byte) bool { return true }

// SetLibrary selects the client's library by the lang of its CONNECT.
func (c *Client) SetLibrary(lang string) { c.library.Store(libraries[lang]) }

// Library returns the client's library, or nil if the client gets every header block as it is.
func (c *Client) Library() *Library { return c.library.Load() }

// statusLine matches the first line of a block with a status. Its groups are the code and the description.
var statusLine = regexp.MustCompile(`^NATS/1\.0( [1-9]\d\d)( +[^ \r\n][^\r\n]*)?$`)

var crlf = []byte("\r\n")

// Readable returns a header block in a form that the library can parse. That is the block itself, or else a copy in
// *scratch, because other subscribers share the block.
func (l *Library) Readable(block []byte, scratch *[]byte) []byte {
	readsText := l.readsText(block)
	if readsText && l.readsLines(block) {
		return block
	}

	*scratch = appendEscapedBlock((*scratch)[:0], block, readsText)
	return *scratch
}

// readsLines reports whether the library accepts the structure of a block.
func (l *Library) readsLines(block []byte) bool {
	first, rest, _ := bytes.Cut(block, crlf)
	if !bytes.HasPrefix(block, []byte(headerVersion)) && !statusLine.Match(first) {
		return false
	}

	for string(rest) != "\r\n" {
		line, after, _ := bytes.Cut(rest, crlf)
		name, value, hasColon := bytes.Cut(line, []byte(":"))
		if !hasColon { // also if the block lacks its empty last line
			return false
		}
		if l.strict && (!isHeaderName(name) || hasLineBreak(value)) {
			return false
		}
		rest = after
	}
	return true
}

// appendEscapedBlock appends a well-formed block with the headers that [headersOf] finds in the given one: a line ends at a
// line feed, and counts only if it has a colon. Bytes above 127 are escaped in names, and without keepText also elsewhere.
func appendEscapedBlock(dst, block []byte, keepText bool) []byte {
	fitsValue := func(c byte) bool { return c != '\r' && (keepText || c < utf8.RuneSelf) }

	first, lines, _ := bytes.Cut(block, []byte("\n"))
	dst = append(dst, "NATS/1.0"...)
	if status := statusLine.FindSubmatch(bytes.TrimRight(first, " \r")); status != nil {
		dst = appendEscaped(append(dst, status[1]...), status[2], fitsValue)
	}
	dst = append(dst, crlf...)

	for line := range bytes.Lines(lines) {
		name, value, hasColon := bytes.Cut(bytes.TrimRight(line, "\r\n"), []byte(":"))
		if !hasColon {
			continue
		}
		if len(name) == 0 {
			dst = append(dst, '%') // as in appendName
		}
		dst = append(appendEscaped(dst, name, fitsName), ':')
		dst = append(appendEscaped(dst, value, fitsValue), crlf...)
	}
	return append(dst, crlf...)
}

// appendEscaped appends text, with %XX for each byte that does not fit.
func appendEscaped(dst, text []byte, fits func(byte) bool) []byte {
	const digits = "0123456789ABCDEF"
	for _, c := range text {
		if fits(c) {
			dst = append(dst, c)
		} else {
			dst = append(dst, '%', digits[c>>4], digits[c&0xf])
		}
	}
	return dst
}

func fitsName(c byte) bool { return '!' <= c && c <= '~' }

func isHeaderName(name []byte) bool {
	for _, c := range name {
		if !fitsName(c) {
			return false
		}
	}
	return len(name) > 0
}

func hasLineBreak(value []byte) bool {
	return bytes.IndexByte(value, '\r') >= 0 || bytes.IndexByte(value, '\n') >= 0
}

func isASCII(text []byte) bool {
	for _, c := range text {
		if c >= utf8.RuneSelf {
			return false
		}
	}
	return true
}
