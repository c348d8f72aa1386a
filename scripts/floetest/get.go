package floetest

import (
	"io"
	"net/http"
	"strings"
	"time"
)

// Get sends an HTTP GET request to address (host:port) on a new connection. If the request fails or takes more than 15
// s, code is 0 and body holds the error.
func Get(address, path string) (code int, body string) {
	c := &http.Client{Timeout: 15 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	r, err := c.Get("http://" + address + path)
	if err != nil {
		return 0, err.Error()
	}
	defer r.Body.Close()
	b, err := io.ReadAll(io.LimitReader(r.Body, 16<<20))
	if err != nil {
		return 0, err.Error()
	}
	return r.StatusCode, strings.TrimSpace(string(b))
}
