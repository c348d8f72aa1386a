package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"floe/transport/http/api"
	"floe/transport/http/script"
)

var actions = []string{"publish", "subscribe", "manage"}

func accessCommands() []*command {
	return []*command{
		{name: "access", short: "limit tokens, certificates and addresses to certain topics",
			long: `Limit principals to certain topics, over HTTP, NATS, Ice and RMR alike. WHO is
token:NAME, cert:NAME, or cluster:NAME for another cluster's links over TLS. A
client without credentials is the narrowest address range that has a grant, such
as 10.0.5.0/24, or else anonymous. A principal without a grant is limited only by
its role, until floe access default deny.`,
			example: "floe access list"},
		{name: "grant", parent: "access", args: "WHO", min: 1, max: 1, hasJSON: true,
			short: "set what a principal may do",
			long: `Replace the grant of a principal. It may then do only what the flags list, within
its role; with no flag it has no access at all. Patterns are those of NATS: * is
one part of a name between dots, and > is all the rest. The grant applies to open
connections, and removes the Ice subscriptions that it does not permit.`,
			flags:   func(f *pflag.FlagSet) { addPermissionFlags(f); addAccessFlags(f) },
			example: "floe access grant cert:dashboard --subscribe 'plant.*.temp' --subscribe alarms",
			run:     runAccessGrant},
		{name: "list", parent: "access", hasJSON: true, hasStale: true,
			short: "list the grants, and the principals without one", example: "floe access list", run: runAccessList},
		{name: "revoke", parent: "access", args: "WHO", min: 1, max: 1, hasJSON: true,
			short: "remove a principal's grant, and with it its limits",
			long: `Remove the grant of a principal. Unless the access default is deny, a token or
certificate can then do all that its role permits. An address range falls under a
wider range or under anonymous.
To take all access away, use floe access grant WHO without a flag.`,
			flags:   addAccessFlags,
			example: "floe access revoke cert:dashboard",
			run:     runAccessRevoke},
		{name: "default", parent: "access", args: "[allow|deny]", max: 1, hasJSON: true, hasStale: true, argsChange: true,
			short: "show or set whether a principal without a grant has access",
			long: `With allow, a principal without a grant may do all that its role permits. With
deny it has no access, unless its role is cluster. Setting deny lists the
connected clients that lose access and the Ice subscriptions that it removes.`,
			flags:   addAccessFlags,
			choices: func([]string) []string { return accessDefaults },
			example: "floe access default",
			run:     runAccessDefault},
		{name: "check", parent: "access", args: "WHO publish|subscribe|manage TOPIC", min: 3, max: 3,
			hasJSON: true, hasStale: true,
			short: "show whether a principal may do something; exit 1 if not",
			topic: func(i int) bool { return i == 2 },
			choices: func(args []string) []string {
				if len(args) == 1 {
					return actions
				}
				return nil
			},
			example: "floe access check cert:dashboard subscribe plant.a.temp",
			run:     runAccessCheck},
	}
}

func addPermissionFlags(f *pflag.FlagSet) {
	f.Var(&list{kind: "pattern"}, "publish", "may publish on the topics that match `PATTERN`; repeatable")
	f.Var(&list{kind: "pattern"}, "subscribe", "may subscribe to the topics that match `PATTERN`; repeatable")
	f.Var(&list{kind: "pattern"}, "manage", "may create, destroy and link the topics that match `PATTERN`; repeatable")
}

func (c *call) permissions() api.Permissions {
	return api.Permissions{Publish: c.list("publish"), Subscribe: c.list("subscribe"), Manage: c.list("manage")}
}

func addAccessFlags(f *pflag.FlagSet) {
	f.Bool("check", false, "the same as --diff")
	addPlanFlags(f)
}

