package command_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
	"floe/scripts/floetest/syncbuf"
)

func TestInterruptionIsAnUnknownOutcomeOnlyAfterAChangeWasSent(t *testing.T) {
	for _, c := range []struct {
		args, at string
		want     int
	}{
		{"destroy a", "/v1/", 3}, {"create a b", "/v1/", 3}, {"link a b", "/v1/", 3}, {"access grant anonymous", "/v1/", 3},
		{"destroy a", "/healthz", 1}, {"topics", "/v1/", 1},
		{"destroy a --diff", "/v1/", 1}, {"access grant anonymous --diff", "/v1/", 1}, {"revert --to 1 --diff", "/v1/", 1},
	} {
		ctx, interrupt := context.WithCancel(t.Context())
		node := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path, c.at) {
				io.Copy(io.Discard, r.Body)
				interrupt()
				<-r.Context().Done()
			}
		}))
		var errs syncbuf.Buffer
		args := append(strings.Fields(c.args), "--addr", node.Listener.Addr().String())
		code := clitest.Run(ctx, args, command.Process{In: strings.NewReader(""), Out: io.Discard, Err: &errs, Env: clitest.PatientEnv})
		if code != c.want {
			t.Errorf("%+v: exit %d: %s", c, code, errs.String())
		}
		interrupt()
		node.Close()
	}
}
