package cluster

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/suite/lab"
	"floe/transport/http/api"
)

// newLab creates a lab that is removed when the test ends. Labs of these tests need root.
func newLab(t *testing.T, c lab.Config) *lab.Lab {
	t.Helper()
	needs.Root(t, "network namespaces and loop devices")
	for _, tool := range []string{"ip", "nft", "mkfs.ext4"} {
		needs.Tool(t, tool)
	}
	l, err := lab.Create(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Remove(); err != nil {
			t.Error(err)
		}
	})
	return l
}

// waitOutput waits until a floe command succeeds on a node and its output contains text exactly the given number of
// times.
func waitOutput(t *testing.T, l *lab.Lab, at *lab.Node, command, text string, times int) {
	t.Helper()
	argv := append(append([]string{floetest.Binary()}, strings.Fields(command)...), "--addr", at.HTTP())
	floetest.Eventually(t, floetest.Patience, func() error {
		out, err := l.Output(t.Context(), argv...)
		if err == nil && strings.Count(out, text) != times {
			err = fmt.Errorf("%s at %s: %q, want %d times %q", command, at.Name, out, times, text)
		}
		return err
	})
}

// hostClient is an HTTP client in a node's network namespace, so its traffic bypasses the node's interface.
type hostClient struct {
	http *http.Client
	base string
}

func newHostClient(t *testing.T, n *lab.Node) *hostClient {
	transport := &http.Transport{DialContext: n.Dial}
	t.Cleanup(transport.CloseIdleConnections)
	return &hostClient{&http.Client{Transport: transport}, "http://" + n.HTTP()}
}

func (h *hostClient) send(path string, body any) error {
	b, err := json.Marshal(body)
	if err != nil {
		return err
	}
	r, err := h.http.Post(h.base+path, "application/json", bytes.NewReader(b))
	if err != nil {
		return err
	}
	defer r.Body.Close()
	if r.StatusCode/100 != 2 {
		return fmt.Errorf("%s: %s", path, r.Status)
	}
	return json.NewDecoder(r.Body).Decode(new(any))
}

func (h *hostClient) post(t *testing.T, path string, body any) {
	t.Helper()
	if err := h.send(path, body); err != nil {
		t.Fatal(err)
	}
}

func (h *hostClient) status(t *testing.T) api.Status {
	t.Helper()
	r, err := h.http.Get(h.base + "/v1/status?stale=1")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	var s api.Status
	if err := json.NewDecoder(r.Body).Decode(&s); err != nil {
		t.Fatal(err)
	}
	return s
}

// startLab is like newLab, and also starts all nodes.
func startLab(t *testing.T, c lab.Config) *lab.Lab {
	t.Helper()
	l := newLab(t, c)
	for _, n := range l.Nodes {
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
	}
	return l
}