// accessFlow changes access, and prints its effects after done. It needs consent if its plan does, or if risky says so.
// Both functions may be nil.
func (s *session) accessFlow(c *call, change func(check bool) (api.GrantChanged, error),
	risky func(api.GrantChanged) bool, done func(api.GrantChanged)) flow {
	s.takeJSONAsYes(c)
	report := func(changed api.GrantChanged) error {
		return s.print(changed, func() {
			if changed.Applied && done != nil {
				done(changed)
			}
			s.printGrantChanged(changed)
			s.warnOfAccess(changed)
			if !changed.Applied {
				s.linef("nothing was changed")
			}
		})
	}
	plan := func() (preview, error) {
		would, err := change(true)
		isRisky := risky != nil && risky(would)
		return preview{
			consent: askIf(isRisky || accessPlan(would).NeedsConsent()),
			report:  func() error { return report(would) },
			show: func(s *session) {
				s.printGrantChanged(would)
				s.warnOfAccess(would)
			},
		}, err
	}
	commit := func(bool) error {
		changed, err := change(false)
		if err != nil {
			return err
		}
		return report(changed)
	}
	return flow{plan: plan, commit: commit}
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

func (s *session) warnOfAccess(changed api.GrantChanged) {
	for _, d := range changed.Discarded {
		text := d.String()
		if !changed.Applied {
			text = "would discard " + d.Backlog()
		}
		s.warn("warning", errors.New(text))
	}
	if changed.Widens != "" {
		s.warn("warning", errors.New("this widens access: "+changed.Widens))
	}
	for _, text := range changed.Warnings {
		s.warn("warning", errors.New(text))
	}
}

func runAccessGrant(ctx context.Context, s *session, c *call) error {
	return s.runFlow(c, s.accessFlow(c, func(check bool) (api.GrantChanged, error) {
		return s.client.SetGrant(ctx, api.Grant{Who: c.args[0], Permissions: c.permissions()}, check)
	}, nil, nil))
}

func runAccessRevoke(ctx context.Context, s *session, c *call) error {
	return s.runFlow(c, s.accessFlow(c, func(check bool) (api.GrantChanged, error) { return s.client.RevokeGrant(ctx, c.args[0], check) },
		nil, func(changed api.GrantChanged) {
			if policy, _ := s.client.AccessPolicy(ctx); policy.Default == "deny" && changed.Widens == "" {
				s.linef("%s no longer has a grant, and the access default is deny", changed.Who)
			} else {
				s.linef("%s is no longer limited by a grant of its own", changed.Who)
			}
		}))
}

var accessDefaults = []string{"allow", "deny"}

func runAccessDefault(ctx context.Context, s *session, c *call) error {
	if len(c.args) == 0 {
		policy, err := s.client.AccessPolicy(ctx)
		if err != nil {
			return err
		}
		return s.print(policy, func() { s.linef("%s", policy.Default) })
	}
	value := c.args[0]
	if !slices.Contains(accessDefaults, value) {
		return usagef("the access default %q must be allow or deny", value)
	}
	err := s.runFlow(c, s.accessFlow(c, func(check bool) (api.GrantChanged, error) { return s.client.SetAccessDefault(ctx, value, check) },
		endsAccess, nil))
	if err == nil && !s.json && !c.dryRun() {
		s.linef("the access default is %s", value)
	}
	return err
}

func endsAccess(plan api.GrantChanged) bool {
	return len(plan.Clients)+len(plan.Unsubscribed)+len(plan.Warnings) > 0
}

func (s *session) printGrantChanged(changed api.GrantChanged) {
	verb, loses := "unsubscribed", "loses"
	if changed.Applied {
		s.onStderr().printRouteDiff(changed.Removed, changed.Added, "")
	} else {
		s.printRouteDiff(changed.Removed, changed.Added, "")
		verb, loses = "would unsubscribe", "would lose"
	}
	for _, c := range changed.Clients {
		s.linef("%s %s access to topics: %s from %s", cmp.Or(c.Principal, "anonymous"), loses, c.ID, c.Address)
	}
	for _, sub := range changed.Unsubscribed {
		s.linef("%s %s from %s", verb, sub.To, script.QuoteTopic(sub.From))
	}
	if changed.Cut {
		s.linef("%s more, which are too many to list", verb)
	}
	for _, l := range changed.Links {
		s.linef("%s still receives the events of %s, over its link to %s",
			changed.Who, script.QuoteTopic(l.From), script.QuoteTopic(l.To))
	}
}

func runAccessList(ctx context.Context, s *session, _ *call) error {
	all, err := s.client.Grants(ctx)
	if err != nil {
		return err
	}
	return s.print(all, func() {
		policy, _ := s.client.AccessPolicy(ctx) // v0.4.0 lacks the endpoint
		defer s.noteAccessPolicy(policy)
		hint := "no grants: every principal may use all topics, within its role"
		if policy.Default == "deny" {
			hint = "no grants: only the role cluster may use topics"
		}
		if hinted := s.hintIfEmpty(len(all), hint); hinted {
			return
		}
		w := s.columns("WHO\tPUBLISH\tSUBSCRIBE\tMANAGE")
		for _, g := range all {
			fprintf(w, "%s\t%s\t%s\t%s\n", g.Who,
				patternsText(g.Publish), patternsText(g.Subscribe), patternsText(g.Manage))
		}
		_ = w.Flush()
	})
}

// noteAccessPolicy completes the list of grants. It writes to stderr, because scripts parse the list.
func (s *session) noteAccessPolicy(policy api.AccessPolicy) {
	if policy.Default != "" {
		fprintf(s.err, "access default: %s\n", policy.Default)
	}
	for _, p := range policy.Ungranted {
		reach := "no access"
		if p.Unlimited {
			reach = "all topics"
		}
		if p.Role != "" {
			reach += ", role " + p.Role
		}
		fprintf(s.err, "no grant: %s (%s)\n", p.Who, reach)
	}
	for _, r := range policy.Revoked {
		if !r.IssuedBefore.IsZero() {
			fprintf(s.err, "revoked: certificates of %s issued before %s\n", r.Who, r.IssuedBefore.Format(time.RFC3339))
			continue
		}
		fprintf(s.err, "revoked: certificate %s\n", strings.TrimSpace(r.ID+" "+r.Who))
	}
	s.warnOfAccess(api.GrantChanged{Warnings: policy.Warnings})
}

// patternsText joins patterns with spaces, which no pattern contains.
func patternsText(patterns []string) string { return cmp.Or(strings.Join(patterns, " "), "-") }

func runAccessCheck(ctx context.Context, s *session, c *call) error {
	if !slices.Contains(actions, c.args[1]) {
		return usagef("the action %q must be publish, subscribe or manage", c.args[1])
	}
	d, err := s.client.CheckAccess(ctx, c.args[0], c.args[1], c.args[2])
	if err != nil {
		return err
	}
	err = s.print(d, func() {
		if d.Allowed {
			s.linef("allowed: %s", d.Reason)
		}
	})
	if err != nil || d.Allowed {
		return err
	}
	return failure{errors.New("denied: " + d.Reason)}
}

// noteLinkAccess names, on stderr, the principals of incoming links and the links that the grants deny.
func (s *session) noteLinkAccess(links []api.IncomingLink) {
	named := map[string]bool{"": true}
	for _, l := range links {
		if !named[l.Principal] {
			named[l.Principal] = true
			fprintf(s.err, "the cluster %s is the principal %s\n", l.Cluster, l.Principal)
		}
		if l.Denied {
			s.warn("warning", fmt.Errorf("the events from %s are dropped: %s lacks publish on %q", l.From, cmp.Or(l.Principal, "the sender"), l.To))
		}
	}
}
