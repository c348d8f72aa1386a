package cluster

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

// roundTrip sends r to address, regardless of its URL, and returns the status and the start of the body. The response
// may arrive before the request body is sent.
func roundTrip(t *testing.T, address string, r *http.Request) string {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	var writer sync.WaitGroup
	defer writer.Wait()
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(floetest.Patience))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Floe-Timeout", "90000")
	writer.Go(func() { _ = r.Write(conn) })
	answer, err := http.ReadResponse(bufio.NewReader(conn), r)
	if err != nil {
		t.Fatal(err)
	}
	text, _ := io.ReadAll(io.LimitReader(answer.Body, 1000))
	return fmt.Sprintf("%d %s", answer.StatusCode, text)
}

func TestLoopbackListenersRefuseForeignHostHeader(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1", "--nbi", ":3800", "--metrics", ":7481", "--allow-host", "a.test, b.test", "--rtg-published", "rtg.test:1", "--ice-published", "tcp -h ice.test -p 1")
	get := func(host, port, path string) string {
		r, _ := http.NewRequest("GET", "http://"+host+":"+port+path, nil)
		return roundTrip(t, net.JoinHostPort(n.IP, port), r)
	}
	own, _ := os.Hostname()
	for port, path := range map[string]string{floetest.HTTPPort: "/v1/backup", "3800": "/ric/v1/getdebuginfo", "7481": "/metrics"} {
		for _, host := range []string{n.IP, "localhost", own, "b.test", "rtg.test", "ice.test"} {
			if got := get(host, port, path); got[:3] != "200" {
				t.Errorf("GET %s%s = %s, want 200", host, path, got)
			}
		}
		if got := get("other.test", port, path); got[:3] != "403" || !strings.Contains(got, "--allow-host") {
			t.Errorf("GET other.test%s = %.100q, want 403 with a hint at --allow-host", path, got)
		}
	}
	n.Must("token", "add", "root", "--role", "cluster")
	if got := get("other.test", floetest.HTTPPort, "/v1/backup"); got[:3] != "401" {
		t.Errorf("with tokens, the name should not matter: %s", got)
	}
}

// repeated returns a body that consists of head, n items and tail. n must be a multiple of 1000. In each item, # is
// replaced by the item's index divided by 1000, and @ by the remainder.
func repeated(head, item string, n int, tail string) (body io.Reader, size int) {
	var block []byte
	for i := range 1000 {
		block = append(block, strings.ReplaceAll(item, "@", strconv.Itoa(i))...)
	}
	parts := []io.Reader{strings.NewReader(head)}
	for i := range n / 1000 {
		b := block
		if strings.Contains(item, "#") {
			b = bytes.ReplaceAll(block, []byte("#"), []byte(strconv.Itoa(i)))
		}
		parts, size = append(parts, bytes.NewReader(b)), size+len(b)
	}
	return io.MultiReader(append(parts, strings.NewReader(tail))...), len(head) + size + len(tail)
}

func TestSmallNodeSurvivesOversizedInput(t *testing.T) {
	needs.Heavy(t)
	// Not parallel: one request takes seconds of CPU, which the clusters of other tests would not leave it.
	n := floetest.StartNode(t, "n1", "--nbi", ":3800")
	const million, table = 1_000_000, "newrt|start\n"
	for _, c := range []struct {
		name, path, head, item string
		n                      int
		tail, want             string
	}{
		{"long table", "/v1/routes", "", strings.Repeat(" ", 210), million, "", "too_large"},
		{"long table, chunked", "/v1/routes", "", strings.Repeat(" ", 210), million, "", "too_large"},
		{"long backup", "/v1/restore", "", strings.Repeat(" ", 630), million, "", "too_large"},
		{"no backup, chunked", "/v1/restore", "", strings.Repeat(" ", 630), million, "", "not a floe backup"},
		{"members", "/v1/routes/check", table + "mse|100|-1|", "a:1,", 7 * million, "a:1", "7000001 endpoints in a group"},
		{"groups", "/v1/routes/check", table + "mse|100|-1|", "a:1;", 7 * million, "a:1", "7000001 groups"},
		{"senders", "/v1/routes/check", table + "mse|100", ",a:1", 7 * million, "|-1|a:1", "7000000 senders"},
		{"entries", "/v1/routes/diff", table, "mse|#|@|a:1\n", 2 * million, "", "more than 1000000 entries"},
		{"map", "/v1/routes", "meid_map|start\nmme_ar|a:1|", "m ", 14 * million, "", "more than 4000000 MEIDs"},
		{"MEIDs", "/v1/meids", `{"owner":"a:1","meids":[`, `"m",`, 8 * million, `"m"]}`, "too_large"},
		{"long context", "/v1/events", `{"topic":"T","context":{`, `"#.@":"",`, 2 * million, `"":""}}`, "too_large"},
		{"context keys", "/v1/events", `{"topic":"T","context":{`, `"#.@":"",`, million / 2, `"":""}}`, "500001 items"},
		{"topics", "/v1/apply", `{"script":"`, `create t#.@\n`, million, `"}`, `limit_reached","message":"limit reached: a cluster holds at most 100000 topics`},
		{"links", "/v1/apply", `{"script":"`, `link t# t@\n`, million, `"}`, "too_large"},
		{"unknown field", "/v1/apply", `{"script":"","x":"`, "x", 33 * million, `"}`, "unknown field"},
		{"receivers", "/v1/import/icestorm", `{"instance":"IceStorm","receivers":[`, "{},", 10 * million, "{}]}", "too_large"},
		{"old table", "/v1/import/rtmgr", `{"texts":["{\"RouteTable\":[`, `\"\",`, 6 * million, `\"\"]}"]}`, "6000001 items"},
		{"E2Ts", "/ric/v1/handles/associate-ran-to-e2t", "[", "{},", 5 * million, "{}]", "5000001 items"},
	} {
		t.Run(c.name, func(t *testing.T) {
			address := n.HTTP()
			if strings.HasPrefix(c.path, "/ric") {
				address = net.JoinHostPort(n.IP, "3800")
			}
			body, size := repeated(c.head, c.item, c.n, c.tail)
			r, _ := http.NewRequest("POST", "http://"+address+c.path, body)
			if !strings.HasSuffix(c.name, "chunked") {
				r.ContentLength = int64(size)
			}
			if got := roundTrip(t, address, r); !strings.Contains(got, c.want) {
				t.Errorf("got %s, want %s", got, c.want)
			}
			t.Logf("request of %d MiB, peak memory %d MiB", size>>20, n.PeakRSS()>>20)
		})
	}
	n.Must("create", "T")
	if peak := n.PeakRSS(); peak > 200<<20 {
		t.Errorf("peak memory is %d MiB", peak>>20)
	}
}
