package cli

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
)

func TestDiffChangesNothingOnAnyRelease(t *testing.T) {
	_, address := start(t)
	older := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: address})
		if r.In.Method != http.MethodGet {
			r.Out.URL.Path = strings.Replace(r.Out.URL.Path, "/plan", "/unknown", 1)
		}
	}})
	defer older.Close()
	floe, floeOnOlder := applier(t, address, t.TempDir()), applier(t, older.Listener.Addr().String(), t.TempDir())
	const script = "create A B; link A B; link B A; policy set B --max-age 1h"
	floe(0, script, "apply", "-")
	for command, want := range map[string]string{
		"destroy A": "- A to B\n- B to A\n- topic A\n", "unlink A B": "- A to B\n", "policy remove B": "", "policy set A --durable": "",
	} {
		args := strings.Fields(command + " --diff")
		if out, _ := floe(0, "", args...); out != want {
			t.Errorf("%s: %q", command, out)
		}
		floeOnOlder(1, "", args...)
	}
	floe(0, "unlink A B --diff\nunlink B A --diff\n", "admin")
	drift := strings.Fields("apply --prune --diff --detailed-exit-code -")
	floe(0, script, drift...)
	floeOnOlder(0, "", "policy", "remove", "B")
	floe(exitDrift, script, drift...)
	floe(1, "craete A", drift...)
}

func TestPruningAGrantNeedsItsOwnFlag(t *testing.T) {
	_, address := start(t)
	floe := applier(t, address, t.TempDir())
	floe(0, "access grant cert:app --manage shop.>", "apply", "-")
	for flag, code := range map[string]int{"--yes": 1, "--check": 1, "--diff": 0} {
		if _, errs := floe(code, "access default allow", "apply", "--prune", "-", flag); !strings.Contains(errs, "--allow-widening") {
			t.Errorf("%s: %s", flag, errs)
		}
	}
	if _, errs := floe(0, "access default allow", "apply", "--prune", "-", "--allow-widening"); !strings.Contains(errs, "cert:app gains") {
		t.Error(errs)
	}
}

func TestPrintedUndoKeepsALaterTopic(t *testing.T) {
	_, address := start(t)
	floe := applier(t, address, t.TempDir())
	floe(0, "create A B; link A B", "apply", "-")
	_, note := floe(0, "create A B", "apply", "--prune", "-")
	floe(0, "", "create", "orders")
	if out := runPrinted(t, note); out != "+ A to B with cost 0\n" {
		t.Errorf("the undo printed %q", out)
	}
}
