package http

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"floe/routing"
	"floe/transport/http/api"
	"floe/transport/http/eventjson"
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
	case len(bytes.TrimSpace(text)) == 0:
		return errors.New("it is empty, but must be a JSON object")
	}
	err := json.Unmarshal(text, into, bodyOptions)
	if wrong, ok := errors.AsType[*json.SemanticError](err); ok && wrong.GoType == reflect.TypeFor[time.Time]() {
		err = json.Unmarshal(text, into, bodyOptions, recordedTimes)
	}
	return explainBodyError(err, text, into)
}

// recordedTimes reads a time as in a recording. It would slow down the decoding of every value, so it is for a second attempt.
var recordedTimes = json.WithUnmarshalers(json.UnmarshalFromFunc(func(d *jsontext.Decoder, t *time.Time) error {
	if d.PeekKind() != '"' {
		return errors.ErrUnsupported
	}
	return json.UnmarshalDecode(d, (*eventjson.Time)(t))
}))

// bodyOptions read a body as encoding/json does, in one pass. They refuse an unknown field, and text for which that package
// would silently substitute U+FFFD.
var bodyOptions = json.JoinOptions(eventjson.OnePass, json.RejectUnknownMembers(true), jsontext.AllowInvalidUTF8(false))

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
	return invalidBody(requireFields(text, into, needed))
}

// invalidBody converts an error that has no kind to a bad request.
func invalidBody(err error) error {
	if err == nil || errors.As(err, new(*api.Error)) {
		return err
	}
	return errorf(api.BadRequest, "invalid request body: %v", err)
}

// requireFields returns an error if one of the needed fields is missing or null. body has been decoded into decoded, and
// is read again only for a field that is zero there.
func requireFields(body []byte, decoded any, needed []string) error {
	for _, name := range needed {
		either := strings.Split(name, "|")
		if slices.ContainsFunc(either, func(name string) bool { return isSet(decoded, name) }) {
			continue
		}

		var fields map[string]nonNull
		if err := json.Unmarshal(body, &fields, bodyOptions); err != nil {
			return err
		}
		if !slices.ContainsFunc(either, func(name string) bool { return hasField(fields, name) }) {
			return fmt.Errorf("the field %q is missing", either[0])
		}
	}
	return nil
}

// isSet reports whether the struct that decoded points to has a field of that JSON name, and its value is not zero.
func isSet(decoded any, name string) bool {
	for field, value := range reflect.ValueOf(decoded).Elem().Fields() {
		if tag, _, _ := strings.Cut(field.Tag.Get("json"), ","); tag == name {
			return !value.IsZero()
		}
	}
	return false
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
