package slice

import (
	"errors"
	"fmt"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// A byte is literal if it stands for itself within a JSON string, and safe if encoding/json also writes it so.
var literalByte, safeByte = func() (literal, safe [256]bool) {
	for b := ' '; b < utf8.RuneSelf; b++ {
		literal[b] = b != '"' && b != '\\'
		safe[b] = literal[b] && b != '<' && b != '>' && b != '&'
	}
	return literal, safe
}()

// The letters of JSON's short escapes, and the bytes for which they stand.
var (
	escapeLetter  = [256]byte{'"': '"', '\\': '\\', '\b': 'b', '\f': 'f', '\n': 'n', '\r': 'r', '\t': 't'}
	escapeMeaning = [256]byte{'"': '"', '\\': '\\', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', '/': '/'}
)

// appendJSONString quotes UTF-8 as encoding/json does, which offers no way to do so without allocating.
func appendJSONString(dst, text []byte) []byte {
	const digits = "0123456789abcdef"
	dst = append(dst, '"')
	copied := 0
	for i := 0; i < len(text); {
		if safeByte[text[i]] {
			i++
			continue
		}
		r, size := utf8.DecodeRune(text[i:])
		if r >= utf8.RuneSelf && r != '\u2028' && r != '\u2029' {
			i += size
			continue
		}

		dst = append(dst, text[copied:i]...)
		if letter := escapeLetter[text[i]]; letter != 0 {
			dst = append(dst, '\\', letter)
		} else {
			dst = append(dst, '\\', 'u', digits[r>>12], digits[r>>8&15], digits[r>>4&15], digits[r&15])
		}
		i += size
		copied = i
	}
	return append(append(dst, text[copied:]...), '"')
}

// appendUnquoted appends the value of a well-formed JSON string, which is given without its quotes. Unlike encoding/json,
// it does not replace what UTF-8 cannot express.
func appendUnquoted(dst, text []byte) ([]byte, error) {
	if !utf8.Valid(text) {
		return dst, errors.New("the text is not UTF-8")
	}

	for len(text) > 0 {
		switch {
		case text[0] != '\\':
			dst, text = append(dst, text[0]), text[1:]
		case text[1] != 'u':
			dst, text = append(dst, escapeMeaning[text[1]]), text[2:]
		default:
			r, size := unescapeRune(text)
			if size == 0 {
				return dst, fmt.Errorf("the text has the unpaired surrogate %s, which is half of a character", text[:unicodeEscape])
			}
			dst, text = utf8.AppendRune(dst, r), text[size:]
		}
	}
	return dst, nil
}

// unicodeEscape is the length of \uXXXX.
const unicodeEscape = 6

// unescapeRune reads one \u escape, or a pair of them. The size is 0 for an unpaired surrogate.
func unescapeRune(text []byte) (r rune, size int) {
	r, _ = codeUnit(text)
	if !utf16.IsSurrogate(r) {
		return r, unicodeEscape
	}

	low, _ := codeUnit(text[unicodeEscape:])
	if r = utf16.DecodeRune(r, low); r == utf8.RuneError {
		return 0, 0
	}
	return r, 2 * unicodeEscape
}

// codeUnit reads the \u escape at the start of a text, if there is one.
func codeUnit(text []byte) (unit rune, ok bool) {
	if len(text) < unicodeEscape || text[0] != '\\' || text[1] != 'u' {
		return 0, false
	}
	n, err := strconv.ParseUint(string(text[2:unicodeEscape]), 16, 16)
	return rune(n), err == nil
}
