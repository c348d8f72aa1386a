package http

import (
	_ "embed"
	"net/http"
)

// healthz is the liveness probe.
func healthz(w http.ResponseWriter, _ *http.Request) {
	writeText(w, http.StatusOK, "ok")
}

// healthService serves the readiness probes.
type healthService struct {
	nodes   Nodes
	serving func() error
}

// readyz reports whether this node has caught up with a leader, and if not, why.
func (s *healthService) readyz(w http.ResponseWriter, _ *http.Request) { readiness(w, s.nodes.Ready()) }

// readyzTraffic reports whether this node accepts events and messages, and if not, why.
func (s *healthService) readyzTraffic(w http.ResponseWriter, _ *http.Request) {
	readiness(w, s.serving())
}

func readiness(w http.ResponseWriter, err error) {
	if err != nil {
		writeText(w, http.StatusServiceUnavailable, err.Error())
		return
	}
	writeText(w, http.StatusOK, "ready")
}

// openAPI is the OpenAPI 3.1 description of the API. TestGeneratedFiles generates it from the endpoint table.
//
//go:embed openapi.json
var openAPI []byte

func serveOpenAPI(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(openAPI) // fails only if the client is gone
}
