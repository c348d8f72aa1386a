package http

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"floe/routing"
	"floe/transport/http/api"
	"floe/transport/internal/httpguard"
)

// jsonLimit limits a JSON body's size in bytes, and the number of items in each of its arrays and objects.
type jsonLimit struct {
	bytes int64
	items int
	// flat is set if no array or object is decoded below the body's fields. Deeper ones, as in args, then have no limit.
	flat bool
}

const (
	smallBytes  = 1 << 20
	bulkBytes   = 32 << 20
	routesLimit = 128 << 20
	// maxFields limits a body's top-level fields. No valid request comes close to it.
	maxFields = 100
	// minReceiver is a lower bound on the JSON size of one link or subscriber in an import.
	minReceiver = 48
)

var (
	bodyLimit   = jsonLimit{bytes: smallBytes, items: 10_000}
	bulkLimit   = jsonLimit{bytes: bulkBytes, items: 10_000}
	meidsLimit  = jsonLimit{bytes: bulkBytes, items: routing.MaxMEIDs}
	importLimit = jsonLimit{bytes: bulkBytes, items: bulkBytes / minReceiver}
)

// decodeJSON checks the limits and the text of a single JSON value, and then decodes it.
func decodeJSON(text []byte, limit jsonLimit, into any) error {
	shape := httpguard.ShapeOf(text)
	if limit.flat {
		shape.Items = shape.OuterItems
	}
	switch {
	case shape.Items > limit.items:
		return errorf(api.TooLarge,
			"an array or object in the request body has %d items, over the limit of %d", shape.Items, limit.items)
	case shape.Fields > maxFields:
		return fmt.Errorf("it has more than %d fields", maxFields)
	case !utf8.Valid(text): // the decoder would silently substitute U+FFFD
		return errors.New("it is not UTF-8")
	case hasLoneSurrogate(text):
		return errors.New(`a \u escape is an unpaired surrogate`)
	}
	return decodeBody(text, shape, into)
}

// bodyError converts an error from reading a body to an API error, if a kind fits.
func bodyError(err error) error {
	var large *http.MaxBytesError
	if errors.As(err, &large) {
		return errorf(api.TooLarge, "the request body is over the limit of %d bytes", large.Limit)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return errorf(api.Timeout, "timed out reading the request body")
	}
	return err
}

// decodeBody decodes a single JSON value and rejects unknown fields. Only json.Decoder can reject unknown fields, but
// it copies its input several times. For a large body without nested records, the Decoder therefore checks just the
// field names, and json.Unmarshal decodes the values.
func decodeBody(body []byte, shape httpguard.Shape, into any) error {
	if len(body) <= smallBytes || shape.Depth > 2 {
		return decodeOne(body, into)
	}
	var fields map[string]nonNull
	if err := json.Unmarshal(body, &fields); err != nil {
		return explainBodyError(err, into)
	}
	for name := range fields {
		empty, _ := json.Marshal(map[string]any{fmt.Sprintf("%.100s", name): nil}) // cannot fail
		if err := decodeOne(empty, into); err != nil {
			return err
		}
	}
	return explainBodyError(json.Unmarshal(body, into), into)
}

// nonNull decodes any JSON value to true, and null to false.
type nonNull bool

// UnmarshalJSON implements json.Unmarshaler.
func (p *nonNull) UnmarshalJSON(value []byte) error {
	*p = string(value) != "null"
	return nil
}

// decode reads a request body that must be a single JSON value without unknown fields. The needed fields are checked
// for presence, because a zero value such as an empty topic name can be valid.
func decode(r *http.Request, limit jsonLimit, into any, needed ...string) error {
	var body bytes.Buffer
	if err := httpguard.Read(&body, r, limit.bytes); err != nil {
		return invalidBody(bodyError(err))
	}
	defer httpguard.Reclaim(body.Len())
	text := bytes.TrimPrefix(body.Bytes(), []byte("\ufeff")) // as in files saved on Windows; RFC 8259 allows ignoring it
	if err := decodeJSON(text, limit, into); err != nil {
		return invalidBody(err)
	}
	return invalidBody(requireFields(text, needed))
}

// invalidBody converts an error that has no kind to a bad request.
func invalidBody(err error) error {
	if err == nil || errors.As(err, new(*api.Error)) {
		return err
	}
	return errorf(api.BadRequest, "invalid request body: %v", err)
}

func decodeOne(body []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return explainBodyError(err, into)
	}
	if len(bytes.TrimLeft(body[d.InputOffset():], " \t\r\n")) > 0 {
		return errors.New("more than one value")
	}
	return nil
}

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
	if len(needed) == 0 || len(needed) == 1 && hasOnlyText(body, needed[0]) {
		return nil
	}
	var fields map[string]nonNull
	if err := json.Unmarshal(body, &fields); err != nil {
		return err
	}
	for _, name := range needed {
		either := strings.Split(name, "|")
		if !slices.ContainsFunc(either, func(name string) bool { return hasField(fields, name) }) {
			return fmt.Errorf("the field %q is missing", either[0])
		}
	}
	return nil
}

// hasOnlyText reports whether valid JSON is compact and has one field, a string with that name. Most changes have such a
// body, and need no second pass of the decoder.
func hasOnlyText(body []byte, name string) bool {
	return bytes.HasPrefix(body, []byte(`{"`+name+`":"`)) && !bytes.Contains(body, []byte(","))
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
