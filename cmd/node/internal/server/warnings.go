package server

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"al.essio.dev/pkg/shellescape"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/topics/access"
	"floe/topics/brief"
	"floe/transport/http"
	"floe/transport/http/api"
	iceconfig "floe/transport/ice/config"
)

// listenerWarnings describes each listener through which another host can change something without credentials, and how
// to close it. It returns nothing while authentication is off, because the operator then expects no protection.
//
// The texts contain no address of this node, so that the status can merge the warnings of nodes with equal settings.
func (o *options) listenerWarnings(v *fsm.View) []string {
	if o.TLS.Cert == "" && !v.HasRights() {
		return nil
	}
	var warnings []string
	for _, name := range ListenerNames {
		from := o.remoteClients(name)
		if firstExternal(o.addresses(name)) == "" || len(from) == 0 {
			continue
		}
		if what, remedy := o.anonymousAccess(v, name, from); what != "" {
			if strings.HasPrefix(name, "ice") || name == "rmr-topics" {
				from = from.granted(v)
			}
			warnings = append(warnings, fmt.Sprintf("--%s accepts anonymous %s from %s; %s", name, what, from, remedy))
		}
	}
	return append(warnings, o.adminWarnings()...)
}

// anonymousAccess returns what clients without credentials can do through a listener, or "" if they can change nothing,
// and the flags or commands that stop them.
func (o *options) anonymousAccess(v *fsm.View, name string, from remoteRanges) (what, remedy string) {
	off := "close it with --" + name + " off"
	ownList := ", or give it its own hosts with --allow-from " + name + "=CIDR"
	if len(o.AllowFromFor[name]) > 0 {
		ownList = ""
	}
	needsCredentials := o.encrypted(name) || v.HasRights()
	switch name {
	case "peer":
		if !o.protected(name) {
			return "control of the cluster",
				"protect it with --tls-cert, --tls-key and --tls-ca, without --insecure=peer"
		}
	case "http", "nats", "nats-ws":
		changes := name == "http" && len(from.permitted(v, access.Manage)) > 0
		if !needsCredentials && (changes || len(from.permitted(v, access.Publish)) > 0) {
			what = "changes"
			if isNATS(name) {
				what = "events"
			}
			return what, "remove --insecure=" + insecureName(name) + ", or run floe token add root --role cluster"
		}
	case "ice", "ice-ws", "ice-ssl", "ice-wss":
		if usesIceTLS(name) && o.requiresCertificate(o.IceService.Communicator, name) {
			return "", ""
		}
		return o.anonymousIce(v, from, off)
	case "rmr": // grants do not cover messages between applications
		if o.messages.AllowsAny(from.reaches) {
			return "messages", off + ", or restrict it with --rmr-allow '*=none'"
		}
	case "rmr-topics":
		if open := from.permitted(v, access.Publish); len(open) > 0 && o.messages.AllowsAny(from.reaches) {
			return "events", off + ", or restrict it with --rmr-allow '*=none'" + grantRemedy(v, open)
		}
	case "rtg":
		return "registrations of RMR applications", off + ownList
	case "nbi":
		return "route changes", off + ownList
	}
	return "", ""
}

// anonymousIce is anonymousAccess for the Ice listeners.
func (o *options) anonymousIce(v *fsm.View, from remoteRanges, off string) (what, remedy string) {
	nouns := map[string]string{"change": "changes", "subscribe": "subscriptions", "publish": "events"}
	actions := map[string]access.Action{
		"change": access.Manage, "subscribe": access.Subscribe, "publish": access.Publish,
	}
	var open, principals []string
	for _, category := range o.access.Anonymous(from.reaches) {
		if permitted := from.permitted(v, actions[category]); len(permitted) > 0 {
			open, principals = append(open, nouns[category]), append(principals, permitted...)
		}
	}
	what = strings.Join(open, ", ")
	if i := strings.LastIndex(what, ", "); i >= 0 {
		what = what[:i] + " and" + what[i+1:]
	}
	who := "none"
	if files := o.iceTLSFiles(); files.Cert != "" && files.CA != "" {
		who = "cert"
	}
	return what, fmt.Sprintf("%s, or restrict it with --ice-allow 'change,subscribe,publish=%s'", off, who) +
		grantRemedy(v, principals)
}

// grantRemedy returns a clause with the commands that take all access from the principals.
func grantRemedy(v *fsm.View, principals []string) string {
	principals = slices.Compact(slices.Sorted(slices.Values(principals)))
	how := ", or run floe access grant "
	if slices.ContainsFunc(principals, func(who string) bool { return v.Grants.Of(who) != nil }) {
		how = ", or take the granted access away with floe access grant "
	}
	if len(principals) == 1 {
		return how + shellescape.Quote(principals[0])
	}
	return how + "for the " + nameSome("principal", principals)
}

