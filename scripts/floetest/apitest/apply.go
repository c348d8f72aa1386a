package apitest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"floe/transport/http/api"
)

// Files returns a request for files, given as name, text, name, text.
func Files(pairs ...string) (req api.ApplyFiles) {
	for pair := range slices.Chunk(pairs, 2) {
		req.Files = append(req.Files, api.NewFile(pair[0], pair[1]))
	}
	return req
}

// Pruning returns req with Prune set.
func Pruning(req api.ApplyFiles) api.ApplyFiles { req.Prune = true; return req }

// Checking returns req as a dry run.
func Checking(req api.ApplyFiles) api.ApplyFiles { req.Check = true; return req }

// ApplyFiles applies files, which must succeed.
func (c Client) ApplyFiles(t *testing.T, req api.ApplyFiles) api.Applied {
	t.Helper()
	return MustCall[api.Applied](t, c, "POST", "/v1/apply/files", req)
}

// Apply applies a script, and returns the result or the kind of error, and the body.
func (c Client) Apply(t *testing.T, a api.Apply) (api.Applied, api.Kind, string) {
	t.Helper()
	status, body, _ := c.Do(t, "POST", "/v1/apply", a)
	if status != 200 {
		return api.Applied{}, Kind(body), body
	}
	var out api.Applied
	if err := json.Unmarshal([]byte(body), &out); err != nil {
		t.Fatal(err)
	}
	return out, "", body
}

// Steps returns the changes of the graph as text.
func Steps(a api.Applied) string {
	var out []string
	for _, c := range a.Changes {
		out = append(out, strings.TrimSpace(fmt.Sprintf("%s %s %s %d %d", c.Op, c.From, c.To, c.Cost, c.Was)))
	}
	return strings.Join(out, "; ")
}
