package nbi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"floe/fsm"
	"floe/topics"
)

// statusError is an error with an HTTP status. Its text is for humans; no RIC component reads it.
type statusError struct {
	status int
	text   string
}

func (r *statusError) Error() string { return r.text }

func statusErrorf(status int, format string, args ...any) error {
	return &statusError{status, fmt.Sprintf(format, args...)}
}

// retryable lists the state machine's refusals that are not caused by the request's content.
var retryable = map[topics.Kind]bool{
	fsm.ErrVersion: true, fsm.ErrUnnamed: true, fsm.ErrForgotten: true, fsm.ErrRoutesChanged: true,
}

// wireError maps an error to an HTTP status. It uses 503 if a retry may succeed.
func wireError(err error) *statusError {
	var known *statusError
	var large *http.MaxBytesError
	var refusal *fsm.Refusal
	switch {
	case errors.As(err, &known):
		return known
	case errors.As(err, &large):
		return &statusError{http.StatusRequestEntityTooLarge, fmt.Sprintf("the body is larger than %d bytes", maxBody)}
	case errors.As(err, &refusal) && !retryable[refusal.Kind]:
		return &statusError{http.StatusBadRequest, err.Error()}
	case errors.Is(err, context.DeadlineExceeded):
		return &statusError{http.StatusServiceUnavailable, "not committed in time, the outcome is unknown: " + err.Error()}
	}
	return &statusError{http.StatusServiceUnavailable, err.Error()}
}

func writeError(w http.ResponseWriter, err error) {
	e := wireError(err)
	if e.status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
	writeJSON(w, e.status, map[string]string{"error": e.text})
}

func writeJSON(w http.ResponseWriter, status int, body any) {
	b, err := json.Marshal(body)
	if err != nil {
		status, b = http.StatusInternalServerError, []byte(`{"error":"cannot encode the response as JSON"}`)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(append(b, '\n')) // the client is gone if this fails
}
