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

// jsonLimit limits a JSON body: its bytes, and the items of each array or object.
type jsonLimit struct {
	bytes int64
	items int
}

const (
	smallBytes  = 1 << 20
	bulkBytes   = 32 << 20
	routesLimit = 128 << 20
	// maxFields is more fields than any request has.
	maxFields = 100
	// minReceiver is fewer bytes than any link or subscriber of an import has.
	minReceiver = 48
)

var (
	bodyLimit   = jsonLimit{smallBytes, 10_000}
	bulkLimit   = jsonLimit{bulkBytes, 10_000}
	meidsLimit  = jsonLimit{bulkBytes, routing.MaxMEIDs}
	importLimit = jsonLimit{bulkBytes, bulkBytes / minReceiver}
)

// eventLimit admits every event that may be published. JSON takes up to six
// bytes for one, and all but 129 context entries take four bytes of an event.
func (s *Server) eventLimit() jsonLimit {
	size := bulkBytes
	if s.config.EventSizeMax > 0 {
		size = min(size, s.config.EventSizeMax)
	}
	return jsonLimit{min(bulkBytes, 6*int64(size)+smallBytes), size/4 + 129}
}

// readJSON reads a body, and checks its limits before anything decodes it.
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

// bodyError gives an error from reading a body its kind.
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

// decodeBody decodes one value with known fields. Only a json.Decoder refuses
// unknown fields, but it copies its input several times. So of a large body
// without nested records it gets just the field names.
func decodeBody(body []byte, shape httpguard.Shape, into any) error {
	if len(body) <= smallBytes || shape.Depth > 2 {
		return decodeOne(body, into)
	}
	var fields map[string]present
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

// present decodes any JSON value as whether it is not null.
type present bool

// UnmarshalJSON implements json.Unmarshaler.
func (p *present) UnmarshalJSON(value []byte) error {
	*p = string(value) != "null"
	return nil
}
