package http

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/http/internal/nearnames"
)

// param describes a query parameter.
type param struct {
	name, about        string
	required, repeated bool
	schema             string // the type in JSON Schema
	expected           string // the valid values, for error messages
	valid              func(string) bool
}

// The types of parameter.
var (
	aString = param{schema: "string", valid: func(string) bool { return true }}
	aPair   = param{schema: "string", expected: "KEY=VALUE", valid: func(s string) bool { return strings.Index(s, "=") > 0 }}
	aBool   = param{schema: "boolean", expected: "true or false",
		valid: func(s string) bool { return parses(strconv.ParseBool(s)) }}
	anIndex = param{schema: "integer", expected: "an unsigned integer",
		valid: func(s string) bool { return parses(strconv.ParseUint(s, 10, 64)) }}
	anInt32 = param{schema: "integer", expected: "a 32-bit integer",
		valid: func(s string) bool { return parses(parseInt32(s)) }}
	aCount = param{schema: "integer", expected: "a positive integer", valid: upTo(math.MaxInt, strconv.Atoi)}

	anAction = param{schema: "string", expected: "publish, subscribe or manage",
		valid: func(s string) bool { return roleFor[access.Action(s)] != "" }}
	aValueLimit = param{schema: "integer", expected: fmt.Sprint("an integer from 1 to ", maxValueKeys),
		valid: upTo(maxValueKeys, strconv.Atoi)}
	aTraceCount = param{schema: "integer", expected: fmt.Sprint("an integer from 1 to ", maxTraceCount),
		valid: upTo(maxTraceCount, strconv.Atoi)}
	aTraceTime = param{schema: "string", expected: fmt.Sprint("a duration above zero, up to ", maxTraceWait),
		valid: upTo(maxTraceWait, time.ParseDuration)}
)

// oneOf returns the type of a parameter that takes one of two or more words.
func oneOf(words ...string) param {
	last := len(words) - 1
	return param{schema: "string", expected: strings.Join(words[:last], ", ") + " or " + words[last],
		valid: func(s string) bool { return slices.Contains(words, s) }}
}

func parses[T any](_ T, err error) bool { return err == nil }

func parseInt32(s string) (int64, error) { return strconv.ParseInt(strings.TrimSpace(s), 10, 32) }

func upTo[N int | time.Duration](most N, parse func(string) (N, error)) func(string) bool {
	return func(s string) bool {
		n, err := parse(s)
		return err == nil && n > 0 && n <= most
	}
}

func (p param) named(name, about string) param {
	p.name, p.about = name, about
	return p
}

func (p param) require() param {
	p.required = true
	return p
}

func (p param) repeat() param {
	p.repeated = true
	return p
}

// staleParam is accepted by every endpoint that changes nothing, so that a client
// need not know which of them read the replicated state.
var staleParam = aBool.named("stale",
	"read this node's local replica, with or without quorum; ignored if the response does not use the replicated state")

// allowWidening names the parameter without which a removal that widens access is refused.
const allowWidening = "allow_widening"

// scopeHeader limits a change to the scope of its plan.
const scopeHeader = "Floe-Scope"

// parameters returns all query parameters that the endpoint accepts.
func (e *endpoint) parameters() []param {
	if strings.HasPrefix(e.pattern, "GET ") || e.role == fsm.RoleRead {
		return append(slices.Clip(e.params), staleParam)
	}
	return e.params
}

// query holds parameters that passed checkQuery, so reading them cannot fail.
type query struct{ url.Values }

func queryOf(r *http.Request) query { return query{r.URL.Query()} }

func (q query) flag(name string) bool {
	yes, _ := strconv.ParseBool(q.Get(name))
	return yes
}

func (q query) count(name string, otherwise int) int {
	n, _ := strconv.Atoi(q.Get(name))
	return cmp.Or(n, otherwise)
}

// number returns nil if the parameter is absent.
func (q query) number(name string) *int32 {
	if n, err := parseInt32(q.Get(name)); err == nil {
		return new(int32(n))
	}
	return nil
}

// checkQuery validates a query against an endpoint's parameters. It rejects unknown parameters, because ignoring a
// misspelled if_version would make a conditional change unconditional. It also rejects repeats of a single-valued
// parameter, because only the first would take effect.
func (e *endpoint) checkQuery(query string) error {
	known := e.parameters()
	q, err := url.ParseQuery(query)
	if err != nil {
		return errorf(api.BadRequest, "malformed query: %v", err)
	}
	for _, name := range slices.Sorted(maps.Keys(q)) {
		if !slices.ContainsFunc(known, func(p param) bool { return p.name == name }) {
			if _, inBody := fieldTypes(e.body)[name]; inBody {
				return errorf(api.BadRequest, "%q belongs in the JSON body, not in the query", name)
			}
			return noParameter(name, slices.Sorted(names(slices.Values(known), func(p param) string { return p.name })))
		}
	}
	for _, p := range known {
		values := q[p.name]
		switch bad := slices.IndexFunc(values, func(s string) bool { return !p.valid(s) }); {
		case len(values) == 0 && p.required:
			return errorf(api.BadRequest, "the parameter %q is missing", p.name)
		case len(values) > 1 && !p.repeated:
			return errorf(api.BadRequest, "the parameter %q is given %d times, but allowed once", p.name, len(values))
		case bad >= 0:
			return errorf(api.BadRequest, "the parameter %q must be %s, not %q", p.name, p.expected, values[bad])
		}
	}
	return nil
}

func noParameter(name string, known []string) error {
	text := fmt.Sprintf("this endpoint has no parameter %q", name)
	if near := nearnames.Of(name, slices.Values(known)); near != "" {
		return errorf(api.BadRequest, "%s; did you mean %s?", text, near)
	}
	if len(known) == 0 {
		return errorf(api.BadRequest, "%s; it takes no parameters", text)
	}
	return errorf(api.BadRequest, "%s; it has %s", text, strings.Join(known, ", "))
}

// checkHeaders rejects invalid values of Floe-Timeout and Floe-Index.
func checkHeaders(h http.Header) error {
	if all := h.Values(timeoutHeader); len(all) > 0 {
		ms, err := strconv.ParseInt(all[0], 10, 64)
		if most := api.LongestTimeout.Milliseconds(); err != nil || ms < 1 || ms > most {
			return errorf(api.BadRequest, "%s is %q, not a whole number of milliseconds from 1 to %d",
				timeoutHeader, all[0], most)
		}
	}
	if all := h.Values(indexHeader); len(all) > 0 {
		if _, err := strconv.ParseUint(all[0], 10, 64); err != nil {
			return errorf(api.BadRequest, "%s is %q, not an index", indexHeader, all[0])
		}
	}
	if all := h.Values(scopeHeader); len(all) > 0 && !fsm.Scope(all[0]).Valid() {
		return errorf(api.BadRequest, "%s is %.40q, not the scope of a plan", scopeHeader, all[0])
	}
	return nil
}
