package apply

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"floe/fsm"
	"floe/topics/access"
	"floe/topics/subject"
	"floe/transport/http/api"
)

// desiredSettings holds the clusters, policies, grants and RMR settings of scripts. A map is nil if no command is of its kind.
type desiredSettings struct {
	clusters      map[string]setting[fsm.Peer]
	policies      map[string]setting[fsm.Policy]
	grants        map[string]setting[access.Grant]
	accessDefault string
	desiredRMR
}

type setting[T any] struct {
	value T
	text  string // equal for equal values
	place
}

// declare adds a setting, unless that would contradict an earlier command.
func declare[T any](all map[string]setting[T], key string, s setting[T]) error {
	if old, twice := all[key]; twice && old.text != s.text {
		return fmt.Errorf("%.100q is set differently on %s", key, old.place)
	}
	all[key] = s
	return nil
}

func orEmpty[T any](m map[string]T) map[string]T {
	if m == nil {
		return map[string]T{}
	}
	return m
}

// defaultPeerPort completes an address without a port, as in floe clusters add.
const defaultPeerPort = "7400"

func (d *desiredSettings) addCluster(at place, args []string) error {
	d.clusters = orEmpty(d.clusters)
	if slices.Equal(args, []string{"none"}) {
		return nil
	}
	if len(args) != 3 || args[0] != "add" || args[1] == "" {
		return errors.New("expected clusters add NAME HOST[:PORT][,...], or clusters none")
	}
	peer := fsm.Peer{Name: args[1]}
	for address := range strings.SplitSeq(args[2], ",") {
		if address == "" {
			return errors.New("an address is empty")
		}
		if _, _, err := net.SplitHostPort(address); err != nil {
			address = net.JoinHostPort(strings.Trim(address, "[]"), defaultPeerPort)
		}
		peer.Addresses = append(peer.Addresses, address)
	}
	return declare(d.clusters, peer.Name, setting[fsm.Peer]{peer, clusterLine(peer), at})
}

func (d *desiredSettings) addPolicy(at place, args []string) error {
	d.policies = orEmpty(d.policies)
	if slices.Equal(args, []string{"none"}) {
		return nil
	}
	if len(args) < 2 || args[0] != "set" {
		return errors.New("expected policy set PATTERN FLAG..., or policy none")
	}
	p := fsm.Policy{Pattern: args[1]}
	err := parseFlags(args[2:], func(f *pflag.FlagSet) {
		f.BoolVar(&p.Durable, "durable", false, "")
		f.DurationVar(&p.Keep, "keep", 0, "")
		f.DurationVar(&p.Retry, "retry", 0, "")
		f.BoolVar(&p.Receipts, "receipts", false, "")
		f.BoolVar(&p.Latest, "latest", false, "")
		f.StringVar(&p.Key, "key", "", "")
		f.DurationVar(&p.MaxAge, "max-age", 0, "")
	})
	if err == nil {
		err = p.Check()
	}
	if err != nil {
		return err
	}
	return declare(d.policies, p.Pattern, setting[fsm.Policy]{p, p.String(), at})
}

func (d *desiredSettings) addAccess(at place, args []string) error {
	d.grants = orEmpty(d.grants)
	if slices.Equal(args, []string{"default", "allow"}) || slices.Equal(args, []string{"default", "deny"}) {
		if d.accessDefault != "" && d.accessDefault != args[1] {
			return errors.New("an earlier command sets the default to " + d.accessDefault)
		}
		d.accessDefault = args[1]
		return nil
	}
	if len(args) < 2 || args[0] != "grant" {
		return errors.New("expected access grant WHO FLAG..., or access default allow|deny")
	}
	who, err := access.ParsePrincipal(args[1])
	if err != nil {
		return err
	}
	g := access.Grant{Who: who}
	err = parseFlags(args[2:], func(f *pflag.FlagSet) {
		f.StringArrayVar(&g.Publish, "publish", nil, "")
		f.StringArrayVar(&g.Subscribe, "subscribe", nil, "")
		f.StringArrayVar(&g.Manage, "manage", nil, "")
	})
	if err == nil {
		err = g.Check()
	}
	if err != nil {
		return err
	}
	return declare(d.grants, who, setting[access.Grant]{g, GrantLine(g), at})
}

func parseFlags(words []string, define func(*pflag.FlagSet)) error {
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.SetOutput(io.Discard)
	define(f)
	if err := f.ParseAll(words, func(flag *pflag.Flag, text string) error { return setOnce(f, flag, text) }); err != nil {
		hint := ""
		if bad, ok := errors.AsType[*pflag.InvalidValueError](err); ok && bad.GetFlag().Value.Type() == "duration" {
			hint = api.DurationHint(bad.GetValue())
		}
		return fmt.Errorf("%.200s%.200s", err.Error(), hint)
	}
	if f.NArg() > 0 {
		return fmt.Errorf("unexpected word %.100q%s", f.Arg(0), commentHint(f.Arg(0)))
	}
	return nil
}

