package http

import (
	_ "embed"
	"net/http"
)

// openAPI describes the calls for programs. TestGeneratedFiles writes it from
// the endpoint table.
//
//go:embed openapi.json
var openAPI []byte

// describe returns the description of all calls, an OpenAPI 3.1 document.
func (s *Server) describe(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(openAPI) // the client is gone if this fails
}
