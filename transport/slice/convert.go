package slice

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
)

// ErrTooLarge is wrapped by the error for a result over its limit.
var ErrTooLarge = errors.New("the result is too large")

// AppendJSON appends the parameters as a JSON object on one line. Every long is a string. limit bounds the bytes appended.
func (s *Definitions) AppendJSON(dst []byte, operation string, encaps []byte, limit int) ([]byte, error) {
	out, err := s.format(strings.Clone(operation), encaps, &printer{json: true, quoteLongs: true}, "{}")
	return appendWithin(dst, out, limit, err)
}

// AppendEncapsulation appends the encapsulation for a JSON object, and returns the operation's mode.
func (s *Definitions) AppendEncapsulation(dst []byte, operation string, args []byte, limit int) (_ []byte, mode byte, err error) {
	name := strings.Clone(operation)
	if mode, err = s.Mode(name); err != nil {
		return dst, 0, err
	}
	if len(bytes.TrimSpace(args)) == 0 {
		args = []byte("{}")
	}

	out, err := s.Encode(name, args)
	dst, err = appendWithin(dst, out, limit, err)
	return dst, mode, err
}

func appendWithin(dst, result []byte, limit int, err error) ([]byte, error) {
	if err != nil {
		return dst, err
	}
	if len(result) > limit {
		return dst, fmt.Errorf("%w: the values take more than %d bytes", ErrTooLarge, limit)
	}
	return append(dst, result...), nil
}

// ShortText is like [Definitions.Text], but ends the text with "…" after about limit bytes.
func (s *Definitions) ShortText(operation string, encaps []byte, limit int) (string, error) {
	text, err := s.Text(strings.Clone(operation), encaps)
	if len(text) > limit {
		text = strings.ToValidUTF8(text[:limit], "") + "…"
	}
	return text, err
}
