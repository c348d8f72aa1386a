package security

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/http/script"
)

var actions = []string{"publish", "subscribe", "manage"}

// AccessCommands returns floe access and its subcommands.
func AccessCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "access", Short: "limit tokens, certificates and addresses to certain topics",
			Long: `Limit principals to certain topics, over HTTP, NATS, Ice and RMR alike. WHO is
token:NAME, cert:NAME, or cluster:NAME for another cluster's links over TLS. A
client without credentials is the narrowest address range that has a grant, such
as 10.0.5.0/24, or else anonymous. A principal without a grant is limited only by
its role, until floe access default deny.`,
			Example: "floe access list"},
		{Name: "grant", Parent: "access", Args: "WHO", Min: 1, Max: 1, HasJSON: true,
			Short: "set what a principal may do",
			Long: `Replace the grant of a principal. It may then do only what the flags list, within
its role; with no flag it has no access at all. Patterns are those of NATS: * is
one part of a name between dots, and > is all the rest. The grant applies to open
connections, and removes the Ice subscriptions that it does not permit.`,
			Flags:   func(f *pflag.FlagSet) { addPermissionFlags(f); addAccessFlags(f) },
			Example: "floe access grant cert:dashboard --subscribe 'plant.*.temp' --subscribe alarms",
			Run:     runAccessGrant},
		{Name: "list", Parent: "access", HasJSON: true, HasStale: true,
			Short: "list the grants, and the principals without one", Example: "floe access list", Run: runAccessList},
		{Name: "revoke", Parent: "access", Args: "WHO", Min: 1, Max: 1, HasJSON: true,
			Short: "remove a principal's grant, and with it its limits",
			Long: `Remove the grant of a principal. Unless the access default is deny, a token or
certificate can then do all that its role permits. An address range falls under a
wider range or under anonymous. If the principal gains access by that, the removal
needs --allow-widening, or a yes on a terminal.
To take all access away, use floe access grant WHO without a flag.`,
			Flags: func(f *pflag.FlagSet) {
				addAccessFlags(f)
				command.AddWideningFlag(f, "remove the grant even if its principal gains access by that")
			},
			Example: "floe access revoke cert:dashboard --allow-widening",
			Run:     runAccessRevoke},
		{Name: "default", Parent: "access", Args: "[allow|deny]", Max: 1, HasJSON: true, HasStale: true, ArgsChange: true,
			Short: "show or set whether a principal without a grant has access",
			Long: `With allow, a principal without a grant may do all that its role permits. With
deny it has no access, unless its role is cluster. Setting deny lists the
connected clients that lose access and the Ice subscriptions that it removes.`,
			Flags:   addAccessFlags,
			Choices: func([]string) []string { return accessDefaults },
			Example: "floe access default",
			Run:     runAccessDefault},
		{Name: "check", Parent: "access", Args: "WHO publish|subscribe|manage TOPIC", Min: 3, Max: 3,
			HasJSON: true, HasStale: true,
			Short: "show whether a principal may do something; exit 1 if not",
			Topic: func(i int) bool { return i == 2 },
			Choices: func(args []string) []string {
				if len(args) == 1 {
					return actions
				}
				return nil
			},
			Example: "floe access check cert:dashboard subscribe plant.a.temp",
			Run:     runAccessCheck},
	}
}

func addPermissionFlags(f *pflag.FlagSet) {
	f.Var(&flagvalue.Repeated{Kind: "pattern"}, "publish", "may publish on the topics that match `PATTERN`; repeatable")
	f.Var(&flagvalue.Repeated{Kind: "pattern"}, "subscribe", "may subscribe to the topics that match `PATTERN`; repeatable")
	f.Var(&flagvalue.Repeated{Kind: "pattern"}, "manage", "may create, destroy and link the topics that match `PATTERN`; repeatable")
}

func permissionsOf(c *command.Call) api.Permissions {
	return api.Permissions{Publish: c.List("publish"), Subscribe: c.List("subscribe"), Manage: c.List("manage")}
}

func addAccessFlags(f *pflag.FlagSet) {
	f.Bool("check", false, "the same as --diff")
	command.AddPlanFlags(f)
}

