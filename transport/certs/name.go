package certs

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"floe/fsm"
	"floe/topics/access"
)

// scheme is the scheme of the URI that names a certificate's holder.
const scheme = "floe"

// Name identifies a certificate's holder: either a node or a client with a role.
type Name struct {
	// Cluster is the cluster name for which the CA was created.
	Cluster string
	// Node is the node id, or "" in a client certificate.
	Node string
	// Role determines a client's permissions. It is "" in a node certificate.
	Role fsm.Role
	// Person is the certificate's common name, used for display.
	Person string
}

// validPart matches valid cluster names and node ids.
var validPart = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// Check returns an error if n is invalid.
func (n Name) Check() error {
	switch {
	case !validPart.MatchString(n.Cluster):
		return fmt.Errorf("cluster name %q: 1 to 64 letters, digits, '.', '_' and '-' are allowed, a letter or digit first",
			n.Cluster)
	case (n.Node == "") == (n.Role == ""):
		return errors.New("a certificate is either for a node or for a role")
	case n.Node != "" && !validPart.MatchString(n.Node):
		return fmt.Errorf("node id %q: 1 to 64 letters, digits, '.', '_' and '-' are allowed, a letter or digit first",
			n.Node)
	case n.Node == "":
		_, err := fsm.ParseRole(string(n.Role))
		return err
	}
	return nil
}

// URI returns the name as it is encoded in the certificate.
func (n Name) URI() *url.URL {
	path := "/role/" + string(n.Role)
	if n.Node != "" {
		path = "/node/" + n.Node
	}
	return &url.URL{Scheme: scheme, Host: n.Cluster, Path: path}
}

// String returns a human-readable name, as used in audit logs.
func (n Name) String() string {
	if n.Node != "" {
		return "node " + n.Node
	}
	return fmt.Sprintf("%s (%s)", n.Person, n.Role)
}

// Principal returns the name under which grants and the audit log refer to the holder.
func (n Name) Principal() string { return access.Certificate(cmp.Or(n.Person, n.String())) }

// Rights returns the holder's role. A node has every permission, because it could write to the Raft log anyway.
func (n Name) Rights() fsm.Role {
	if n.Node != "" {
		return fsm.RoleCluster
	}
	return n.Role
}

// ErrNoName means that a certificate has no floe URI.
var ErrNoName = errors.New("the certificate names no node and no role of a floe cluster " +
	"(a URI such as floe://CLUSTER/node/ID)")

// NameOf returns the holder that cert names. It returns ErrNoName if there is no floe URI, and another error if there
// are several or the URI is invalid.
func NameOf(cert *x509.Certificate) (Name, error) {
	var found *url.URL
	for _, u := range cert.URIs {
		if u.Scheme != scheme {
			continue
		}
		if found != nil {
			return Name{}, errors.New("the certificate has two floe names")
		}
		found = u
	}
	if found == nil {
		return Name{}, ErrNoName
	}
	name := Name{Cluster: found.Host, Person: cert.Subject.CommonName}
	switch kind, rest, _ := strings.Cut(strings.TrimPrefix(found.Path, "/"), "/"); kind {
	case "node":
		name.Node = rest
	case "role":
		name.Role = fsm.Role(rest)
	}
	if err := name.Check(); err != nil || name.URI().String() != found.String() {
		return Name{}, fmt.Errorf("the certificate's name %q identifies neither a node nor a role", found)
	}
	return name, nil
}
