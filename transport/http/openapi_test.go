package http

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"net/http/httptest"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/transport/http/api"
)

var update = flag.Bool("update", false, "rewrite the generated files")

// document returns the OpenAPI description of the endpoint table.
func document(t *testing.T) []byte {
	types, paths := newSchemas(t), map[string]map[string]any{}
	for _, e := range allEndpoints() {
		method, path, _ := strings.Cut(e.pattern, " ")
		if paths[path] == nil {
			paths[path] = map[string]any{}
		}
		paths[path][strings.ToLower(method)] = operation(e, types)
	}
	doc := map[string]any{
		"openapi": "3.1.0",
		"info": map[string]any{"title": "floe", "version": "1", "license": map[string]any{"name": "Apache License 2.0", "identifier": "Apache-2.0"},
			"description": "Any node accepts any request. Unknown fields in a request body are rejected; responses may gain fields. See docs/reference/http.md."},
		"servers":  []any{map[string]any{"url": "/"}},
		"security": []any{map[string]any{"token": []any{}}, map[string]any{"certificate": []any{}}, map[string]any{}},
		"paths":    paths,
		"components": map[string]any{
			"schemas": types.byName,
			"securitySchemes": map[string]any{
				"token":       map[string]any{"type": "http", "scheme": "bearer", "description": "a token from floe token add"},
				"certificate": map[string]any{"type": "mutualTLS", "description": "a certificate from floe cert client"},
			},
			"parameters": map[string]any{"timeout": map[string]any{"name": "Floe-Timeout", "in": "header", "schema": map[string]any{"type": "integer"},
				"description": "how many milliseconds the caller waits, 1 to 600000; default 5000"}},
			"responses": map[string]any{"refused": map[string]any{"description": "the request was rejected or failed", "content": content(jsonType, types.of(api.ErrorBody{}))}},
		},
	}
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", " ")
	if err := enc.Encode(doc); err != nil {
		t.Fatal(err)
	}
	return bytes.ReplaceAll(b.Bytes(), []byte("#/$defs/"), []byte("#/components/schemas/"))
}

func operation(e endpoint, types *schemas) map[string]any {
	responses := map[string]any{
		"200":     map[string]any{"description": "success", "content": content(e.responseType, types.of(e.responses...))},
		"default": map[string]any{"$ref": "#/components/responses/refused"},
	}
	if strings.HasPrefix(e.pattern, "GET /readyz") {
		responses["503"] = map[string]any{"description": "not ready, with the reason", "content": content(e.responseType, types.of())}
	}
	op := map[string]any{"operationId": e.id, "summary": e.summary, "responses": responses}
	if e.requestType != "" {
		op["requestBody"] = map[string]any{"required": true, "content": content(e.requestType, types.body(e.body, e.required))}
	}
	if e.role == public {
		op["security"] = []any{}
	} else {
		op["x-floe-role"] = e.role
		op["parameters"] = append(queryParameters(e), map[string]any{"$ref": "#/components/parameters/timeout"})
	}
	return op
}

func queryParameters(e endpoint) (params []any) {
	for _, p := range slices.SortedFunc(slices.Values(e.parameters()), func(a, b param) int { return strings.Compare(a.name, b.name) }) {
		schema := map[string]any{"type": p.schema}
		if p.repeated {
			schema = map[string]any{"type": "array", "items": schema}
		}
		params = append(params, map[string]any{"name": p.name, "in": "query", "schema": schema, "description": p.about, "required": p.required})
	}
	return params
}

// content is a schema under its content type.
func content(contentType string, schema any) map[string]any {
	if contentType == bytesType {
		schema = map[string]any{}
	}
	return map[string]any{contentType: map[string]any{"schema": schema}}
}

const referenceHead = `# HTTP endpoint reference

<!-- Generated from transport/http/endpoints.go: go test ./transport/http -run TestGeneratedFiles -update -->

[The HTTP API](http.md) has conventions, examples and error kinds, and [openapi.json](../../transport/http/openapi.json)
describes every parameter, body and response. Required parameters and fields are **bold**. Every endpoint that changes
nothing also accepts ` + "`stale=1`" + `. The role is the least one that may call the endpoint once authentication is on.

If an endpoint has a plan, add ` + "`/plan`" + ` to its path to see the consequences of the same request and change nothing.

| Endpoint | Role | Description | Query parameters | Body |
| --- | --- | --- | --- | --- |
`

// referencePage returns the manual's list of endpoints.
func referencePage() []byte {
	code := func(name string, required bool) string {
		if required {
			return "**`" + name + "`**"
		}
		return "`" + name + "`"
	}
	page := []byte(referenceHead)
	for _, e := range allEndpoints() {
		if strings.HasSuffix(e.pattern, "/plan") {
			continue
		}
		if e.plan.serve != nil {
			e.summary += " Has a plan."
		}
		var params, body []string
		for _, p := range e.params {
			params = append(params, code(p.name, p.required))
		}
		if e.body == nil {
			body = []string{e.requestType}
		} else {
			for _, f := range reflect.VisibleFields(reflect.TypeOf(e.body)) {
				if f.Anonymous {
					continue
				}
				body = append(body, code(jsonName(f), slices.Contains(e.required, jsonName(f))))
			}
		}
		page = fmt.Appendf(page, "| `%s` | %s | %s | %s | %s |\n", e.pattern, e.role, e.summary, strings.Join(params, ", "), strings.Join(body, ", "))
	}
	return page
}

func TestGeneratedFiles(t *testing.T) {
	for file, want := range map[string][]byte{"openapi.json": document(t), "../../docs/reference/http-endpoints.md": referencePage()} {
		if *update {
			if err := os.WriteFile(file, want, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		got, err := os.ReadFile(file)
		if diff := cmp.Diff(string(got), string(want)); err != nil || diff != "" {
			t.Errorf("%s is out of date; run go test ./transport/http -run TestGeneratedFiles -update: %v\n%s", file, err, diff)
		}
	}
}

func TestOpenAPIIsServedWithoutAuthentication(t *testing.T) {
	recorder := httptest.NewRecorder()
	authenticatedHandler(Config{}).ServeHTTP(recorder, httptest.NewRequest("GET", "/openapi.json", nil))
	var doc struct {
		OpenAPI string         `json:"openapi"`
		Paths   map[string]any `json:"paths"`
	}
	if err := json.Unmarshal(recorder.Body.Bytes(), &doc); err != nil || doc.OpenAPI != "3.1.0" || len(doc.Paths) < 30 {
		t.Errorf("got %d paths of version %q: %v", len(doc.Paths), doc.OpenAPI, err)
	}
	if got := recorder.Header().Get("Content-Type"); got != "application/json" {
		t.Errorf("Content-Type = %s, want application/json", got)
	}
}
