package http

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"floe/cluster"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/http/api"
	"floe/transport/internal/diskfault"
)

// constants returns a package's string constants whose lower-cased names start with prefix, keyed by name.
func constants(t *testing.T, dir, prefix string) map[string]string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		src, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, src, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			spec, ok := n.(*ast.ValueSpec)
			if !ok || len(spec.Names) != 1 || len(spec.Values) != 1 || !strings.HasPrefix(strings.ToLower(spec.Names[0].Name), prefix) {
				return true
			}
			if lit, ok := spec.Values[0].(*ast.BasicLit); ok && lit.Kind == token.STRING {
				text, err := strconv.Unquote(lit.Value)
				if err != nil {
					t.Fatal(err)
				}
				out[spec.Names[0].Name] = text
			}
			return true
		})
	}
	if len(out) == 0 {
		t.Fatalf("no constants %s... in %s", prefix, dir)
	}
	return out
}

func TestEveryDomainErrorMapsToAPIKind(t *testing.T) {
	for _, dir := range []string{"../../topics", "../../fsm"} {
		for name, text := range constants(t, dir, "err") {
			if kinds[topics.Kind(text)] == "" {
				t.Errorf("%s of %s has no kind", name, dir)
			}
		}
	}
	for name, text := range constants(t, "../../cluster/internal/rpc", "code") {
		if codes[text] == "" {
			t.Errorf("%s of package cluster has no kind", name)
		}
	}
}

// If only this node is out of space, the API error must say so, even when wrapped, so that the client fails over.
func TestLocalNoSpaceErrorAllowsFailover(t *testing.T) {
	full := &cluster.Refused{Code: cluster.CodeNoSpace, Text: "node n3: no space", Elsewhere: true}
	for err, want := range map[error]bool{
		full: true, fmt.Errorf("part 2: %w", full): true, &cluster.Refused{Code: cluster.CodeNoSpace}: false, &cluster.Unknown{Cause: full}: false,
		diskfault.Mark(delivery.ErrNotAccepted): true, delivery.ErrNotAccepted: false, delivery.ErrNotSynced: false,
	} {
		if got := wireError(err); got.Elsewhere != want {
			t.Errorf("%v: got %+v", err, got)
		}
	}
}

func TestEveryKindHasStatusAndExitCode(t *testing.T) {
	src, err := os.ReadFile("api/errors.go")
	if err != nil {
		t.Fatal(err)
	}
	file, err := parser.ParseFile(token.NewFileSet(), "errors.go", src, 0)
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	ast.Inspect(file, func(node ast.Node) bool {
		spec, ok := node.(*ast.ValueSpec)
		if !ok || spec.Type == nil {
			return true
		}
		if id, ok := spec.Type.(*ast.Ident); !ok || id.Name != "Kind" {
			return true
		}
		text, err := strconv.Unquote(spec.Values[0].(*ast.BasicLit).Value)
		if err != nil {
			t.Fatal(err)
		}
		n++
		if !api.Kind(text).Known() {
			t.Errorf("kind %s has no status and exit code", spec.Names[0].Name)
		}
		return true
	})
	if n < 20 {
		t.Errorf("found %d kinds, want at least 20", n)
	}
}

func TestLimitErrorsAreAllCountedButLoggedOnce(t *testing.T) {
	var text bytes.Buffer
	f := newErrorCounter(hclog.New(&hclog.LoggerOptions{Output: &text}))
	r := httptest.NewRequest("POST", "/v1/topics", nil)
	for range 3 {
		f.record(r, &api.Error{Kind: api.TooLarge, Message: "over it"})
		f.record(r, &api.Error{Kind: api.Limit, Message: "no more"})
		f.record(r, &api.Error{Kind: api.NoSuchTopic, Message: "none"})
	}
	got := f.counts()
	if got[api.TooLarge] != 3 || got[api.Limit] != 3 || got[api.NoSuchTopic] != 3 {
		t.Errorf("counted %v", got)
	}
	if lines := text.String(); strings.Count(lines, "\n") != 1 || !strings.Contains(lines, "[WARN]") || !strings.Contains(lines, "/v1/topics") || !strings.Contains(lines, "over it") {
		t.Errorf("logged %q", lines)
	}
}
