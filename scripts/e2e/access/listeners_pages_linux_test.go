package access

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

// pageAdmissions lists what a browser on a developer's machine can do through each listener of a node without
// authentication, with the letters of admissions. The node binds loopback, or all addresses. In the second case the browser
// dials 127.0.0.1, as at a forwarded port, or the node's address. Ice listeners beyond loopback admit pages as IceStorm's do.
// nats-ws has its own list of origins, on any address.
const pageAdmissions = `
client          from       http  nbi  metrics  ice-ws  ice-wss  nats-ws
program         loopback   LC    A    A        C       C        A
page:localhost  loopback   .     .    .        C       C        A
page:machine    loopback   .     .    .        C       C        -
page:foreign    loopback   -     -    -        -       -        -
page:file       loopback   -     -    -        -       -        -
page:listed     loopback   -     -    -        -       -        A
host:localhost  loopback   LC    A    A        C       C        A
host:listed     loopback   LC    A    A        C       C        -
host:foreign    loopback   -     -    -        -       -        -
program         forwarded  LC    A    A        C       C        A
page:foreign    forwarded  -     -    -        C       C        -
host:localhost  forwarded  LC    A    A        C       C        A
host:listed     forwarded  LC    A    A        C       C        -
host:foreign    forwarded  -     -    -        C       C        -
page:listed     network    -     -    -        C       C        A
page:foreign    network    -     -    -        C       C        -
host:foreign    network    LC    A    A        C       C        -
`

// page is what a browser tells a listener about a request's cause.
type page struct {
	// origin is the page's, unless the listener has served the page itself.
	origin string
	// host is the name under which the browser has reached the listener, if not by its address.
	host string
}

var pages = map[string]page{
	"program":        {},
	"page:localhost": {origin: "http://localhost:5173"},
	"page:machine":   {origin: "http://" + nodeIP + ":8080"},
	"page:foreign":   {origin: "https://other.test"},
	"page:listed":    {origin: "https://app.test"},
	"page:file":      {origin: "null"},
	"host:localhost": {host: "localhost"},
	"host:listed":    {host: "proxy.test"},
	"host:foreign":   {host: "other.test"}, // after DNS rebinding
}

// desk is a node without authentication, and a browser on its machine.
type desk struct {
	*floetest.Node
	t *testing.T
}

// checkPages tries the cells of pageAdmissions that have the given place.
func checkPages(t *testing.T, from string) {
	d := startDesk(t, from)
	for _, c := range readAdmissions(t, pageAdmissions) {
		if c.from != from {
			continue
		}
		if got := d.try(c.listener, pages[c.client]); got != c.want {
			t.Errorf("%s at %s can do %q, want %q", c.client, c.listener, got, c.want)
		}
	}

	if from == "loopback" {
		d.WaitLog("only if --allow-host lists that host")
	}
}

func startDesk(t *testing.T, from string) *desk {
	harness.RunTool(t, "ip", "address", "add", nodeIP+"/32", "dev", "lo")
	certs := floetest.Certs(t, "demo", []string{"node", "--id", "n1"})

	d := &desk{Node: floetest.NewNode(t, "n1"), t: t}
	d.IP = places["loopback"]
	d.Flags = []string{"--allow-host", "proxy.test", "--nats-ws-origins", "https://app.test",
		"--ice-tls-cert", filepath.Join(certs, "n1.crt"), "--ice-tls-key", filepath.Join(certs, "n1.key")}
	for _, listener := range strings.Fields(strings.Split(pageAdmissions, "\n")[1])[2:] {
		d.Flags = append(d.Flags, "--"+listener, ":"+ports[listener])
	}
	if from != "loopback" {
		d.Flags = append(d.Flags, "--bind", "0.0.0.0", "--advertise", nodeIP, "--insecure",
			"--allow-from", nodeIP+"/32; ice-wss="+nodeIP+"/32")
	}

	d.Start()
	d.WaitReady()
	d.Must("create", "T")
	if from == "network" {
		d.IP = nodeIP
	}
	return d
}

