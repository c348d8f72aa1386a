package access

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
	"floe/transport/http/client"
)

// These addresses exist only in the test's network namespace.
const (
	nodeIP       = "10.9.0.1"
	insideRange  = "10.9.1.0/24"
	outsideRange = "198.51.100.0/24"
	sinkEndpoint = "tcp -h " + nodeIP + " -p 9000"
)

var places = map[string]string{"loopback": "127.0.0.1", "inside": "10.9.1.7", "outside": "198.51.100.7"}

var ports = map[string]string{
	"peer": "7400", "http": "7480", "metrics": "7481", "nats": "4222", "nats-ws": "4223", "nbi": "3800",
	"ice": "10000", "ice-ssl": "10001", "ice-ws": "10002", "ice-wss": "10003",
	"rmr": "4560", "rtg": "4561", "rmr-topics": "4563",
}

// iceTransports maps each Ice listener to the transport of its endpoints.
var iceTransports = map[string]string{"ice": "tcp", "ice-ssl": "ssl", "ice-ws": "ws", "ice-wss": "wss"}

// host is a node beyond loopback with the topic T, and the means to see what its clients achieve.
type host struct {
	*site
	clients map[string]principal // by their names in the table
	place   string               // where new connections come from
	proxies map[string]iceProxies

	api    *client.Client // the administrator's
	events *client.Stream // all events of T
	// sink is the Ice object that clients subscribe. It is nil if the listener ice is closed.
	sink *peers.Subscriber
}

// iceProxies are the proxies through which the clients of one listener use T.
type iceProxies struct{ topic, publisher string }

func startHost(t *testing.T, u setup) *host {
	for _, ip := range []string{nodeIP, places["inside"], places["outside"]} {
		harness.RunTool(t, "ip", "address", "add", ip+"/32", "dev", "lo")
	}
	h := &host{site: &site{Node: floetest.NewNode(t, "n1"), t: t, root: principal{cert: "cluster"}}}
	h.IP = nodeIP
	h.connectFrom("loopback")
	h.issueCertificates()

	if u.chart != "" {
		h.useChart(u.chart)
	} else {
		h.openAllListeners(u.ownList)
	}
	h.Start()
	h.awaitReady()
	h.admin("create", "T", "idle")
	h.admin("routes", "load", harness.TempFile(t, "newrt|start\nmse|500|-1|topic:T\nnewrt|end|1\n"))
	h.addClients()

	if conn, err := net.Dial("tcp", h.address("ice")); err == nil { // also if the setup wants it closed
		conn.Close()
		// A subscriber starts only with a subscription. The chart's proxies have a name that does not resolve here.
		h.sink = peers.Subscribe(t, h.iceAt(h.endpoint("ice"), principal{}), peers.CPP, "idle", "--identity", "sink", "--any",
			"--endpoints", sinkEndpoint, "--topic-endpoints", h.endpoint("ice"))
	}
	h.proxies = map[string]iceProxies{}
	for listener := range iceTransports {
		h.proxies[listener] = h.directProxies(listener)
		if u.restart {
			h.proxies[listener] = h.proxiesGivenBy(listener)
		}
	}

	if u.deny {
		h.admin("access", "default", "deny")
	}
	if u.restart {
		h.Stop()
		h.Start()
		h.awaitReady()
	}

	h.api = h.http(h.root)
	events, err := h.api.Subscribe(t.Context(), []string{"T"})
	check(t, err)
	t.Cleanup(func() { events.Close() })
	h.events = events
	return h
}

// connectFrom sets the source address of all new connections to the node. A route does that even for the proxies that
// an Ice client receives, which ignore Ice.Default.SourceAddress.
func (h *host) connectFrom(place string) {
	if place != h.place {
		harness.RunTool(h.t, "ip", "route", "replace", "local", nodeIP, "dev", "lo", "table", "local", "src", places[place])
		h.place = place
	}
}

