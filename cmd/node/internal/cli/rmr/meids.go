package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"floe/transport/http/api"
)

func meidCommands() []*command {
	return []*command{
		{name: "meid", shell: true, short: "manage MEIDs, the names of RAN nodes in RMR messages",
			example: "floe meid set 10.0.2.1:38000 gnb_001_001_0000019b\nfloe meid owner gnb_001_001_0000019b"},
		{parent: "meid", shell: true, name: "list", hasJSON: true, hasStale: true, slow: true,
			short:   "list the MEIDs with their owners, sorted",
			example: "floe meid list",
			run:     runListMEIDs},
		{parent: "meid", shell: true, name: "owner", args: "MEID", meid: firstArg, min: 1, max: 1, hasJSON: true,
			hasStale: true,
			short:    "print the owner of an MEID",
			long:     "Print the owner of an MEID. If it has none, suggest similar names and exit 1.",
			example:  "floe meid owner gnb_001_001_0000019b",
			run:      runOwner},
		{parent: "meid", shell: true, name: "set", args: "ENDPOINT MEID...", meid: laterArg, min: 2, max: -1, hasJSON: true,
			short:   "assign MEIDs to an owner",
			long:    "Assign MEIDs to an owner, HOST:PORT, replacing any previous owner.",
			example: "floe meid set 10.0.2.1:38000 gnb_001_001_0000019b",
			run:     runSetMEIDs},
		{parent: "meid", shell: true, name: "del", args: "MEID...", meid: everyArg, min: 1, max: -1, hasJSON: true,
			short:   "delete MEIDs",
			long:    "Delete MEIDs and print how many existed. Unknown ones are ignored.",
			example: "floe meid del gnb_001_001_0000019b",
			flags:   addDiffFlag,
			run:     runDeleteMEIDs},
	}
}

func runListMEIDs(ctx context.Context, s *session, _ *call) error {
	all, err := s.client.MEIDs(ctx)
	if err != nil {
		return err
	}
	return s.print(all, func() {
		s.hintIfEmpty(len(all), "no MEIDs yet; floe meid set ENDPOINT MEID assigns one")
		for _, m := range all {
			s.linef("%s %s", m.MEID, m.Owner)
		}
	})
}

func runOwner(ctx context.Context, s *session, c *call) error {
	m, err := s.client.MEID(ctx, c.args[0])
	if err != nil {
		return err
	}
	return s.print(m, func() { s.linef("%s %s", m.MEID, m.Owner) })
}

func runSetMEIDs(ctx context.Context, s *session, c *call) error {
	changed, err := s.client.SetMEIDs(ctx, c.args[0], c.args[1:])
	if err != nil {
		return err
	}
	return s.printChanged(changed, "set")
}

func runDeleteMEIDs(ctx context.Context, s *session, c *call) error {
	plan := func() (preview, error) {
		if i := slices.IndexFunc(c.args, func(meid string) bool { return strings.ContainsAny(meid, " \t\r\n|") }); i >= 0 {
			return preview{}, fmt.Errorf("%q is not a valid MEID", c.args[i])
		}
		diff, err := s.client.DiffRoutes(ctx,
			fmt.Sprintf("meid_map|start\nmme_del|%s\nmeid_map|end|%d\n", strings.Join(c.args, "\nmme_del|"), len(c.args)))
		return removalPreview(diff.Removed), err
	}
	commit := func(bool) error {
		changed, err := s.client.DeleteMEIDs(ctx, c.args)
		if err != nil {
			return err
		}
		return s.printChanged(changed, "deleted")
	}
	return s.runFlow(c, flow{plan: plan, commit: commit})
}

func (s *session) printChanged(m api.MEIDsChanged, what string) error {
	if m.Warning != "" {
		s.printWarnings([]string{m.Warning})
	}
	return s.print(m, func() { s.linef("%s %s, version %d", api.Plural(m.Changed, "MEID"), what, m.Version) })
}