// try returns the letters of the operations that take effect.
func (d *desk) try(listener string, p page) (letters string) {
	switch listener {
	case "http":
		if strings.Contains(d.fetch(listener, p, "GET", "/v1/topics", ""), `"T"`) {
			letters = "L"
		}
		d.fetch(listener, p, "POST", "/v1/topics", `{"name":"new"}`)
	case "nbi", "metrics":
		path := map[string]string{"nbi": "/ric/v1/routes", "metrics": "/metrics"}[listener]
		if d.fetch(listener, p, "GET", path, "") != "" {
			letters = "A"
		}
	case "ice-ws", "ice-wss":
		d.createOverIce(listener, p)
	case "nats-ws":
		if socket := d.openWebSocket(listener, p); socket != nil {
			greeting, err := wsutil.ReadServerBinary(socket)
			check(d.t, err)
			if strings.HasPrefix(string(greeting), "INFO ") {
				letters = "A"
			}
		}
	default:
		d.t.Fatalf("no page for the listener %s", listener)
	}

	topics := harness.List[api.Topic](d.Node, d.t, "topics")
	if slices.ContainsFunc(topics, func(topic api.Topic) bool { return topic.Name == "new" }) {
		letters += "C"
		d.Must("destroy", "new")
	}
	return letters
}

// request returns a request with the headers that a browser sets for the page.
func (d *desk) request(listener string, p page, method, path, body string) *http.Request {
	r, err := http.NewRequest(method, "http://"+net.JoinHostPort(d.IP, ports[listener])+path, strings.NewReader(body))
	check(d.t, err)

	if p.host != "" {
		r.Host = net.JoinHostPort(p.host, ports[listener])
		r.Header.Set("Origin", "http://"+r.Host)
	}
	if p.origin != "" {
		r.Header.Set("Origin", p.origin)
	}
	return r
}

// fetch returns the body of a successful response, if a browser would let the page read it.
func (d *desk) fetch(listener string, p page, method, path, body string) string {
	c := http.Client{Timeout: floetest.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := c.Do(d.request(listener, p, method, path, body))
	check(d.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	check(d.t, err)

	isReadable := p.origin == "" || response.Header.Get("Access-Control-Allow-Origin") != ""
	if !isReadable || response.StatusCode != http.StatusOK {
		return ""
	}
	return string(text)
}

// openWebSocket returns a WebSocket of the page, or nil if the listener refuses it. The test's end closes it.
func (d *desk) openWebSocket(listener string, p page) io.ReadWriter {
	r := d.request(listener, p, "GET", "/", "")
	r.Header.Set("Connection", "Upgrade")
	r.Header.Set("Upgrade", "websocket")
	r.Header.Set("Sec-WebSocket-Version", "13")
	r.Header.Set("Sec-WebSocket-Key", "AAAAAAAAAAAAAAAAAAAAAA==")

	conn, err := net.DialTimeout("tcp", r.URL.Host, floetest.Patience)
	check(d.t, err)
	d.t.Cleanup(func() { conn.Close() })
	check(d.t, conn.SetDeadline(time.Now().Add(floetest.Patience)))
	if listener == "ice-wss" {
		conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
	}

	check(d.t, r.Write(conn))
	in := bufio.NewReader(conn)
	response, err := http.ReadResponse(in, r)
	check(d.t, err)
	if response.StatusCode == http.StatusForbidden {
		return nil
	}
	return struct {
		io.Reader
		io.Writer
	}{in, conn}
}

// createOverIce asks the topic manager for the topic "new", and waits for its reply.
func (d *desk) createOverIce(listener string, p page) {
	socket := d.openWebSocket(listener, p)
	if socket == nil {
		return
	}
	_, err := wsutil.ReadServerBinary(socket) // validates the connection
	check(d.t, err)

	encaps, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	encaps = proto.EndEncapsulation(proto.AppendString(encaps, "new"), start)
	create := proto.Request{ID: 1, Identity: proto.Identity{Category: "IceStorm", Name: "TopicManager"},
		Operation: []byte("create"), Encaps: encaps}
	check(d.t, wsutil.WriteClientMessage(socket, ws.OpBinary, proto.AppendRequest(nil, &create)))
	_, err = wsutil.ReadServerBinary(socket)
	check(d.t, err)
}
