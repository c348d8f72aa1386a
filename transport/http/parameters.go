package http

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	"floe/transport/http/api"
)

// inReads is the query parameter that any read takes: it says how that is answered,
// and programs that send it with all reads need not know which of them look at the
// state of the cluster.
const inReads = "stale"

// reads tells whether a call changes nothing.
func reads(pattern string) bool {
	return strings.HasPrefix(pattern, "GET ") || pattern == "POST /v1/routes/check" || pattern == "POST /v1/routes/diff"
}

// parametersOf are the query parameters of each call, by its pattern, and whether
// they may be repeated. The document lists all that the code reads, as a test makes
// it of that.
var parametersOf = sync.OnceValue(func() map[string]map[string]bool {
	var document struct {
		Paths map[string]map[string]struct {
			Parameters []struct {
				In, Name string
				Schema   struct{ Type string }
			}
		}
	}
	_ = json.Unmarshal(openAPI, &document) // it is part of the program, and a test reads it
	of := map[string]map[string]bool{}
	for path, calls := range document.Paths {
		for method, call := range calls {
			pattern := strings.ToUpper(method) + " " + path
			of[pattern] = map[string]bool{}
			if reads(pattern) {
				of[pattern][inReads] = false
			}
			for _, p := range call.Parameters {
				if p.In == "query" {
					of[pattern][p.Name] = p.Schema.Type == "array"
				}
			}
		}
	}
	return of
})

// checkQuery refuses a query with a parameter that the call does not have: passed
// over, a condition on the version would be no condition. One that is there twice
// and no list is refused as well, since only the first would count.
func checkQuery(pattern, query string) error {
	q, err := url.ParseQuery(query)
	if err != nil {
		return refuse(api.BadRequest, "the query can't be read: "+err.Error())
	}
	known, listed := parametersOf()[pattern]
	if !listed {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(q)) {
		repeated, has := known[name]
		if !has {
			return noParameter(name, slices.Sorted(maps.Keys(known)))
		}
		if len(q[name]) > 1 && !repeated {
			return refuse(api.BadRequest, fmt.Sprintf("the parameter %q is given %d times, but allowed once", name, len(q[name])))
		}
	}
	_, err = flagOf(q, inReads)
	return err
}

func noParameter(name string, known []string) error {
	text := fmt.Sprintf("this call has no parameter %q", name)
	if near := nearNames(name, slices.Values(known)); near != "" {
		return refuse(api.BadRequest, text+"; did you mean "+near+"?")
	}
	if len(known) == 0 {
		return refuse(api.BadRequest, text+", and no other")
	}
	return refuse(api.BadRequest, text+"; it has "+strings.Join(known, ", "))
}

// checkHeaders refuses values of this API's own headers that mean nothing.
func checkHeaders(h http.Header) error {
	if all := h.Values(timeoutHeader); len(all) > 0 {
		ms, err := strconv.ParseInt(all[0], 10, 64)
		if most := api.LongestTimeout.Milliseconds(); err != nil || ms < 1 || ms > most {
			return refuse(api.BadRequest, fmt.Sprintf("%s is %q, not a whole number of milliseconds from 1 to %d", timeoutHeader, all[0], most))
		}
	}
	if all := h.Values(indexHeader); len(all) > 0 {
		if _, err := strconv.ParseUint(all[0], 10, 64); err != nil {
			return refuse(api.BadRequest, fmt.Sprintf("%s is %q, not an index", indexHeader, all[0]))
		}
	}
	return nil
}
