package directory

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"floe/transport/clients"
	"floe/transport/http/api"
)

// kinds maps each kind of client to the field "kind" of the API.
var kinds = map[clients.Kind]string{
	clients.NATS: "connection", clients.HTTP: "stream", clients.Ice: "connection", clients.IceSubscriber: "subscriber",
	clients.RMR: "connection", clients.RMREndpoint: "endpoint", clients.RMRControl: "control", clients.Group: "group",
}

func protocolOf(k clients.Kind) string {
	protocol, _, _ := strings.Cut(string(k), "-")
	return protocol
}

// key identifies a client in the cluster, and gives its position in a listing.
type key struct {
	// Backlog is 0 unless the listing is sorted by backlog.
	Backlog uint64 `json:",omitempty"`
	// Node is empty for an Ice subscriber or a group.
	Node string
	ID   clients.ID
}

func (k key) compare(other key) int {
	return cmp.Or(cmp.Compare(other.Backlog, k.Backlog), cmp.Compare(k.Node, other.Node),
		cmp.Compare(k.ID.Kind, other.ID.Kind), cmp.Compare(k.ID.Number, other.ID.Number))
}

// String returns the client's id in the API.
func (k key) String() string {
	if k.Node == "" {
		return k.ID.String()
	}
	return k.Node + "/" + k.ID.String()
}

// parseID reverses key.String.
func parseID(text string) (*key, error) {
	slash := strings.LastIndexByte(text, '/')
	k, local := &key{Node: text[:max(slash, 0)]}, text[slash+1:]
	hyphen := strings.LastIndexByte(local, '-')
	k.ID.Kind = clients.Kind(local[:max(hyphen, 0)])
	k.ID.Number, _ = strconv.ParseUint(local[hyphen+1:], 10, 64) // on an error, k.String() differs
	if kinds[k.ID.Kind] == "" || k.String() != text || (k.Node == "") != isReplicated(k.ID.Kind) {
		return nil, errorf(api.BadRequest, "%.100q is not the id of a client, such as n1/nats-2", text)
	}
	return k, nil
}

func (k key) cursor() string { return strconv.FormatUint(k.Backlog, 10) + ":" + k.String() }

// parseCursor reverses key.cursor.
func parseCursor(text string) (*key, error) {
	backlog, id, _ := strings.Cut(text, ":")
	k, err := parseID(id)
	if err == nil {
		k.Backlog, err = strconv.ParseUint(backlog, 10, 64)
	}
	if err != nil {
		return nil, errorf(api.BadRequest, `%.100q is not the "next" of a page of clients`, text)
	}
	return k, nil
}

// keysRequest selects a page of clients.
type keysRequest struct {
	View      view
	Protocols []string
	// Only, if set, selects one client. After is the last key of the previous page.
	Only, After *key
	ByBacklog   bool
	Limit       int
}

// keysReply is one node's part of a page.
type keysReply struct {
	// Keys holds the first keys after the cursor: one more than the limit, to show whether another page follows.
	Keys []key
	// Protocols counts the matching clients of all pages.
	Protocols map[string]int
	// SubscriberBacklogs holds the node's backlogs for Ice subscribers by serial, if they affect the order.
	SubscriberBacklogs map[uint64]uint64
}

// page collects the first keys of a listing, in memory that is proportional to the limit.
type page struct {
	keysReply
	request keysRequest
	// last, once set, is a key after which no other can be on the page.
	last *key
}

func newPage(r keysRequest) *page {
	return &page{request: r, keysReply: keysReply{Protocols: map[string]int{}}}
}

// match reports whether a client belongs to the listing, and whether the caller may see its counters.
func (p *page) match(node string, c clients.Client) (listed, counters bool) {
	r, id := &p.request, c.ID()
	if r.Only != nil && *r.Only != (key{Node: node, ID: id}) ||
		len(r.Protocols) > 0 && !slices.Contains(r.Protocols, protocolOf(id.Kind)) {
		return false, false
	}
	if r.View.Grant == nil && r.View.Match == "" {
		return true, true
	}
	seen := r.View.see(c)
	return seen.listed, seen.counters
}

// add counts a client, and considers it for the page.
func (p *page) add(k key) {
	p.Protocols[protocolOf(k.ID.Kind)]++
	if after := p.request.After; after == nil || k.compare(*after) > 0 {
		p.keep(k)
	}
}

func (p *page) merge(part keysReply) {
	for protocol, n := range part.Protocols {
		p.Protocols[protocol] += n
	}
	for _, k := range part.Keys {
		p.keep(k)
	}
}

func (p *page) keep(k key) {
	if p.last != nil && k.compare(*p.last) > 0 {
		return
	}
	if p.Keys = append(p.Keys, k); len(p.Keys) > 2*(p.request.Limit+1) {
		p.trim()
	}
}

// trim sorts the keys, and drops those that keysReply.Keys has no space for.
func (p *page) trim() {
	slices.SortFunc(p.Keys, key.compare)
	if limit := p.request.Limit; len(p.Keys) > limit {
		p.Keys, p.last = p.Keys[:limit+1], new(p.Keys[limit])
	}
}

// finish returns the keys of the page, and whether another page follows.
func (p *page) finish() (keys []key, more bool) {
	p.trim()
	keys = p.Keys[:min(len(p.Keys), p.request.Limit)]
	return keys, len(keys) > 0 && len(keys) < len(p.Keys)
}
