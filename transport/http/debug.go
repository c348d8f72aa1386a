package http

import (
	"context"
	"fmt"
	"net/http"
	"net/http/pprof"
	"strconv"

	"floe/fsm"
	"floe/transport/http/api"
)

// maxProfileSeconds limits how long a CPU profile or an execution trace may run.
const maxProfileSeconds = 300

// debugEndpoints returns the rows of the endpoint table for diagnosis. The profiles have Go's usual paths, so that
// go tool pprof can read them. Go's handler for the command line is left out, because that may hold a secret.
func debugEndpoints(flags func() []api.Setting) []endpoint {
	seconds := param{name: "seconds", schema: "integer", valid: upTo(maxProfileSeconds, strconv.Atoi),
		expected: fmt.Sprint("an integer from 1 to ", maxProfileSeconds)}
	period := seconds.named("seconds", "report only the change over this time")
	asText := param{name: "debug", about: "1 or 2 for text", schema: "integer", expected: "0, 1 or 2",
		valid: func(s string) bool { return s == "0" || s == "1" || s == "2" }}
	collect := anIndex.named("gc", "1 to collect garbage first")
	profile := func(name, summary string, h http.Handler, params ...param) endpoint {
		return endpoint{pattern: "GET /debug/pprof/" + name, id: name + "Profile", role: fsm.RoleCluster,
			grant: ungranted, local: true, handler: raw(h.ServeHTTP, bytesType), summary: summary, params: params}
	}
	listFlags := func(context.Context, *http.Request) ([]api.Setting, error) {
		return flags(), nil
	}
	return []endpoint{
		{pattern: "GET /debug/flags", id: "listFlags", role: fsm.RoleCluster, grant: ungranted, local: true,
			handler: call(listFlags),
			summary: "List the values of all flags of this node, without secrets."},
		profile("profile", "Return a CPU profile of this node.", http.HandlerFunc(pprof.Profile),
			seconds.named("seconds", "how long to profile (default 30)")),
		profile("heap", "Return a profile of the memory in use.", pprof.Handler("heap"), period, asText, collect),
		profile("allocs", "Return a profile of all allocations.", pprof.Handler("allocs"), period, asText, collect),
		profile("goroutine", "Return the stacks of all goroutines.", pprof.Handler("goroutine"), period, asText),
		profile("trace", "Return an execution trace, for `go tool trace`.", http.HandlerFunc(pprof.Trace),
			seconds.named("seconds", "how long to trace (default 1)")),
	}
}
