package doctest_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

// apiChecker sends HTTP requests, and validates them and their responses against the node's OpenAPI document.
type apiChecker struct {
	t    *testing.T
	dir  string // holds the files that the curl commands refer to
	doc  map[string]any
	done map[string]bool // the operations that have returned 200
}

// apiRequest is one HTTP request.
type apiRequest struct {
	token       string
	method, url string
	body        []byte
	headers     bool // include the response headers in the output
	lines       int  // how many lines to read from a streaming response
}

// gossipKeyEnv sets the gossip encryption key of the nodes that join one cluster.
const gossipKeyEnv = "FLOE_GOSSIP_KEY=MDEyMzQ1Njc4OWFiY2RlZg=="

// TestHTTPPageAndDocument sends every request of http.md and compares the responses with those on the page. It also
// validates all request and response bodies against the OpenAPI document that the node serves at /openapi.json.
func TestHTTPPageAndDocument(t *testing.T) {
	needs.Time(t)
	n, west := startReady(t, "n1", gossipKeyEnv), startReady(t, "west")
	a := newAPIChecker(t, n)
	places := strings.NewReplacer("127.0.0.9:7400", west.Peer(), "127.0.0.1:7480", n.HTTP(), "127.0.0.1:7400", n.Peer(), "127.0.0.1", n.IP)
	page := examples(places.Replace(readPage(t, "http.md") + read(t, "testdata/http-requests.txt")))
	for i, b := range page {
		if i == 0 {
			continue // runs last, because the page shows its response after all other requests
		}
		a.run(b)
	}
	a.run(page[0])
	a.callRemaining(n, west)
	a.callFailed()
	for path, methods := range a.doc["paths"].(map[string]any) {
		for method := range methods.(map[string]any) {
			if op := strings.ToUpper(method) + " " + path; !a.done[op] {
				t.Errorf("%s never returned 200", op)
			}
		}
	}
}

