package deploy

import (
	"fmt"
	"strings"
	"testing"
)

// testLinks links two installations in both directions. Each reaches only the other's Service floe-links.
func testLinks(t *testing.T, east *namespace) {
	if !east.local {
		t.Skip("needs the node's firewall")
	}
	west := east.newNamespace(t)
	east.installWithTLS()
	west.installWithTLS()
	addresses := map[*namespace]string{east: "10.98.0.1", west: "10.98.0.2"}
	others := map[*namespace]*namespace{east: west, west: east}
	for site, other := range others {
		write(t, site.dir, "other-site/ca.crt", read(t, other.dir, "certs/ca.crt"))
		site.exposeLinks(addresses[site])
	}
	for site := range others {
		site.awaitVoters(3)
		site.mustFloe("floe-0", "create", "Out", "In")
	}
	separate(east, west)
	for site, other := range others {
		site.mustFloe("floe-0", "clusters", "add", "other", addresses[other]+":7400")
		site.mustFloe("floe-0", "link", "Out", "other/In")
		site.ice = startIceStreamBetween(t, site.iceClients("Out"), other.iceClients("In"))
	}
	east.ice.check(t, "east to west", 0)
	west.ice.check(t, "west to east", 0)

	west.must("rollout", "restart", "statefulset/floe")
	west.awaitVoters(3)
	separate(east, west) // the pods have new addresses
	east.ice.check(t, "restart of the receiving site", 0)
	west.ice.check(t, "restart of the sending site", 0)
	east.awaitVoters(3)
}

// exposeLinks follows the federation page. Meanwhile it assigns the Service's external address, as a cloud's controller
// would. kube-proxy then balances the connections to that address.
func (n *namespace) exposeLinks(address string) {
	n.t.Helper()
	assigned := make(chan error, 1)
	go func() {
		_, err := n.shell(fmt.Sprintf(`kubectl wait --for=create service/floe-links --timeout=5m
kubectl patch service/floe-links --subresource=status -p '{"status":{"loadBalancer":{"ingress":[{"ip":%q}]}}}'`, address))
		assigned <- err
	}()
	service := n.section("federation.md", "Link through one address").run("create secret", "helm upgrade", "get service")
	must(n.t, <-assigned)
	wantText(n.t, "the Service", service, address)
}

// separate drops the packets between the present pods of two sites, except for those that pass through a Service.
func separate(a, b *namespace) {
	t := a.t
	t.Helper()
	addresses := func(n *namespace) string {
		return strings.ReplaceAll(n.get("pods", "{.items[*].status.podIP}"), " ", ",")
	}
	for from, to := range map[*namespace]*namespace{a: b, b: a} {
		rule := []string{"FORWARD", "--table", "mangle", "-s", addresses(from), "-d", addresses(to),
			"-m", "conntrack", "!", "--ctstate", "DNAT", "-j", "DROP"}
		run(t, "iptables", append([]string{"--wait", "--insert"}, rule...)...)
		t.Cleanup(func() { run(t, "iptables", append([]string{"--wait", "--delete"}, rule...)...) })
	}
	_, err := a.try("exec", "tools", "--", "curl", "-sS", "-m", "1", b.get("pod/floe-0", "{.status.podIP}")+":7481")
	wantText(t, "the error of a direct connection", fmt.Sprint(err), "curl: (28)")
}
