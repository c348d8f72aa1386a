// Package access decides what a client may do with topics. Every protocol adapter asks it, and so does the state
// machine. It uses no clock, socket or disk.
//
// A [Table] holds the cluster's grants. [Table.For] finds the [Permissions] of a [Client], which make the decisions.
// Start reading at table.go; DESIGN.md has the invariants.
package access

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"floe/topics/subject"
)

// Limits of the grants. Replicas must agree on them, so they can change only with the cluster version.
const (
	// MaxGrants is the maximum number of grants in a cluster.
	MaxGrants = 4096
	// MaxPatterns is the maximum number of patterns for one action of one grant.
	MaxPatterns = 100
	// maxPattern is the maximum length of a pattern in bytes. It fits the subject of any topic.
	maxPattern = 768
	// maxName is the maximum length of a certificate's name in bytes.
	maxName = 256
)

// Action is something that a grant can permit on a topic.
type Action string

// The actions.
const (
	// Publish sends events to a topic, directly or over a link.
	Publish Action = "publish"
	// Subscribe receives the events of a topic.
	Subscribe Action = "subscribe"
	// Manage creates and destroys a topic, changes its outgoing links and removes its subscribers.
	Manage Action = "manage"
	// See finds a topic in lists and in the history. Each of the three actions above implies it.
	See Action = "see"
	// Administer covers everything that is not about one topic, such as routes and tokens. No grant permits it.
	Administer Action = "administer"
)

// Anonymous is the principal of a client that has no credentials and is in no address range with a grant.
const Anonymous = "anonymous"

// The prefixes of the principals that have credentials.
const (
	tokenPrefix   = "token:"
	certPrefix    = "cert:"
	clusterPrefix = "cluster:"
)

// Token returns the principal of the token with that name.
func Token(name string) string { return tokenPrefix + name }

// TokenName reverses [Token]. It reports false for any other kind of principal.
func TokenName(who string) (string, bool) { return strings.CutPrefix(who, tokenPrefix) }

// Certificate returns the principal of the certificates with that common name.
func Certificate(name string) string { return certPrefix + strings.ReplaceAll(name, " ", "-") }

// IsCertificate reports whether who is the principal of a certificate.
func IsCertificate(who string) bool { return strings.HasPrefix(who, certPrefix) }

// Cluster returns the principal of another floe cluster that sends events over mutual TLS. name is the cluster name in
// its node certificates.
func Cluster(name string) string { return clusterPrefix + name }

// IsCluster reports whether who is the principal of another cluster.
func IsCluster(who string) bool { return strings.HasPrefix(who, clusterPrefix) }

// Grant lists, as NATS patterns, the topics on which one principal may perform each action.
type Grant struct {
	// Who is the principal, in the form that [ParsePrincipal] returns.
	Who       string   `codec:"w"`
	Publish   []string `codec:"p,omitempty"`
	Subscribe []string `codec:"s,omitempty"`
	Manage    []string `codec:"m,omitempty"`
}

// Patterns returns the patterns that the grant lists for an action.
func (g *Grant) Patterns(a Action) []string {
	switch a {
	case Publish:
		return g.Publish
	case Subscribe:
		return g.Subscribe
	case Manage:
		return g.Manage
	}
	return nil
}

// Check returns an error if the principal is not in its canonical form, or a pattern is invalid.
func (g *Grant) Check() error {
	who, err := ParsePrincipal(g.Who)
	if err != nil {
		return err
	}
	if who != g.Who {
		return fmt.Errorf("the principal %q must be written %q", g.Who, who)
	}
	for _, a := range []Action{Publish, Subscribe, Manage} {
		if n := len(g.Patterns(a)); n > MaxPatterns {
			return fmt.Errorf("%d patterns for %s; the limit is %d", n, a, MaxPatterns)
		}
		for _, pattern := range g.Patterns(a) {
			if err := checkPattern(pattern); err != nil {
				return fmt.Errorf("%s pattern %.100q: %w", a, pattern, err)
			}
		}
	}
	return nil
}

func checkPattern(pattern string) error {
	switch {
	case len(pattern) > maxPattern:
		return fmt.Errorf("it is longer than %d bytes", maxPattern)
	case !utf8.ValidString(pattern):
		return errors.New("it is not valid UTF-8")
	case strings.ContainsFunc(pattern, func(r rune) bool { return r <= ' ' || r == 0x7f }):
		return errors.New("write a space or a control character as %XX, such as %20")
	case !subject.ValidPattern(pattern):
		return errors.New("the parts between dots must not be empty, and > must be the last")
	}
	return nil
}

var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// ParsePrincipal returns the canonical form of a principal: token:NAME, cert:NAME, cluster:NAME, an address range or
// "anonymous". A single address becomes the range that contains only itself.
func ParsePrincipal(text string) (string, error) {
	kind, name, _ := strings.Cut(text, ":")
	if kind += ":"; (kind == tokenPrefix || kind == clusterPrefix) && validName.MatchString(name) || text == Anonymous {
		return text, nil
	}
	if kind == certPrefix && name != "" && len(name) <= maxName &&
		utf8.ValidString(name) && !strings.ContainsFunc(name, unicode.IsControl) {
		return Certificate(name), nil
	}
	if p, ok := parseRange(text); ok {
		return p.String(), nil
	}
	return "", fmt.Errorf("principal %.100q must be token:NAME, cert:NAME, cluster:NAME, "+
		"an address range such as 10.0.5.0/24, or %s", text, Anonymous)
}

// parseRange parses a range or an address. It converts IPv4-mapped ranges, because clients' addresses are unmapped too.
func parseRange(text string) (netip.Prefix, bool) {
	p, err := netip.ParsePrefix(text)
	if addr, single := netip.ParseAddr(text); single == nil {
		p, err = addr.Prefix(addr.BitLen())
	}
	if p = p.Masked(); p.Addr().Is4In6() {
		p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-96)
	}
	return p, err == nil
}

// clone returns a copy that shares no memory with g.
func (g Grant) clone() Grant {
	g.Publish, g.Subscribe, g.Manage = slices.Clone(g.Publish), slices.Clone(g.Subscribe), slices.Clone(g.Manage)
	return g
}