func newAPIChecker(t *testing.T, n *floetest.Node) *apiChecker {
	t.Helper()
	a := &apiChecker{t: t, dir: t.TempDir(), done: map[string]bool{}}
	code, text := floetest.Get(n.HTTP(), "/openapi.json")
	if err := json.Unmarshal([]byte(text), &a.doc); err != nil || code != 200 {
		t.Fatalf("/openapi.json: %d %v", code, err)
	}
	for _, schema := range dig(a.doc, "components", "schemas").(map[string]any) {
		schema.(map[string]any)["additionalProperties"] = false // an undocumented field fails the test
	}
	for name, text := range map[string]string{
		"routes.txt": "newrt|start\nmse|1000|-1|10.0.1.1:4560,10.0.1.2:4560\nmse|1001|-1|%meid\nnewrt|end|2\nmeid_map|start\nmme_ar|10.0.2.1:38000|g2\nmeid_map|end|1\n",
		"other.txt":  "newrt|start\nmse|7|-1|10.0.1.1:4560\nnewrt|end|1\n",
		"bad.txt":    "newrt|start\nmse|1000|-1|10.0.1.1:4560\nnewrt|end|2\n",
	} {
		if err := os.WriteFile(filepath.Join(a.dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return a
}

// example holds the curl commands of one code block, and the response lines that the page shows below them.
type example struct{ commands, responses []string }

// examples returns a page's examples in order.
func examples(page string) (all []example) {
	for _, m := range regexp.MustCompile("(?ms)^```sh\n([^`]*)^```\n\n```text\n(.*?)^```$").FindAllStringSubmatch(page, -1) {
		all = append(all, example{strings.Split(strings.TrimSpace(m[1]), "\n"), strings.Split(strings.TrimSpace(m[2]), "\n")})
	}
	return all
}

// run sends the requests of an example and compares the responses with those on the page.
func (a *apiChecker) run(b example) {
	a.t.Helper()
	var got strings.Builder
	for _, command := range b.commands {
		r := a.parse(command)
		r.lines = len(b.responses)
		got.WriteString(a.call(r))
	}
	lines := strings.Split(strings.TrimSpace(got.String()), "\n")
	for i, want := range b.responses {
		pattern := linePattern(want)
		for len(lines) > len(b.responses)-i && !pattern.MatchString(lines[0]) {
			lines = lines[1:] // skip a header that the page omits
		}
		if len(lines) == 0 || !pattern.MatchString(lines[0]) {
			a.t.Errorf("%s:\npage: %s\nnode: %s", strings.Join(b.commands, "\n"), want, strings.Join(lines, "\n"))
			return
		}
		lines = lines[1:]
	}
}

// linePattern turns a response line of the page into a regular expression. Ids, indexes, times and versions match any value,
// because they differ between runs, and "..." matches any text.
func linePattern(line string) *regexp.Regexp {
	p := regexp.QuoteMeta(line)
	p = strings.ReplaceAll(p, `\.\.\.`, `.*`)
	p = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`).ReplaceAllString(p, `[0-9a-f-]{36}`)
	p = regexp.MustCompile(`"digest":"[0-9a-f]+"`).ReplaceAllString(p, `"digest":"[0-9a-f]+"`)
	p = regexp.MustCompile(`"(id|index|applied_index|version|serial|term)":\d+`).ReplaceAllString(p, `"$1":\d+`)
	p = regexp.MustCompile(`"version":"[^"]*"`).ReplaceAllString(p, `"version":"[^"]*"`)
	p = regexp.MustCompile(`"time":"\d[^"]*Z"`).ReplaceAllString(p, `"time":"\d{4}-\d\d-\d\dT[\d:.]+Z"`)
	p = regexp.MustCompile(`(Floe-\w+: )[\d\\.]+`).ReplaceAllString(p, `$1[\d.]+`)
	p = regexp.MustCompile(`at version \d+, not`).ReplaceAllString(p, `at version \d+, not`)
	return regexp.MustCompile(`^` + p + `$`)
}

// parse parses a curl command line. It supports only the options that the page uses.
func (a *apiChecker) parse(command string) apiRequest {
	a.t.Helper()
	words, r := shellWords(command), apiRequest{}
	for i := 1; i < len(words); i++ {
		switch words[i] {
		case "-i":
			r.headers = true
		case "-N":
		case "-X":
			i++
			r.method = words[i]
		case "-d", "--data-binary":
			i++
			r.body = []byte(words[i])
			if name, file := strings.CutPrefix(words[i], "@"); file {
				r.body = []byte(read(a.t, filepath.Join(a.dir, name)))
			}
			if r.method == "" {
				r.method = "POST"
			}
		default:
			r.url = words[i]
		}
	}
	if r.method == "" {
		r.method = "GET"
	}
	if words[0] != "curl" || r.url == "" {
		a.t.Fatalf("%s is not a curl command with a URL", command)
	}
	return r
}

// shellWords splits a line at spaces outside single quotes. It leaves backslash escapes for the JSON parser.
func shellWords(line string) (words []string) {
	for _, m := range regexp.MustCompile(`'([^']*)'|(\S+)`).FindAllStringSubmatch(line, -1) {
		words = append(words, m[1]+m[2])
	}
	return words
}

// call sends a request, validates it and its response against the OpenAPI document, and returns the response.
func (a *apiChecker) call(r apiRequest) string {
	a.t.Helper()
	ctx, cancel := context.WithTimeout(a.t.Context(), floetest.Patience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, r.method, "http://"+r.url, bytes.NewReader(r.body))
	if err != nil {
		a.t.Fatal(err)
	}
	if r.token != "" {
		req.Header.Set("Authorization", "Bearer "+r.token)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		a.t.Fatal(err)
	}
	defer resp.Body.Close()
	op := a.operation(r, req.URL)
	if strings.HasPrefix(resp.Header.Get("Content-Type"), "application/x-ndjson") || strings.HasPrefix(resp.Header.Get("Content-Type"), "text/event-stream") {
		return a.stream(op, r, resp)
	}
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		a.t.Fatal(err)
	}
	a.checkResponse(op, r, resp, body)
	text := strings.TrimSuffix(string(body), "\n") + "\n"
	if r.headers {
		var h bytes.Buffer
		_ = resp.Header.Write(&h) // writing to a buffer cannot fail
		text = resp.Proto + " " + resp.Status + "\n" + strings.ReplaceAll(h.String(), "\r", "") + "\n" + text
	}
	return text
}

// operation returns a request's OpenAPI operation, and validates the request's parameters and body against it.
func (a *apiChecker) operation(r apiRequest, u *url.URL) map[string]any {
	a.t.Helper()
	op, found := dig(a.doc, "paths", u.Path, strings.ToLower(r.method)).(map[string]any)
	if !found {
		a.t.Fatalf("%s %s is not in the OpenAPI document", r.method, u.Path)
	}
	known := map[string]bool{}
	all, _ := op["parameters"].([]any)
	for _, p := range all {
		if name, named := dig(p, "name").(string); named {
			known[name] = true
			if dig(p, "required") == true && !u.Query().Has(name) {
				a.t.Errorf("%s %s lacks %s", r.method, r.url, name)
			}
		}
	}
	for name := range u.Query() {
		if !known[name] {
			a.t.Errorf("%s %s: undocumented parameter %s", r.method, r.url, name)
		}
	}
	if schema := dig(op, "requestBody", "content", "application/json", "schema"); schema != nil {
		a.validate(schema, r.body, r.url)
	}
	return op
}

// checkResponse validates a response against the OpenAPI document.
func (a *apiChecker) checkResponse(op map[string]any, r apiRequest, resp *http.Response, body []byte) {
	a.t.Helper()
	content := dig(op, "responses", "200", "content")
	if resp.StatusCode != http.StatusOK {
		content = dig(a.doc, "components", "responses", "refused", "content")
	} else {
		a.done[r.method+" "+resp.Request.URL.Path] = true
	}
	kind, _, _ := strings.Cut(resp.Header.Get("Content-Type"), ";")
	media := dig(content, kind)
	if media == nil {
		a.t.Fatalf("%s %s: undocumented response type %s: %s", r.method, r.url, kind, body)
	}
	if kind == "application/json" {
		a.validate(dig(media, "schema"), body, r.url)
	}
}

// stream validates and returns the first lines of a streaming response. If the stream is an event subscription, it
// publishes one event once the subscription is confirmed.
func (a *apiChecker) stream(op map[string]any, r apiRequest, resp *http.Response) string {
	a.t.Helper()
	kind := resp.Header.Get("Content-Type")
	schema := dig(op, "responses", "200", "content", kind, "schema")
	if schema == nil {
		a.t.Fatalf("%s: undocumented response type %s", r.url, kind)
	}
	a.done[r.method+" "+resp.Request.URL.Path] = true
	got, lines := "", bufio.NewReader(resp.Body)
	for n := 0; n < r.lines; {
		line, err := lines.ReadString('\n')
		if err != nil {
			a.t.Errorf("%s ended after %q: %v", r.url, got, err)
			return got
		}
		data, isData := strings.CutPrefix(line, "data:")
		if !isData && kind == "text/event-stream" {
			continue
		}
		a.validate(schema, []byte(data), r.url)
		got += data
		if n++; n == 1 && strings.Contains(data, "subscribed") {
			a.call(apiRequest{method: "POST", url: resp.Request.URL.Host + "/v1/events", body: []byte(`{"topic":"A","context":{"cost":"1"},"data":"aGVsbG8="}`)})
		}
	}
	return got
}

func dig(v any, path ...string) any {
	for _, name := range path {
		m, ok := v.(map[string]any)
		if !ok {
			return nil
		}
		v = m[name]
	}
	return v
}

// validate checks a JSON body against a schema of the OpenAPI document. Undocumented fields are errors.
func (a *apiChecker) validate(schema any, body []byte, where string) {
	a.t.Helper()
	if len(body) == 0 {
		return // the body was omitted
	}
	var v any
	if err := json.Unmarshal(body, &v); err != nil {
		a.t.Errorf("%s: %v: %s", where, err, body)
		return
	}
	if err := a.compile(schema).Validate(v); err != nil {
		a.t.Errorf("%s: %v\n%s", where, err, body)
	}
}

// compile prepares a schema that may refer to the document's components.
func (a *apiChecker) compile(schema any) *jsonschema.Schema {
	a.t.Helper()
	c := jsonschema.NewCompiler()
	c.AssertFormat()
	c.AssertContent()
	if err := c.AddResource("schema.json", map[string]any{"allOf": []any{schema}, "components": a.doc["components"]}); err != nil {
		a.t.Fatal(err)
	}
	return c.MustCompile("schema.json")
}

// callRemaining calls the operations for which the page has no example.
func (a *apiChecker) callRemaining(n, west *floetest.Node) {
	a.t.Helper()
	do := func(method, path string, body ...string) string {
		a.t.Helper()
		return a.call(apiRequest{method: method, url: n.HTTP() + path, body: []byte(strings.Join(body, "")), lines: 1})
	}
	subscribe(a.t, n, "A")
	generateRMRTraffic(a.t, n)
	do("POST", "/v1/events", `{"topic":"A","data":"aGVsbG8="}`)
	n.Must("create", "state")
	n.Must("policy", "set", "state", "--latest")
	n.Must("pub", "state", "stop")
	do("GET", "/v1/values?topic=state")
	do("POST", "/v1/topics/batch", `{"names":["batched","A"]}`)
	do("POST", "/v1/links/batch", `{"changes":[{"op":"link","from":"batched","to":"A"},{"op":"unlink","from":"batched","to":"A"}]}`)
	do("POST", "/v1/apply/files", `{"files":[{"name":"graph.txt","text":"create planned"}],"check":true}`)
	do("GET", "/v1/export", "")
	do("POST", "/v1/events/lines", `{"topic":"A","text":"hello"}`)
	toStop, err := http.Get("http://" + n.HTTP() + "/v1/events?topic=A")
	if err != nil {
		a.t.Fatal(err)
	}
	defer toStop.Body.Close()
	do("POST", "/v1/events/stop?stream="+toStop.Header.Get("Floe-Stream"))
	do("POST", "/v1/events/batch", `{"topic":"A","payloads":["aGVsbG8=",""]}`)
	do("POST", "/v1/clusters", fmt.Sprintf(`{"name":"west","addresses":[%q]}`, west.Peer()))
	west.Must("create", "News")
	do("POST", "/v1/links", `{"from":"A","to":"west/News","cost":3}`)
	do("POST", "/v1/links", `{"from":"A","to":"1000","messages":true,"cost":0}`)
	do("DELETE", "/v1/links/plan?from=A&to=1000&messages=true")
	do("DELETE", "/v1/links?from=A&to=1000&messages=true")
	for _, path := range []string{"/healthz", "/readyz", "/readyz/traffic", "/metrics", "/openapi.json", "/v1/links?topic=A&stale=1", "/v1/subscribers?stale=1", "/v1/apps", "/v1/traffic?topic=A",
		"/v1/top", "/v1/history?limit=10&all=true&topic=A", "/v1/trace/topic?topic=A&cost=1&context=k=v", "/v1/trace/message?mtype=1001&subid=-1&meid=g2&sender=h:1",
		"/v1/trace/topic/next?topic=A&count=2&for=1ms&stale=1", "/v1/trace/message/next?mtype=1&subid=-1&meid=g2&sender=h:1&count=2&for=1ms",
		"/v1/links/incoming", "/v1/meids?meid=none", "/v1/meids?owner=10.0.2.1:38000", "/v1/routes/relay", "/v1/keys", "/v1/watch?from=1", "/v1/topics?name=nothing"} {
		do("GET", path)
	}
	for _, path := range []string{"flags", "pprof/heap?gc=1", "pprof/allocs", "pprof/goroutine", "pprof/profile?seconds=1", "pprof/trace"} {
		do("GET", "/debug/"+path)
	}
	do("GET", "/v1/routes/types")
	app := regexp.MustCompile(`"name":"([^"]+)"`).FindStringSubmatch(do("GET", "/v1/apps"))
	do("DELETE", "/v1/apps/plan?force=true&name="+app[1])
	do("DELETE", "/v1/apps?force=true&name="+app[1])
	do("DELETE", "/v1/topics/plan?name=A&force=true")
	do("DELETE", "/v1/subscribers/plan?topic=A&identity=nobody")
	do("DELETE", "/v1/subscribers?topic=A&identity=nobody")
	do("GET", "/v1/clients?sort=backlog&limit=10&protocol=ice&protocol=rmr&rates=false")
	do("GET", "/v1/subscribers/counts?topic=A")
	stream, err := n.Client(floetest.Patience).Subscribe(a.t.Context(), []string{"A"})
	if err != nil {
		a.t.Fatal(err)
	}
	defer stream.Close()
	streams := regexp.MustCompile(`n1/http-\d+`).FindAllString(do("GET", "/v1/clients?protocol=http&rates=false"), -1)
	do("DELETE", "/v1/clients?id="+streams[len(streams)-1]) // earlier streams may be closing
	do("POST", "/v1/routes/diff", read(a.t, filepath.Join(a.dir, "other.txt")))
	do("POST", "/v1/routes/listeners", `{"addresses":["127.0.0.1:1"]}`)
	do("GET", "/v1/routes/listeners", "")
	do("DELETE", "/v1/routes/listeners", `{"addresses":["127.0.0.1:1"]}`)
	do("POST", "/v1/routes/standby", `{"on":false}`)
	do("GET", "/v1/routes/standby", "")
	do("POST", "/v1/routes/relay", `{"on":true,"mtype":7}`)
	do("POST", "/v1/revert", `{"to":5,"check":true}`)
	do("POST", "/v1/import/icestorm", `{"instance":"IceStorm","topics":["Old"],"receivers":[],"check":true}`)
	do("GET", "/v1/export/icestorm", "")
	do("POST", "/v1/import/rtmgr", `{"texts":["PlatformComponents:\n- {name: SUBMAN, fqdn: submgr, port: 4560}\nPlatformRoutes:\n- {messagetype: RIC_SUB_RESP, subscriptionid: -1, endpoint: SUBMAN}\n"],"check":true}`)
	do("POST", "/v1/keys", `{"do":"add","key":"YWJjZGVmMDEyMzQ1Njc4OQ=="}`)
	a.membership(n)
	do("POST", "/v1/tokens/plan", `{"name":"j","join":true}`)
	do("POST", "/v1/tokens", `{"name":"j","join":true}`)
	do("GET", "/v1/tokens")
	do("POST", "/v1/access", `{"who":"10.0.5.0/24","publish":["A"]}`)
	do("GET", "/v1/access")
	do("POST", "/v1/access/default", `{"default":"allow"}`)
	do("POST", "/v1/access/revoked", `{"id":"0123456789abcdef0123456789abcdef"}`)
	do("GET", "/v1/access/policy")
	do("GET", "/v1/access/certificates")
	do("POST", "/v1/policies/plan", `{"pattern":"A","durable":true,"keep_seconds":60,"max_age_seconds":2}`)
	do("POST", "/v1/policies", `{"pattern":"A","durable":true,"keep_seconds":60,"max_age_seconds":2}`)
	do("GET", "/v1/policies")
	do("POST", "/v1/slice", `{"files":[{"name":"A.ice","text":"interface I { void f(int n); }"}],"interfaces":["I"]}`)
	do("GET", "/v1/slice")
	do("DELETE", "/v1/slice")
	do("POST", "/v1/groups/plan", `{"topic":"A","name":"billing"}`)
	do("POST", "/v1/groups", `{"topic":"A","name":"billing"}`)
	do("GET", "/v1/groups")
	do("DELETE", "/v1/groups/plan?topic=A&name=billing")
	do("DELETE", "/v1/groups?topic=A&name=billing")
	do("DELETE", "/v1/policies/plan?pattern=A")
	do("DELETE", "/v1/policies?pattern=A")
	do("GET", "/v1/access/check?who=10.0.5.1&action=publish&topic=A")
	do("DELETE", "/v1/access?who=10.0.5.0/24&allow_widening=true")
	do("DELETE", "/v1/tokens/plan?name=j")
	do("DELETE", "/v1/tokens?name=j")
	do("GET", "/v1/backup?stale=1")
	resp, err := http.Get("http://" + n.HTTP() + "/v1/backup?stale=1") // not a.call, which may change a trailing newline and so corrupt the checksum
	if err != nil {
		a.t.Fatal(err)
	}
	defer resp.Body.Close()
	backup, err := io.ReadAll(resp.Body)
	if err != nil {
		a.t.Fatal(err)
	}
	fresh := startReady(a.t, "fresh")
	a.call(apiRequest{method: "POST", url: fresh.HTTP() + "/v1/restore/plan", body: backup})
	a.call(apiRequest{method: "POST", url: fresh.HTTP() + "/v1/restore", body: backup})
	a.renewal(fresh)
}

// renewal turns on authentication at a node, and replaces the secret of a token.
func (a *apiChecker) renewal(n *floetest.Node) {
	a.t.Helper()
	root := strings.TrimSpace(n.Must("token", "add", "root", "--role", "cluster"))
	do := func(method, path, body string) {
		a.t.Helper()
		a.call(apiRequest{method: method, url: n.HTTP() + path, body: []byte(body), token: root})
	}
	do("POST", "/v1/tokens", `{"name":"job","role":"read"}`)
	do("POST", "/v1/tokens/secrets", `{"name":"job","ttl_seconds":60}`)
	do("DELETE", "/v1/tokens/secrets/plan?name=job", "")
	do("DELETE", "/v1/tokens/secrets?name=job", "")
}

// membership joins two nodes to the cluster, then removes one of them and has the other leave.
func (a *apiChecker) membership(n *floetest.Node) {
	a.t.Helper()
	for _, id := range []string{"n2", "n3"} {
		other := startReady(a.t, id, gossipKeyEnv)
		a.call(apiRequest{method: "POST", url: other.HTTP() + "/v1/join", body: fmt.Appendf(nil, `{"addresses":[%q]}`, n.Peer())})
		a.call(apiRequest{method: "GET", url: n.HTTP() + "/v1/status"})
		floetest.Eventually(a.t, floetest.Patience, func() error { // a transfer succeeds only once the node is a voter
			response := a.call(apiRequest{method: "POST", url: n.HTTP() + "/v1/transfer", body: fmt.Appendf(nil, `{"id":%q}`, id)})
			if !a.done["POST /v1/transfer"] || strings.Contains(response, `"error"`) {
				return errors.New(response)
			}
			return nil
		})
		if id == "n2" {
			if response := a.call(apiRequest{method: "POST", url: n.HTTP() + "/v1/remove", body: []byte(`{"id":"n2"}`)}); strings.Contains(response, `"error"`) {
				a.t.Errorf("remove: %s", response)
			}
			continue
		}
		a.call(apiRequest{method: "GET", url: other.HTTP() + "/v1/handover?node=" + other.ID})
		a.call(apiRequest{method: "POST", url: other.HTTP() + "/v1/leave"})
	}
}
