package http_test

import (
	"strings"
	"testing"

	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

func TestJoinAdvisesAJoinListOnlyIfTheNodeHasNone(t *testing.T) {
	for _, none := range []bool{true, false} {
		w := newFixture(t, func(c *floehttp.Config) { c.NoJoinList = none })
		_, body, _ := w.Do(t, "POST", "/v1/join", api.Join{Addresses: []string{"a:1"}})
		if !strings.Contains(body, "joined") || strings.Contains(body, "--join") != none {
			t.Errorf("no list = %t: %s", none, body)
		}
	}
}
