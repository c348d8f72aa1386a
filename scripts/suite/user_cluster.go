package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/workload"
	"floe/transport/certs"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/ice/proto"
)

// userCluster describes a cluster that the user started.
type userCluster struct {
	// addresses holds the HTTP addresses of --addr. It is nil if the run starts its own cluster.
	addresses  []string
	hook       nemesis.Hook
	clientHost string
	tokenFile  string
	tls        certs.Files

	// discover sets the remaining fields, and the nodes of the hook. verbs holds the faults that the hook supports.
	verbs   []string
	nodes   []workload.Node
	version string
}

func (u *userCluster) declare(f *flag.FlagSet) {
	f.Func("addr", "", func(text string) error {
		u.addresses = nil
		for address := range strings.SplitSeq(text, ",") {
			address = strings.TrimSuffix(strings.TrimSpace(address), "/")
			scheme, host := client.SplitAddress(address)
			_, _, err := net.SplitHostPort(host)
			if err != nil || !slices.Contains([]string{"", "http", "https"}, scheme) {
				return errors.New("want the HTTP addresses of the nodes, such as 10.0.0.1:7480,10.0.0.2:7480")
			}
			u.addresses = append(u.addresses, address)
		}
		return nil
	})
	f.Func("client-host", "", func(text string) error {
		u.clientHost = text
		_, err := netip.ParseAddr(text)
		return err
	})
	f.StringVar(&u.hook.Command, "hook", "", "")
	f.StringVar(&u.tokenFile, "token-file", os.Getenv("FLOE_TOKEN_FILE"), "")
	f.StringVar(&u.tls.CA, "tls-ca", os.Getenv("FLOE_TLS_CA"), "")
	f.StringVar(&u.tls.Cert, "tls-cert", os.Getenv("FLOE_TLS_CERT"), "")
	f.StringVar(&u.tls.Key, "tls-key", os.Getenv("FLOE_TLS_KEY"), "")
	u.hook.Dir = callerDir()
}

// repeat calls add for each flag that has a value.
func (u *userCluster) repeat(add func(name string, value any)) {
	add("addr", strings.Join(u.addresses, ","))
	for i, value := range []string{u.hook.Command, u.clientHost, u.tokenFile, u.tls.CA, u.tls.Cert, u.tls.Key} {
		if value != "" {
			add(userFlags[i], value)
		}
	}
}

// credentials returns a node that has only the user's TLS configuration and token.
func (u *userCluster) credentials() (n workload.Node, err error) {
	switch {
	case (u.tls.Cert == "") != (u.tls.Key == ""):
		return n, errors.New("--tls-cert and --tls-key go together")
	case u.tls.CA == "" && u.tls.Cert != "":
		return n, errors.New("--tls-cert needs --tls-ca, the cluster's CA")
	case u.tls.CA != "":
		files := certs.Files{CA: userPath(u.tls.CA), Cert: userPath(u.tls.Cert), Key: userPath(u.tls.Key)}
		if n.TLS, err = certs.Client(files); err != nil {
			return n, err
		}
	}
	n.Token = strings.TrimSpace(os.Getenv("FLOE_TOKEN"))
	if u.tokenFile == "" {
		return n, nil
	}
	text, err := os.ReadFile(userPath(u.tokenFile))
	if err != nil {
		return n, fmt.Errorf("--token-file: %w", err)
	}
	words := strings.Fields(strings.TrimPrefix(string(text), "\ufeff"))
	if len(words) != 1 {
		return n, fmt.Errorf("--token-file %s: expected one line with a token", u.tokenFile)
	}
	n.Token = words[0]
	return n, nil
}

