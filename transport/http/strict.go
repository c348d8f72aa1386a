package http

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
)

// hasLoneSurrogate reports whether JSON text contains a \u escape of an unpaired UTF-16 surrogate, which the decoder
// would silently replace with U+FFFD. It need not track string boundaries: in JSON, backslashes occur only in strings.
func hasLoneSurrogate(b []byte) bool {
	for {
		i := bytes.IndexByte(b, '\\')
		if i < 0 {
			return false
		}
		b = b[i:]
		r, ok := parseEscape(b)
		switch {
		case !ok:
			b = b[min(2, len(b)):]
		case !utf16.IsSurrogate(r):
			b = b[6:]
		default:
			next, _ := parseEscape(b[6:])
			if utf16.DecodeRune(r, next) == '\uFFFD' {
				return true
			}
			b = b[12:]
		}
	}
}

// parseEscape parses the \u escape at the start of b.
func parseEscape(b []byte) (rune, bool) {
	if len(b) < 6 || b[0] != '\\' || b[1] != 'u' {
		return 0, false
	}
	n, err := strconv.ParseUint(string(b[2:6]), 16, 16)
	return rune(n), err == nil
}

// requireFields returns an error if one of the needed fields is missing or null.
func requireFields(body []byte, needed []string) error {
	if len(needed) == 0 {
		return nil
	}
	var fields map[string]nonNull
	if err := json.Unmarshal(body, &fields); err != nil {
		return err
	}
	for _, name := range needed {
		if !hasField(fields, name) {
			return fmt.Errorf("the field %q is missing", name)
		}
	}
	return nil
}

// hasField reports whether a field is present and not null. Like the JSON decoder, it ignores case.
func hasField(fields map[string]nonNull, name string) bool {
	for key, value := range fields {
		if strings.EqualFold(key, name) && bool(value) {
			return true
		}
	}
	return false
}