// accessFlow changes access, and prints its effects after done. It needs consent if its plan does, or if risky says so.
// Both functions may be nil.
func accessFlow(s *command.Session, c *command.Call, change func(to *client.Client, check bool) (api.GrantChanged, error),
	risky func(api.GrantChanged) bool, done func(api.GrantChanged)) command.Flow {
	report := func(changed api.GrantChanged) error {
		return s.Print(changed, func() {
			if changed.Applied && done != nil {
				done(changed)
			}
			printGrantChanged(s, changed)
			warnOfAccess(s, changed)
			s.WarnOfRefusal(c, changed.Refusal)
			if !changed.Applied {
				s.Linef("nothing was changed")
			}
		})
	}
	var scope string
	plan := func() (command.Preview, error) {
		would, err := change(s.Client, true)
		scope = would.Scope
		isRisky := risky != nil && risky(would)
		widens := would.Refusal != ""
		return command.Preview{
			Consent: command.AskIf(isRisky || widens || accessPlan(would).NeedsConsent()),
			Widens:  widens,
			Report:  func() error { return report(would) },
			Show: func(s *command.Session) {
				printGrantChanged(s, would)
				warnOfAccess(s, would)
			},
		}, err
	}
	commit := func(bool) error {
		changed, err := change(s.Agreed(c, scope), false)
		if err != nil {
			return err
		}
		return report(changed)
	}
	return command.Flow{Plan: plan, Commit: commit}
}

// accessPlan returns the parts of a change of access that decide on consent.
func accessPlan(changed api.GrantChanged) (plan api.Plan) {
	if changed.Widens != "" {
		plan.Gains = []api.Gain{{Who: changed.Who, Text: changed.Widens}}
	}
	for _, d := range changed.Discarded {
		plan.Losses = append(plan.Losses, api.Loss{Topic: d.Topic, Discarded: &d})
	}
	return plan
}

func warnOfAccess(s *command.Session, changed api.GrantChanged) {
	for _, d := range changed.Discarded {
		text := d.String()
		switch {
		case changed.Applied:
		case d.SetAside:
			text = "would set aside " + d.Backlog()
		default:
			text = "would discard " + d.Backlog()
		}
		s.Warn("warning", errors.New(text))
	}
	if changed.Widens != "" {
		s.Warn("warning", errors.New("this widens access: "+changed.Widens))
	}
	for _, text := range changed.Warnings {
		s.Warn("warning", errors.New(text))
	}
}

func runAccessGrant(ctx context.Context, s *command.Session, c *command.Call) error {
	return s.RunFlow(c, accessFlow(s, c, func(to *client.Client, check bool) (api.GrantChanged, error) {
		return to.SetGrant(ctx, api.Grant{Who: c.Args[0], Permissions: permissionsOf(c)}, check)
	}, nil, nil))
}

func runAccessRevoke(ctx context.Context, s *command.Session, c *command.Call) error {
	revoke := func(to *client.Client, check bool) (api.GrantChanged, error) {
		return to.RevokeGrantWith(ctx, c.Args[0], check, client.RemovalOptions{AllowWidening: c.AllowsWidening()})
	}
	return s.RunFlow(c, accessFlow(s, c, revoke, nil, func(changed api.GrantChanged) {
		if policy, _ := s.Client.AccessPolicy(ctx); policy.Default == "deny" && changed.Widens == "" {
			s.Linef("%s no longer has a grant, and the access default is deny", changed.Who)
		} else {
			s.Linef("%s is no longer limited by a grant of its own", changed.Who)
		}
	}))
}

var accessDefaults = []string{"allow", "deny"}

func runAccessDefault(ctx context.Context, s *command.Session, c *command.Call) error {
	if len(c.Args) == 0 {
		policy, err := s.Client.AccessPolicy(ctx)
		if err != nil {
			return err
		}
		return s.Print(policy, func() { s.Linef("%s", policy.Default) })
	}
	value := c.Args[0]
	if !slices.Contains(accessDefaults, value) {
		return command.Usagef("the access default %q must be allow or deny", value)
	}
	set := func(to *client.Client, check bool) (api.GrantChanged, error) {
		return to.SetAccessDefault(ctx, value, check)
	}
	err := s.RunFlow(c, accessFlow(s, c, set, endsAccess, nil))
	if err == nil && !s.JSON && !c.DryRun() {
		s.Linef("the access default is %s", value)
	}
	return err
}

func endsAccess(plan api.GrantChanged) bool {
	return len(plan.Clients)+len(plan.Unsubscribed)+len(plan.Warnings) > 0
}

