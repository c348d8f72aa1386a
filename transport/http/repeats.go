package http

import (
	"net/http"
	"path"
	"strings"

	"floe/transport/http/api"
)

var errRepeated error = errorf(api.UnknownOutcome, "this request has arrived before, but its response was lost")

// serveOnce calls an endpoint's handler, unless the request's id is that of a change that may have been made.
func (rt *router) serveOnce(e *endpoint, w http.ResponseWriter, r *http.Request) (err error) {
	if onlyReads(r) {
		return e.serve(rt.replica, w, r)
	}

	isRepeat := rt.repeats.Once(r, func() bool {
		err = e.serve(rt.replica, w, r)
		return err == nil || mayHaveActed(r, wireError(err))
	})
	if isRepeat {
		return errRepeated
	}
	return err
}

// onlyReads reports whether a request's method or path shows that it changes nothing.
func onlyReads(r *http.Request) bool {
	switch path.Base(r.URL.Path) {
	case "plan", "check", "diff":
		return true
	}
	return r.Method == http.MethodGet || r.Method == http.MethodHead
}

// mayHaveActed reports whether a request may have had an effect, although it has failed.
func mayHaveActed(r *http.Request, failure *api.Error) bool {
	switch failure.Kind {
	case api.UnknownOutcome, api.Cancelled, api.Internal:
		return true
	}
	return failure.Line > 1 && strings.HasPrefix(r.URL.Path, "/v1/events/") // the earlier events are published
}
