package ice

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"floe/fsm"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
	"floe/transport/seldom"
)

// publishing is the name by which rules refer to events, whose actual operation names are arbitrary.
const publishing = "publish"

// categories maps each category that a rule may name to its operations.
var categories = map[string][]string{
	"read": {"getName", "getPublisher", "getNonReplicatedPublisher", "getLinkInfoSeq", "getSubscribers",
		"getLinkProxy", "retrieve", "retrieveAll", "getSliceChecksums", "getReplicaNode", "reap"},
	publishing:  {publishing, "forward"},
	"subscribe": {"subscribeAndGetPublisher", "unsubscribe"},
	"change":    {"create", "createOrRetrieve", "destroy", "link", "unlink"},
}

// categoryNames lists the categories in the order used in messages.
var categoryNames = []string{"read", publishing, "subscribe", "change"}

// categoryOf maps an operation to its category.
var categoryOf = func() map[string]string {
	of := map[string]string{}
	for word, operations := range categories {
		for _, o := range operations {
			of[o] = word
		}
	}
	return of
}()

// Access is an immutable set of rules about which clients may call which Ice operations. An operation without a rule is
// open to every client, so the zero value allows everything.
type Access struct {
	text  string
	rules map[string]callers // by operation
}

// callers is the set of clients that a rule admits.
type callers struct {
	anyClient   bool
	certificate bool     // any client with a verified certificate
	names       []string // common names of certificates
	ranges      []netip.Prefix
}

// ParseAccess parses rules of the form WHAT[,WHAT]=WHO[,WHO], separated by semicolons. WHAT is an IceStorm operation or
// one of the categories read, publish, subscribe and change. A rule for an operation overrides the rule for its
// category. WHO is any, none, a CIDR range, cert for any client with a certificate, or cert:NAME for the certificate
// with that common name.
func ParseAccess(text string) (Access, error) {
	a := Access{text: text, rules: map[string]callers{}}
	if strings.TrimSpace(text) == "" {
		return Access{}, nil
	}
	exact := map[string]callers{}
	for rule := range strings.SplitSeq(text, ";") {
		what, who, ok := strings.Cut(rule, "=")
		if !ok {
			return Access{}, fmt.Errorf("rule %q: expected WHAT=WHO", strings.TrimSpace(rule))
		}
		c, err := parseCallers(who)
		if err != nil {
			return Access{}, fmt.Errorf("rule %q: %w", strings.TrimSpace(rule), err)
		}
		for word := range strings.SplitSeq(what, ",") {
			word = strings.TrimSpace(word)
			into, operations := a.rules, categories[word]
			if operations == nil {
				into, operations = exact, []string{word}
			}
			for _, o := range operations {
				if _, twice := into[o]; twice {
					return Access{}, fmt.Errorf("duplicate rule for %s", word)
				}
				if categoryOf[o] == "" {
					return Access{}, fmt.Errorf("rule %q: %q is neither an operation of IceStorm nor one of %s",
						strings.TrimSpace(rule), o, strings.Join(categoryNames, ", "))
				}
				into[o] = c
			}
		}
	}
	maps.Copy(a.rules, exact)
	return a, nil
}

func parseCallers(text string) (callers, error) {
	var c callers
	for who := range strings.SplitSeq(text, ",") {
		who = strings.TrimSpace(who)
		name, named := strings.CutPrefix(who, "cert:")
		switch {
		case who == "any":
			c.anyClient = true
		case who == "none":
		case who == "cert":
			c.certificate = true
		case named && name != "":
			c.names = append(c.names, name)
		default:
			p, err := netip.ParsePrefix(who)
			if err != nil {
				return c, fmt.Errorf("%q must be any, none, cert, cert:NAME or a range such as 10.0.0.0/8", who)
			}
			c.ranges = append(c.ranges, p.Masked())
		}
	}
	return c, nil
}

// String returns the rules as they were written.
func (a Access) String() string { return a.text }

// Certificates reports whether any rule depends on client certificates.
func (a Access) Certificates() bool {
	for _, c := range a.rules {
		if c.certificate || len(c.names) > 0 {
			return true
		}
	}
	return false
}

// admits reports whether the client of r is in the set.
func (c *callers) admits(r *server.Request) bool {
	if c.anyClient {
		return true
	}
	if name, shown := r.Certificate(); shown && (c.certificate || slices.Contains(c.names, name)) {
		return true
	}
	from := r.From()
	return slices.ContainsFunc(c.ranges, func(p netip.Prefix) bool { return p.Contains(from) })
}

// allow returns an error if the access rules forbid r.
func (svc *Service) allow(r *server.Request, s server.Servant) error {
	operation := string(r.Operation)
	switch s.(type) {
	case *publisher, *privatePublisher:
		operation = publishing
	}
	return svc.allowOperation(r, operation)
}

// allowSubscriber applies the rules for the operations of an object of this cluster, if a subscriber is named like one.
// A node would call it with its own address and certificate, and an event can name any operation.
func (svc *Service) allowSubscriber(r *server.Request, subscriber proto.Identity) error {
	for _, operation := range operationsOf(svc.cluster.View(), subscriber) {
		if err := svc.allowOperation(r, operation); err != nil {
			return err
		}
	}
	return nil
}

// operationsOf returns the operations of the object that has, or could get, an identity in this cluster.
func operationsOf(v *fsm.View, id proto.Identity) []string {
	switch {
	case id.Category == v.ClusterID && v.ClusterID != "":
		return []string{"forward"}
	case id.Category != v.Graph.Instance():
		return nil
	case id.Name == managerName:
		return slices.Sorted(maps.Keys(managerType.Operations))
	case strings.HasPrefix(id.Name, topicPrefix): // also a subscriber's own publisher, or an object of a topic with that prefix
		return slices.Concat(slices.Sorted(maps.Keys(topicOperations())), categories[publishing])
	case strings.HasSuffix(id.Name, publishSuffix):
		return []string{publishing}
	case strings.HasSuffix(id.Name, linkSuffix):
		return []string{"forward"}
	}
	return nil
}

func (svc *Service) allowOperation(r *server.Request, operation string) error {
	c, ruled := svc.config.Access.rules[operation]
	if !ruled || c.admits(r) {
		return nil
	}
	svc.refusals.add(svc, operation, r.Peer())
	text := fmt.Sprintf("%s is not allowed for %s: see this node's --ice-allow", operation, caller(r))
	return unknownException(text)
}

// caller identifies the client of r in audit logs and error messages.
func caller(r *server.Request) string {
	if who := r.Access().Current().Client.Name; who != "" {
		return r.Peer() + " " + who
	}
	return r.Peer()
}

// refusals counts refused requests by category, and logs them at a limited rate.
type refusals struct {
	counts [4]atomic.Uint64 // indexed like categoryNames
	logged seldom.Lines[string]
}

func (x *refusals) add(svc *Service, operation, peer string) {
	x.counts[slices.Index(categoryNames, categoryOf[operation])].Add(1)
	const message = "request refused by --ice-allow"
	if withheld, ok := x.logged.May(message, "", time.Now()); ok {
		svc.log.Warn(message, "operation", operation, "peer", peer, "suppressed", withheld)
	}
}

// Refused returns the number of requests that Config.Access has rejected, by category of operation.
func (svc *Service) Refused() map[string]uint64 {
	by := map[string]uint64{}
	for i, word := range categoryNames {
		by[word] = svc.refusals.counts[i].Load()
	}
	return by
}
