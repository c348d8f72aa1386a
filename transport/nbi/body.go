package nbi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"net/http"

	"floe/routing/derive"
	"floe/transport/internal/httpguard"
)

// readBody decodes a request's JSON body, and enforces the size limits.
func (s *Server) readBody(w http.ResponseWriter, r *http.Request, into any) error {
	kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if err != nil || kind != "application/json" {
		return statusErrorf(http.StatusUnsupportedMediaType, "Content-Type must be application/json")
	}
	if r.ContentLength > maxBody {
		return &http.MaxBytesError{Limit: maxBody}
	}
	from := http.MaxBytesReader(w, r.Body, maxBody)
	var text bytes.Buffer
	collector := &httpguard.Collector{Into: &text, Length: r.ContentLength}
	n, err := io.Copy(collector, io.LimitReader(from, smallBody))
	if err == nil && n == smallBody {
		var free func()
		if free, err = s.acquireLargeSlot(r.Context()); err != nil {
			return err
		}
		defer free()
		_, err = io.Copy(collector, from)
	}
	if err != nil {
		var large *http.MaxBytesError
		if errors.As(err, &large) {
			return err
		}
		return statusErrorf(http.StatusBadRequest, "read the body: %v", err)
	}
	collector.Flush()
	if err := checkItems(text.Bytes()); err != nil {
		return err
	}
	if err := parse(text.Bytes(), into); err != nil {
		return statusErrorf(http.StatusBadRequest, "invalid JSON body: %v", err)
	}
	return nil
}

// checkItems rejects JSON with so many items that decoding it would take many times its size in memory.
func checkItems[T string | []byte](text T) error {
	if n := httpguard.ShapeOf([]byte(text)).Items; n > maxItems {
		return statusErrorf(http.StatusRequestEntityTooLarge,
			"an array or object has %d items, over the limit of %d", n, maxItems)
	}
	return nil
}

// acquireLargeSlot waits until a large body may be read.
func (s *Server) acquireLargeSlot(ctx context.Context) (free func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, s.config.CommitWithin)
	defer cancel()
	select {
	case s.large <- struct{}{}:
		return func() { <-s.large }, nil
	case <-ctx.Done():
		return nil, statusErrorf(http.StatusServiceUnavailable, "too many large bodies at a time")
	}
}

// parse decodes exactly one JSON value, which must not be null.
func parse(text []byte, into any) error {
	if string(bytes.TrimSpace(text)) == "null" {
		return errors.New("it is null")
	}
	return json.Unmarshal(text, into)
}

// Request bodies. Pointer fields distinguish a missing value from an empty one.
type (
	callback struct {
		Event     string          `json:"event"`
		EventType string          `json:"eventType"` // the key that appmgr actually sends
		XApps     json.RawMessage `json:"xApps"`
	}
	xappEndpoint struct {
		Address *string `json:"address"`
		Port    *uint16 `json:"port"`
	}
	subscription struct {
		xappEndpoint
		ID *int32 `json:"subscription_id"`
	}
	e2t struct {
		Address *string  `json:"E2TAddress"`
		RANs    []string `json:"ranNamelist"`
	}
	deadE2T struct {
		Address *string `json:"E2TAddress"`
		Others  []e2t   `json:"ranAssocList"`
	}
	route struct {
		Target *string `json:"TargetEndPoint"`
		MType  *int32  `json:"MessageType"`
		Sender string  `json:"SenderEndPoint"`
		SubID  int32   `json:"SubscriptionID"`
	}
)

func missing(field string) error {
	return statusErrorf(http.StatusUnprocessableEntity, "%s is missing", field)
}

func (x xappEndpoint) endpoint() (string, error) {
	if x.Address == nil {
		return "", missing("address")
	}
	if x.Port == nil {
		return "", missing("port")
	}
	return derive.Endpoint(*x.Address, *x.Port), nil
}

func (s subscription) change(kind derive.Kind) (derive.Change, error) {
	endpoint, err := s.endpoint()
	if err == nil && s.ID == nil {
		err = missing("subscription_id")
	}
	if err != nil {
		return derive.Change{}, err
	}
	return derive.Change{Kind: kind, SubID: *s.ID, Endpoint: endpoint}, nil
}

func (e e2t) change(kind derive.Kind) (derive.Change, error) {
	if e.Address == nil {
		return derive.Change{}, missing("E2TAddress")
	}
	return derive.Change{Kind: kind, E2T: *e.Address, RANs: e.RANs}, nil
}

func e2tChanges(kind derive.Kind, list []e2t) ([]derive.Change, error) {
	changes := make([]derive.Change, len(list))
	for i, e := range list {
		var err error
		if changes[i], err = e.change(kind); err != nil {
			return nil, err
		}
	}
	return changes, nil
}
