package httpguard

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/syncbuf"
)

func TestPanicAbortsTheResponseAndIsLoggedUnlessItIsDeliberate(t *testing.T) {
	for name, tt := range map[string]struct {
		value  any
		logged bool
	}{
		"no panic":   {},
		"bug":        {value: "a bug", logged: true},
		"deliberate": {value: http.ErrAbortHandler},
	} {
		t.Run(name, func(t *testing.T) {
			var log syncbuf.Buffer
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.(http.Flusher).Flush()
				if tt.value != nil {
					panic(tt.value)
				}
			}))
			Track(server.Config, hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Debug}))
			server.Start()
			defer server.Close()

			response, err := server.Client().Get(server.URL + "/some/path")
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			if _, err := io.ReadAll(response.Body); (err != nil) != (tt.value != nil) {
				t.Errorf("reading the body: %v", err)
			}

			got := log.String()
			for _, part := range []string{"[ERROR]", "a bug", "/some/path", "conns_test.go"} {
				if strings.Contains(got, part) != tt.logged {
					t.Errorf("want %q in the log: %v; got:\n%s", part, tt.logged, got)
				}
			}
		})
	}
}