func printGrantChanged(s *command.Session, changed api.GrantChanged) {
	verb, loses := "unsubscribed", "loses"
	if changed.Applied {
		s.OnStderr().PrintDiff(changed.Removed, changed.Added, "")
	} else {
		s.PrintDiff(changed.Removed, changed.Added, "")
		verb, loses = "would unsubscribe", "would lose"
	}
	for _, c := range changed.Clients {
		s.Linef("%s %s access to topics: %s from %s", cmp.Or(c.Principal, "anonymous"), loses, c.ID, c.Address)
	}
	for _, sub := range changed.Unsubscribed {
		s.Linef("%s %s from %s", verb, sub.To, script.QuoteTopic(sub.From))
	}
	if changed.Cut {
		s.Linef("%s more, which are too many to list", verb)
	}
	for _, l := range changed.Links {
		s.Linef("%s still receives the events of %s, over its link to %s",
			changed.Who, script.QuoteTopic(l.From), script.QuoteTopic(l.To))
	}
}

func runAccessList(ctx context.Context, s *command.Session, _ *command.Call) error {
	all, err := s.Client.Grants(ctx)
	if err != nil {
		return err
	}
	return s.Print(all, func() {
		policy, _ := s.Client.AccessPolicy(ctx) // the grants are listed even without it
		defer noteAccessPolicy(s, policy)
		hint := "no grants: every principal may use all topics, within its role"
		if policy.Default == "deny" {
			hint = "no grants: only the role cluster may use topics"
		}
		if hinted := s.HintIfEmpty(len(all), hint); hinted {
			return
		}
		w := s.Columns("WHO\tPUBLISH\tSUBSCRIBE\tMANAGE")
		for _, g := range all {
			console.Fprintf(w, "%s\t%s\t%s\t%s\n", g.Who,
				patternsText(g.Publish), patternsText(g.Subscribe), patternsText(g.Manage))
		}
		_ = w.Flush()
	})
}

// noteAccessPolicy completes the list of grants. It writes to stderr, because scripts parse the list.
func noteAccessPolicy(s *command.Session, policy api.AccessPolicy) {
	if policy.Default != "" {
		console.Fprintf(s.Err, "access default: %s\n", policy.Default)
	}
	for _, p := range policy.Ungranted {
		reach := "no access"
		if p.Unlimited {
			reach = "all topics"
		}
		if p.Role != "" {
			reach += ", role " + p.Role
		}
		console.Fprintf(s.Err, "no grant: %s (%s)\n", p.Who, reach)
	}
	for _, r := range policy.Revoked {
		if !r.IssuedBefore.IsZero() {
			console.Fprintf(s.Err, "revoked: certificates of %s issued before %s\n", r.Who, r.IssuedBefore.Format(time.RFC3339))
			continue
		}
		console.Fprintf(s.Err, "revoked: certificate %s\n", strings.TrimSpace(r.ID+" "+r.Who))
	}
	warnOfAccess(s, api.GrantChanged{Warnings: policy.Warnings})
}

// patternsText joins patterns with spaces, which no pattern contains.
func patternsText(patterns []string) string { return cmp.Or(strings.Join(patterns, " "), "-") }

func runAccessCheck(ctx context.Context, s *command.Session, c *command.Call) error {
	if !slices.Contains(actions, c.Args[1]) {
		return command.Usagef("the action %q must be publish, subscribe or manage", c.Args[1])
	}
	d, err := s.Client.CheckAccess(ctx, c.Args[0], c.Args[1], c.Args[2])
	if err != nil {
		return err
	}
	err = s.Print(d, func() {
		if d.Allowed {
			s.Linef("allowed: %s", d.Reason)
		}
	})
	if err != nil || d.Allowed {
		return err
	}
	return command.Failure(errors.New("denied: " + d.Reason))
}

// NoteLinkAccess names, on stderr, the principals of incoming links and the links that the grants deny.
func NoteLinkAccess(s *command.Session, links []api.IncomingLink) {
	named := map[string]bool{"": true}
	for _, l := range links {
		if !named[l.Principal] {
			named[l.Principal] = true
			console.Fprintf(s.Err, "the cluster %s is the principal %s\n", l.Cluster, l.Principal)
		}
		if l.Denied {
			s.Warn("warning", fmt.Errorf("the events from %s wait in that cluster: %s lacks publish on %q", l.From, cmp.Or(l.Principal, "the sender"), l.To))
		}
	}
}