// setOnce sets a flag, but refuses to replace a value that it was given before. As on the command line, a list keeps all
// its values, and a switch may be overridden.
func setOnce(flags *pflag.FlagSet, f *pflag.Flag, text string) error {
	if _, isList := f.Value.(pflag.SliceValue); isList || f.Value.Type() == "bool" || !f.Changed {
		return flags.Set(f.Name, text)
	}

	earlier := f.Value.String()
	if err := flags.Set(f.Name, text); err != nil {
		return err
	}
	if f.Value.String() != earlier {
		return fmt.Errorf("--%s takes one value, and was given two; remove one, or write a command for each", f.Name)
	}
	return nil
}

// settings plans the changes of clusters, policies, grants and RMR settings. last must follow the changes of the graph.
func (p *applyPlan) settings(d *desired) (first, last []fsm.Op, err error) {
	if d.clusters == nil && d.policies == nil && d.grants == nil && d.relay == nil && d.listeners == nil {
		return nil, nil, nil
	}
	if p.permissions != nil {
		return nil, nil, p.permissions.Deny(access.Administer, "clusters, policies, grants, the relay and RMR listeners")
	}
	grants, err := p.grants(d)
	if err != nil {
		return nil, nil, err
	}
	relay, err := p.relay(d.relay)
	if err != nil {
		return nil, nil, err
	}
	added, last, err := p.clusters(d.clusters)
	return slices.Concat(added, p.policies(d.policies), relay, p.listeners(d.listeners), grants), last, err
}

// clusters contacts only the clusters whose addresses are new.
func (p *applyPlan) clusters(desired map[string]setting[fsm.Peer]) (added, dropped []fsm.Op, err error) {
	for _, name := range slices.Sorted(maps.Keys(desired)) {
		want := desired[name]
		old, _ := p.all.Cluster(name)
		if clusterLine(old) == want.text {
			continue
		}
		peer, err := p.discover(name, want.value.Addresses)
		if err != nil {
			return nil, nil, want.error(err)
		}
		if clusterLine(old) != clusterLine(peer) {
			added, p.peers[name] = append(added, fsm.SetCluster{Cluster: peer}), peer
		}
	}
	for _, old := range p.all.Clusters {
		if _, named := desired[old.Name]; desired != nil && !named && p.prunes(kindClusters, "") {
			dropped = append(dropped, fsm.DropCluster{Name: old.Name})
		}
	}
	return added, dropped, nil
}

func (p *applyPlan) policies(desired map[string]setting[fsm.Policy]) (ops []fsm.Op) {
	current := map[string]fsm.Policy{}
	for _, old := range p.all.Policies {
		current[old.Pattern] = old
		if _, named := desired[old.Pattern]; desired != nil && !named && p.prunes(kindPolicies, "") {
			ops = append(ops, fsm.DropPolicy{Pattern: old.Pattern})
		}
	}
	for _, pattern := range slices.Sorted(maps.Keys(desired)) {
		if want := desired[pattern].value; want != current[pattern] {
			ops = append(ops, fsm.SetPolicy{Policy: want})
			if warning := subject.FalseWildcardWarning(pattern); warning != "" {
				p.warn("%s", warning)
			}
		}
	}
	return ops
}

func (p *applyPlan) grants(d *desired) ([]fsm.Op, error) {
	if d.grants == nil {
		return nil, nil
	}
	if err := p.checkAdministrator(); err != nil { // also without a change, because the verdict reveals the grants
		return nil, err
	}
	principals := slices.Sorted(maps.Keys(d.grants))
	if err := d.checkExceptions(principals); err != nil {
		return nil, err
	}

	op := fsm.ChangeAccess{By: p.requester}
	if d.accessDefault != accessDefault(p.all) {
		op.Default = d.accessDefault
	}
	for _, who := range principals {
		if old := p.all.Grants.Of(who); old == nil || GrantLine(old.Grant()) != d.grants[who].text {
			op.Set = append(op.Set, d.grants[who].value)
		}
	}

	var kept []string
	for _, old := range p.all.Grants.Grants() {
		_, named := d.grants[old.Who]
		switch {
		case named || !p.inPruneScope(kindGrants, ""):
		case d.keepsGrant(p.all, old.Who):
			kept = append(kept, old.Who)
		case p.prunes(kindGrants, ""):
			op.Drop = append(op.Drop, old.Who)
		}
	}
	p.warnOfKeptGrants(kept)

	if len(op.Set)+len(op.Drop) == 0 && op.Default == "" {
		return nil, nil
	}
	return []fsm.Op{op}, nil
}

func (p *applyPlan) checkAdministrator() error {
	if p.requester == nil {
		return errorf(api.Forbidden, "grants need the role %s; nothing was changed. Name only the files without grants", fsm.RoleCluster)
	}
	return nil
}

// warnAboutGrants names the grants that seem mistyped.
func (p *applyPlan) warnAboutGrants(op fsm.ChangeAccess) {
	warningsOf := p.grantChecker()
	for _, g := range op.Set {
		if len(p.out.Warnings) < maxWarnings {
			p.out.Warnings = append(p.out.Warnings, warningsOf(g)...)
		}
	}
}