// issueCertificates makes the revoked and the foreign certificate those of nodes, which every TLS listener would
// otherwise admit. The foreign CA claims the same cluster name.
func (h *host) issueCertificates() {
	signed := [][]string{{"node", "--id", "n1", "--host", nodeIP}, {"node", "--id", "node"}, {"node", "--id", "revoked"}}
	for _, role := range []string{"read", "publish", "operate", "cluster"} {
		signed = append(signed, []string{"client", "--name", role, "--role", role})
	}
	h.certs = floetest.Certs(h.t, "demo", signed...)

	other := floetest.Certs(h.t, "demo", []string{"node", "--id", "foreign"})
	for _, file := range []string{"foreign.crt", "foreign.key"} {
		check(h.t, os.Rename(filepath.Join(other, file), filepath.Join(h.certs, file)))
	}
}

func (h *host) addClients() {
	h.clients = map[string]principal{"none": {}}
	for _, name := range []string{"read", "publish", "operate", "cluster", "node", "revoked", "foreign"} {
		h.clients["cert:"+name] = principal{cert: name}
	}
	for _, role := range []string{"read", "publish", "operate"} {
		h.clients["token:"+role] = h.addToken(role, "--role", role)
	}
	h.clients["token:removed"] = h.addToken("removed", "--role", "operate")

	h.admin("token", "remove", "removed")
	h.admin("cert", "revoke", h.files(h.clients["cert:revoked"]).Cert)
}

func (h *host) openAllListeners(ownList string) {
	allowFrom := insideRange
	if ownList != "" {
		allowFrom += "; " + ownList + "=" + outsideRange
	}
	h.Flags = append(floetest.WithCerts(h.certs, "n1"), "--allow-from", allowFrom)
	for listener, port := range ports {
		h.Flags = append(h.Flags, "--"+listener, ":"+port)
	}
}

func needHelm(t *testing.T) {
	_, notInstalled := os.Stat("../../../out/helm/bin/helm")
	if _, notOnPath := exec.LookPath("helm"); notInstalled != nil && notOnPath != nil {
		needs.Missing(t, "Helm, which scripts/helm installs")
	}
}

// useChart gives the node the flags and variables of a pod. Like the kubelet, it fills in the pod's name, address and
// secrets.
func (h *host) useChart(values string) {
	helm := exec.Command("../../helm", "template", "floe", "../../deploy/helm/floe", "--kubeconfig", os.DevNull,
		"--show-only", "templates/statefulset.yaml", "--set", values)
	helm.Stderr = h.t.Output()
	manifest, err := helm.Output()
	check(h.t, err)

	filled := strings.NewReplacer("$(POD_NAME)", h.ID, "$(POD_IP)", h.IP, "/secrets/tls", h.certs,
		"/secrets/gossip/key", filepath.Join(h.certs, "secret"), "/secrets/join-tokens", h.t.TempDir(),
	).Replace(string(manifest))
	var statefulSet struct {
		Spec struct {
			Template struct {
				Spec struct {
					Containers []struct {
						Args []string
						Env  []struct{ Name, Value string }
					}
				}
			}
		}
	}
	check(h.t, yaml.Unmarshal([]byte(filled), &statefulSet))

	container := statefulSet.Spec.Template.Spec.Containers[0]
	h.Flags = container.Args[1:] // after "start"
	for _, variable := range container.Env {
		h.Env = append(h.Env, variable.Name+"="+variable.Value)
	}
}

func (h *host) address(listener string) string { return net.JoinHostPort(h.IP, ports[listener]) }

func (h *host) endpoint(listener string) string {
	return harness.Endpoint(iceTransports[listener], h.IP, ports[listener])
}

// directProxies returns proxies that anyone can write down, so that a refusal by the topic manager hides nothing.
func (h *host) directProxies(listener string) iceProxies {
	return iceProxies{
		topic:     "IceStorm/topic.T:" + h.endpoint(listener),
		publisher: "IceStorm/T.publish:" + h.endpoint(listener),
	}
}

func (h *host) proxiesGivenBy(listener string) iceProxies {
	lines, exit := peers.Call(h.t, h.iceAt(h.endpoint(listener), h.root), "proxies", "T")
	if exit != 0 {
		h.t.Fatalf("the proxies of T at %s: %q", listener, lines)
	}

	given := map[string]string{}
	for _, line := range lines {
		kind, proxy, _ := strings.Cut(line, " ")
		given[kind] = proxy
	}
	return iceProxies{topic: given["topic"], publisher: given["publisher"]}
}
