package web

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
)

func TestDenseGraphIsLegibleBehindAProxyWithAPrefix(t *testing.T) {
	t.Parallel()
	for topics, links := range map[int]int{19: 30, 50: 100} {
		var script strings.Builder
		for i := range topics {
			fmt.Fprintf(&script, "create t%02d\n", i)
		}
		random, made, ofFirst := rand.New(rand.NewPCG(1, 1)), map[[2]int]bool{}, 0
		for len(made) < links {
			from, to := random.IntN(topics), random.IntN(topics)
			if from == to || made[[2]int{from, to}] {
				continue
			}
			made[[2]int{from, to}] = true
			fmt.Fprintf(&script, "link t%02d t%02d %d\n", from, to, len(made))
			if from == 0 || to == 0 {
				ofFirst++
			}
		}
		n := floetest.StartNode(t, "n1")
		n.Must("apply", harness.TempFile(t, script.String()))
		harness.SubscribeProxy(t, n, "t00", "away:tcp -h "+n.IP+" -p 9", map[string]string{"retryCount": "-1"})
		for range 3 {
			n.Must("pub", "t00", "x")
		}
		proxy := httptest.NewServer(http.StripPrefix("/floe", httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.HTTP()})))
		runBrowserAt(t, "denseGraph", proxy.URL+"/floe/", map[string]any{"topics": topics, "links": ofFirst})
		proxy.Close()
	}
}
