package http

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"floe/fsm"
	"floe/topics/access"
	"floe/topics/subject"
	"floe/transport/certs"
	"floe/transport/http/internal/nearnames"
)

// Principals tells which principals exist outside the replicated state. Its methods have their own short time limits.
type Principals interface {
	// Certificates returns the certificates that clients have presented to the running nodes, and maps the id of each
	// node's own certificate to that node.
	Certificates(ctx context.Context) (clients []certs.Holder, nodes map[string]string)
	// Clusters maps the names of the other clusters, as links show them, to the names in their certificates. That is ""
	// for a cluster that sends without TLS.
	Clusters(ctx context.Context) map[string]string
}

// census is what one request knows about the principals. It asks other nodes only when necessary.
type census struct {
	view         *fsm.View
	certificates func() (clients []certs.Holder, nodes map[string]string)
	clusters     func() map[string]string
	members      func() []certs.Member
	// holders maps the principals of certificates to their highest roles.
	holders func() map[string]fsm.Role
}

func (s *grantService) census(ctx context.Context, v *fsm.View) *census {
	c := &census{view: v}
	c.certificates = sync.OnceValues(func() ([]certs.Holder, map[string]string) { return s.principals.Certificates(ctx) })
	c.clusters = sync.OnceValue(func() map[string]string { return s.principals.Clusters(ctx) })
	c.members = sync.OnceValue(func() []certs.Member { return s.memberCertificates(ctx) })
	c.holders = sync.OnceValue(c.findHolders)
	return c
}

func (c *census) findHolders() map[string]fsm.Role {
	roles := map[string]fsm.Role{}
	for t := range c.view.Graph.WithReceivers() {
		for _, s := range t.Subscriptions {
			if access.IsCertificate(s.Owner) {
				roles[s.Owner] = ""
			}
		}
	}
	seen, _ := c.certificates()
	for _, h := range seen {
		valid := !c.view.Grants.Revokes(h.Principal, h.Credential) && time.Now().Unix() < h.Ends
		if had := roles[h.Principal]; valid && (had == "" || h.Role.Includes(had)) {
			roles[h.Principal] = h.Role
		}
	}
	return roles
}

// role returns the highest role of a principal, if it has any, and whether the principal is known.
func (c *census) role(who string) (role fsm.Role, known bool) {
	switch {
	case access.IsCertificate(who):
		role, known = c.holders()[who]
		return role, known
	case access.IsCluster(who):
		return "", slices.Contains(c.clusterPrincipals(), who)
	}
	if i := slices.IndexFunc(c.view.Tokens, func(t fsm.Token) bool { return access.Token(t.Name) == who }); i >= 0 {
		role = c.view.Tokens[i].Role
	}
	return role, true
}

func (c *census) clusterPrincipals() (all []string) {
	for _, name := range c.clusters() {
		if name != "" {
			all = append(all, access.Cluster(name))
		}
	}
	return all
}

// all returns the known principals other than ranges, sorted.
func (c *census) all() []string {
	all := slices.AppendSeq(append(c.clusterPrincipals(), access.Anonymous), maps.Keys(c.holders()))
	for _, t := range c.view.Tokens {
		if !t.Joins() && !t.Ended(time.Now()) {
			all = append(all, access.Token(t.Name))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// resolve returns the principal that is meant if who has the name under which a cluster is registered, and says so.
// Otherwise it returns who and "".
func (c *census) resolve(who string) (principal, note string) {
	name, isCluster := strings.CutPrefix(who, access.Cluster(""))
	if !isCluster || slices.Contains(c.clusterPrincipals(), who) {
		return who, ""
	}
	switch certName, registered := c.clusters()[name]; {
	case !registered:
		return who, ""
	case certName == "":
		return access.Anonymous, fmt.Sprintf("the cluster %s sends without TLS, so it is its address range or anonymous", name)
	default:
		return access.Cluster(certName), fmt.Sprintf("the cluster %s is the principal %s", name, access.Cluster(certName))
	}
}

// warnings describes what seems to be a mistake in a grant.
func (c *census) warnings(g access.Grant) (all []string) {
	role, known := c.role(g.Who)
	if _, isToken := access.TokenName(g.Who); isToken && role == "" { // a file may set it before the token exists
		all = append(all, g.Who+" matches no known principal: its grant applies once floe token add creates it")
	}
	if node := c.nodeNamed(g.Who); node != "" {
		all = append(all, fmt.Sprintf("%s is also the certificate of this cluster's node %s, so the grant limits commands that use that "+
			"certificate; give another holder its own name with floe cert client, or link another cluster with floe clusters add", g.Who, node))
	} else if !known {
		_, why := c.resolve(g.Who)
		if why == "" {
			why = "no running node has seen a valid certificate with that name"
			if near := nearnames.Of(g.Who, slices.Values(c.all())); near != "" {
				why += "; did you mean " + near + "?"
			}
		}
		all = append(all, g.Who+" matches no known principal: "+why)
	}
	for _, pattern := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(g.Publish, g.Subscribe, g.Manage)))) {
		if why := patternMistake(c.view, pattern); why != "" {
			all = append(all, fmt.Sprintf("the pattern %s of %s: %s", pattern, g.Who, why))
		}
	}
	return all
}

// nodeNamed returns a member whose certificate is the principal who, or "".
func (c *census) nodeNamed(who string) string {
	if !access.IsCertificate(who) {
		return ""
	}
	for _, m := range c.members() {
		if m.Principal == who {
			return m.Node
		}
	}
	return ""
}

// patternMistake explains a * or > that is not a wildcard, or returns "".
func patternMistake(v *fsm.View, pattern string) string {
	cluster, rest, _ := strings.Cut(pattern, "/")
	if _, registered := v.Cluster(cluster); registered {
		pattern = rest
	}
	if subject.HasFalseWildcard(pattern) {
		return subject.WildcardRule + ", or after CLUSTER/ for a registered cluster"
	}
	return ""
}