// adminWarnings describes the endpoints of the Ice admin objects, through which a client can stop the process.
func (o *options) adminWarnings() (warnings []string) {
	if o.IceAdmin == nil {
		return nil
	}
	for _, adapter := range []iceconfig.Adapter{o.IceAdmin.Object, o.IceAdmin.Manager} {
		for _, e := range adapter.Endpoints {
			from := o.remoteClients(IceListener(e.Type))
			if firstExternal([]string{o.addressOf(e)}) == "" || len(from) == 0 ||
				e.Secure() && o.requiresCertificate(o.IceAdmin.Communicator, IceListener(e.Type)) {
				continue
			}
			warnings = append(warnings, fmt.Sprintf(
				"%s.Endpoints accepts anonymous shutdown requests from %s; close it with -h 127.0.0.1",
				adapter.Name, from))
			break
		}
	}
	return warnings
}

func usesIceTLS(listener string) bool { return listener == "ice-ssl" || listener == "ice-wss" }

// remoteRanges are address ranges that include other hosts.
type remoteRanges []netip.Prefix

var everyHost = remoteRanges{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")}

// remoteClients returns the ranges from which other hosts may connect to a listener.
func (o *options) remoteClients(name string) remoteRanges {
	return slices.DeleteFunc(slices.Clone(o.admittedRanges(name)), onlyLoopback)
}

func onlyLoopback(p netip.Prefix) bool { return p.Addr().IsLoopback() && p.Bits() >= 8 }

// reaches reports whether p includes another host that is in r.
func (r remoteRanges) reaches(p netip.Prefix) bool {
	return !onlyLoopback(p) && slices.ContainsFunc(r, p.Overlaps)
}

// permitted returns the principals in r that the grants let perform an action without credentials.
func (r remoteRanges) permitted(v *fsm.View, a access.Action) []string {
	return v.Grants.Reachable(r, a, onlyLoopback)
}

// granted returns the parts of r in which the grants give clients without credentials any access.
func (r remoteRanges) granted(v *fsm.View) (parts remoteRanges) {
	for _, within := range r {
		if !v.Grants.ForRange(within).None() {
			parts = append(parts, within)
			continue
		}
		for _, g := range v.Grants.Grants() {
			p, _ := netip.ParsePrefix(g.Who) // invalid for the other kinds of principal
			if p.Bits() > within.Bits() && (remoteRanges{within}).reaches(p) && !v.Grants.Of(g.Who).None() {
				parts = append(parts, p)
			}
		}
	}
	return parts
}

func (r remoteRanges) String() string {
	var texts []string
	for _, p := range r {
		if p.Bits() == 0 {
			return "any host"
		}
		texts = append(texts, p.String())
	}
	return brief.List(texts, 2*maxNamed)
}

// maxNamed limits the links or nodes that one warning names.
const maxNamed = 5

// linkWarnings describes the links that carry events to other clusters in plaintext.
func (n *Node) linkWarnings() []string {
	encrypted := n.federation.Encryption(context.Background()) // it has its own time limit
	if !slices.Contains(slices.Collect(maps.Values(encrypted)), false) {
		return nil
	}
	v := n.cluster.View()
	var links []string
	for t := range v.Graph.WithReceivers() {
		for _, l := range t.Links {
			if l.Remote == nil {
				continue
			}
			if yes, known := encrypted[l.Remote.Cluster]; known && !yes {
				to, _ := http.LinkName(v, l)
				links = append(links, fmt.Sprintf("%q to %q", t.Name, to))
			}
		}
	}
	if len(links) == 0 { // they were removed meanwhile
		return nil
	}
	return []string{fmt.Sprintf("unencrypted %s; %s", nameSome("link", links), api.EncryptLinksHint)}
}

// nameSome returns a noun, in the plural if necessary, followed by the first few names.
func nameSome(noun string, names []string) string {
	if len(names) > 1 {
		noun += "s"
	}
	return noun + " " + brief.List(names, maxNamed)
}

// logWarnings logs each listener warning when it first applies. Authentication may be turned on at any time, and a new
// node learns of it only after it has joined.
func (n *Node) logWarnings(ctx context.Context) error {
	var logged []string
	for {
		changed := n.cluster.Changed()
		warnings := n.options.listenerWarnings(n.cluster.View())
		for _, w := range warnings {
			if !slices.Contains(logged, w) {
				n.log.Warn("a listener bypasses authentication", "what", w)
			}
		}
		logged = warnings
		if !wake.On(ctx, changed) || !wake.After(ctx, time.Second) { // the delay limits the cost of frequent changes
			return nil
		}
	}
}

// mergeWarnings lists each distinct warning of the nodes once. It names the nodes unless all that responded have it,
// or it begins with the node that it is about.
func mergeWarnings(nodes []api.NodeReport) (warnings []api.StatusFinding) {
	responded, by, byText := 0, map[string][]string{}, map[string]api.StatusFinding{}
	for _, r := range nodes {
		if r.Answers {
			responded++
		}
		_, reported := reportedFindings(r)
		for _, w := range reported {
			by[w.Text] = append(by[w.Text], r.ID)
			byText[w.Text] = w
		}
	}
	for _, text := range slices.Sorted(maps.Keys(by)) {
		w := byText[text]
		if ids := by[text]; len(ids) < responded && !strings.HasPrefix(text, "node ") {
			w.Text = nameSome("node", ids) + ": " + text
		}
		warnings = append(warnings, w)
	}
	return warnings
}
