package http

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"

	"floe/routing"
	"floe/transport/http/api"
	"floe/transport/internal/httpguard"
)

// jsonLimit limits a JSON body's size in bytes, and the number of items in each of its arrays and objects.
type jsonLimit struct {
	bytes int64
	items int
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
	bodyLimit   = jsonLimit{smallBytes, 10_000}
	bulkLimit   = jsonLimit{bulkBytes, 10_000}
	meidsLimit  = jsonLimit{bulkBytes, routing.MaxMEIDs}
	importLimit = jsonLimit{bulkBytes, bulkBytes / minReceiver}
)

// eventLimit returns a body limit that admits every publishable event. JSON escaping expands a byte to at most six.
// Each context entry takes at least four bytes of an event, except for up to 129 whose keys are shorter than two bytes.
func (s *Server) eventLimit() jsonLimit {
	size := bulkBytes
	if s.config.EventSizeMax > 0 {
		size = min(size, s.config.EventSizeMax)
	}
	return jsonLimit{min(bulkBytes, 6*int64(size)+smallBytes), size/4 + 129}
}

// readJSON reads a body and checks its limits without decoding it.
func readJSON(r *http.Request, limit jsonLimit) ([]byte, httpguard.Shape, error) {
	var body bytes.Buffer
	if err := httpguard.Read(&body, r, limit.bytes); err != nil {
		return nil, httpguard.Shape{}, bodyError(err)
	}
	shape := httpguard.ShapeOf(body.Bytes())
	if shape.Items > limit.items {
		return nil, shape, refuse(api.TooLarge, fmt.Sprintf("an array or object in the request body has %d items, over the limit of %d", shape.Items, limit.items))
	}
	if shape.Fields > maxFields {
		return nil, shape, fmt.Errorf("it has more than %d fields", maxFields)
	}
	return body.Bytes(), shape, nil
}

// bodyError converts an error from reading a body to an API error, if a kind fits.
func bodyError(err error) error {
	var large *http.MaxBytesError
	if errors.As(err, &large) {
		return refuse(api.TooLarge, fmt.Sprintf("the request body is over the limit of %d bytes", large.Limit))
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return refuse(api.Timeout, "timed out reading the request body")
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
		return typeError(err)
	}
	for name := range fields {
		empty, _ := json.Marshal(map[string]any{fmt.Sprintf("%.100s", name): nil}) // cannot fail
		if err := decodeOne(empty, into); err != nil {
			return err
		}
	}
	return typeError(json.Unmarshal(body, into))
}

// nonNull decodes any JSON value to true, and null to false.
type nonNull bool

// UnmarshalJSON implements json.Unmarshaler.
func (p *nonNull) UnmarshalJSON(value []byte) error {
	*p = string(value) != "null"
	return nil
}
