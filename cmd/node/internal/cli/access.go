package cli

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"floe/transport/http/api"
	"floe/transport/http/script"
)

var actions = []string{"publish", "subscribe", "manage"}

func accessCommands() []*command {
	dryRun := func(f *pflag.FlagSet) {
		f.Bool("check", false, "only list the Ice subscriptions that would be removed")
	}
	return []*command{
		{name: "access", short: "limit tokens, certificates and addresses to certain topics",
			long: `Limit principals to certain topics, over HTTP, NATS, Ice and RMR alike. WHO is
token:NAME, cert:NAME, or cluster:NAME for another cluster's links over TLS. A
client without credentials is the narrowest address range that has a grant, such
as 10.0.5.0/24, or else anonymous. A principal without a grant is limited only by
its role.`,
			example: "floe access list"},
		{name: "grant", parent: "access", args: "WHO", min: 1, max: 1, hasJSON: true,
			short: "set what a principal may do",
			long: `Replace the grant of a principal. It may then do only what the flags list, within
its role; with no flag it has no access at all. Patterns are those of NATS: * is
one part of a name between dots, and > is all the rest. The grant applies to open
connections, and removes the Ice subscriptions that it does not permit.`,
			flags:   func(f *pflag.FlagSet) { addPermissionFlags(f); dryRun(f) },
			example: "floe access grant cert:dashboard --subscribe 'plant.*.temp' --subscribe alarms",
			run:     runAccessGrant},
		{name: "list", parent: "access", hasJSON: true, hasStale: true,
			short: "list the grants", example: "floe access list", run: runAccessList},
		{name: "revoke", parent: "access", args: "WHO", min: 1, max: 1, hasJSON: true,
			short: "remove a principal's grant, and with it its limits",
			long: `Remove the grant of a principal. A token or certificate can then do all that its
role permits, and an address range falls under a wider range or under anonymous.
To take all access away, use floe access grant WHO without a flag.`,
			flags:   dryRun,
			example: "floe access revoke cert:dashboard",
			run:     runAccessRevoke},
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

func runAccessGrant(ctx context.Context, s *session, c *call) error {
	changed, err := s.client.SetGrant(ctx, api.Grant{Who: c.args[0], Permissions: c.permissions()}, c.bool("check"))
	if err != nil {
		return err
	}
	return s.print(changed, func() { s.printGrantChanged(changed) })
}

func runAccessRevoke(ctx context.Context, s *session, c *call) error {
	changed, err := s.client.RevokeGrant(ctx, c.args[0], c.bool("check"))
	if err != nil {
		return err
	}
	return s.print(changed, func() {
		if changed.Applied {
			s.linef("%s is no longer limited by a grant of its own", changed.Who)
		}
		s.printGrantChanged(changed)
	})
}

func (s *session) printGrantChanged(changed api.GrantChanged) {
	verb := "unsubscribed"
	if !changed.Applied {
		verb = "would unsubscribe"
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
	if !changed.Applied {
		s.linef("nothing was changed")
	}
}

func runAccessList(ctx context.Context, s *session, _ *call) error {
	all, err := s.client.Grants(ctx)
	if err != nil {
		return err
	}
	return s.print(all, func() {
		if hinted := s.hintIfEmpty(len(all), "no grants: every principal may use all topics, within its role"); hinted {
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