// discover finds all members and their listeners, and what the hook supports. It changes nothing.
func (u *userCluster) discover(ctx context.Context) error {
	base, err := u.credentials()
	if err != nil {
		return &inputError{err}
	}
	var first api.Status
	for i, address := range u.addresses {
		n, s, err := identify(ctx, base, address)
		if i == 0 {
			first = s
		}
		switch {
		case err != nil:
			return err
		case s.ClusterID != first.ClusterID:
			return fmt.Errorf("%s and %s belong to different clusters", u.addresses[0], address)
		case !slices.ContainsFunc(first.Members, func(m api.Member) bool { return m.ID == s.Node }):
			return fmt.Errorf("%s at %s is not a member of the cluster", s.Node, address)
		case !u.has(n.Name):
			u.nodes = append(u.nodes, n)
		}
	}
	if u.hook.Command != "" {
		if u.verbs, err = u.hook.Verbs(ctx); err != nil {
			return err
		}
	}
	for _, m := range first.Members {
		if err := u.addMember(ctx, base, first, m); err != nil {
			return err
		}
	}
	nonVoters := slices.DeleteFunc(slices.Clone(u.nodes), func(n workload.Node) bool { return !n.NonVoter })
	u.nodes = append(slices.DeleteFunc(u.nodes, func(n workload.Node) bool { return n.NonVoter }), nonVoters...)
	for _, n := range u.nodes {
		u.hook.Nodes = append(u.hook.Nodes, n.Name)
	}
	u.version = first.Version
	return nil
}

func (u *userCluster) has(id string) bool {
	return slices.ContainsFunc(u.nodes, func(n workload.Node) bool { return n.Name == id })
}

// identify returns the node at an HTTP address, and its status.
func identify(ctx context.Context, n workload.Node, address string) (workload.Node, api.Status, error) {
	scheme, host := client.SplitAddress(address)
	n.HTTP = host
	switch {
	case scheme == "http":
		n.TLS = nil
	case scheme == "https" && n.TLS == nil:
		n.TLS = &tls.Config{MinVersion: tls.VersionTLS12} // with the system's root CAs
	}
	c := n.Client(client.Config{Stale: true})
	defer c.Close()
	s, err := c.Status(ctx)
	switch {
	case isKind(err, api.Unauthorized):
		return n, s, fmt.Errorf("%s: %w; the run needs the role operate", address, err)
	case err != nil:
		return n, s, err
	case s.ClusterID == "" || s.Digest == "":
		return n, s, fmt.Errorf("%s reports no state: it is in no cluster yet, or the credentials have a grant", address)
	}
	n.Name, n.Instance = s.Node, s.Instance
	return n, s, nil
}

// addMember sets the addresses of a member's listeners. It looks for a member that --addr omits at its advertised
// address.
func (u *userCluster) addMember(ctx context.Context, base workload.Node, cluster api.Status, m api.Member) error {
	host := ""
	if u.hook.Command != "" {
		var err error
		if host, err = u.hook.Address(ctx, m.ID); err != nil {
			return err
		}
	}
	listener := func(name string) string {
		for _, address := range m.Addresses[name] {
			if advertised, port, err := net.SplitHostPort(address); err == nil {
				return net.JoinHostPort(cmp.Or(host, advertised), port)
			}
		}
		return ""
	}
	if !u.has(m.ID) {
		base.TLS = u.nodes[0].TLS
		n, s, err := identify(ctx, base, listener("http"))
		if err != nil || s.Node != m.ID || s.ClusterID != cluster.ClusterID {
			return fmt.Errorf("the member %s does not respond at its advertised address %q: start it, or add "+
				"its HTTP address to --addr", m.ID, listener("http"))
		}
		u.nodes = append(u.nodes, n)
	}
	n := &u.nodes[slices.IndexFunc(u.nodes, func(n workload.Node) bool { return n.Name == m.ID })]
	n.NonVoter, n.NATS, n.RMR, n.RTG = !m.Voter, listener("nats"), listener("rmr"), listener("rtg")
	endpoints, _ := proto.ParseEndpoints(strings.Join(m.Addresses["ice"], ":")) // without any, Ice is left out
	if i := slices.IndexFunc(endpoints, func(e proto.Endpoint) bool { return e.Type == proto.EndpointTCP }); i >= 0 {
		n.IceHost, n.IcePort = cmp.Or(host, endpoints[i].Host), int(endpoints[i].Port)
	}
	return nil
}

// localAddress returns the address at which a node can reach this machine: --client-host, or else the source address of
// the route to the node.
func (u *userCluster) localAddress(n workload.Node) (string, error) {
	if u.clientHost != "" {
		return u.clientHost, nil
	}
	conn, err := net.Dial("udp", cmp.Or(n.Ice(), n.RMR, n.HTTP)) // sends nothing
	if err != nil {
		return "", err
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).IP.String(), nil
}
