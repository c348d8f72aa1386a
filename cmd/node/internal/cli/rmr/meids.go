package rmr

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"floe/cmd/node/internal/cli/command"
	"floe/transport/http/api"
)

// MEIDCommands returns floe meid and its subcommands.
func MEIDCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "meid", Shell: true, Short: "manage MEIDs, the names of RAN nodes in RMR messages",
			Example: "floe meid set 10.0.2.1:38000 gnb_001_001_0000019b\nfloe meid owner gnb_001_001_0000019b"},
		{Parent: "meid", Shell: true, Name: "list", HasJSON: true, HasStale: true, Slow: true,
			Short:   "list the MEIDs with their owners, sorted",
			Example: "floe meid list",
			Run:     runListMEIDs},
		{Parent: "meid", Shell: true, Name: "owner", Args: "MEID", MEID: command.FirstArg, Min: 1, Max: 1, HasJSON: true,
			HasStale: true,
			Short:    "print the owner of an MEID",
			Long:     "Print the owner of an MEID. If it has none, suggest similar names and exit 1.",
			Example:  "floe meid owner gnb_001_001_0000019b",
			Run:      runOwner},
		{Parent: "meid", Shell: true, Name: "set", Args: "ENDPOINT MEID...", MEID: command.LaterArg, Min: 2, Max: -1, HasJSON: true,
			Short:   "assign MEIDs to an owner",
			Long:    "Assign MEIDs to an owner, HOST:PORT, replacing any previous owner.",
			Example: "floe meid set 10.0.2.1:38000 gnb_001_001_0000019b",
			Run:     runSetMEIDs},
		{Parent: "meid", Shell: true, Name: "del", Args: "MEID...", MEID: command.EveryArg, Min: 1, Max: -1, HasJSON: true,
			Short:   "delete MEIDs",
			Long:    "Delete MEIDs and print how many existed. Unknown ones are ignored.",
			Example: "floe meid del gnb_001_001_0000019b",
			Flags:   command.AddDiffFlag,
			Run:     runDeleteMEIDs},
	}
}

func runListMEIDs(ctx context.Context, s *command.Session, _ *command.Call) error {
	all, err := s.Client.MEIDs(ctx)
	if err != nil {
		return err
	}
	return s.Print(all, func() {
		s.HintIfEmpty(len(all), "no MEIDs yet; floe meid set ENDPOINT MEID assigns one")
		for _, m := range all {
			s.Linef("%s %s", m.MEID, m.Owner)
		}
	})
}

func runOwner(ctx context.Context, s *command.Session, c *command.Call) error {
	m, err := s.Client.MEID(ctx, c.Args[0])
	if err != nil {
		return err
	}
	return s.Print(m, func() { s.Linef("%s %s", m.MEID, m.Owner) })
}

func runSetMEIDs(ctx context.Context, s *command.Session, c *command.Call) error {
	changed, err := s.Client.SetMEIDs(ctx, c.Args[0], c.Args[1:])
	if err != nil {
		return err
	}
	return printChanged(s, changed, "set")
}

func runDeleteMEIDs(ctx context.Context, s *command.Session, c *command.Call) error {
	plan := func() (command.Preview, error) {
		if i := slices.IndexFunc(c.Args, func(meid string) bool { return strings.ContainsAny(meid, " \t\r\n|") }); i >= 0 {
			return command.Preview{}, fmt.Errorf("%q is not a valid MEID", c.Args[i])
		}
		diff, err := s.Client.DiffRoutes(ctx,
			fmt.Sprintf("meid_map|start\nmme_del|%s\nmeid_map|end|%d\n", strings.Join(c.Args, "\nmme_del|"), len(c.Args)))
		return command.RemovalPreview(diff.Removed), err
	}
	commit := func(bool) error {
		changed, err := s.Client.DeleteMEIDs(ctx, c.Args)
		if err != nil {
			return err
		}
		return printChanged(s, changed, "deleted")
	}
	return s.RunFlow(c, command.Flow{Plan: plan, Commit: commit})
}

func printChanged(s *command.Session, m api.MEIDsChanged, what string) error {
	printWarning(s, m.Warning)
	return s.Print(m, func() { s.Linef("%s %s, version %d", api.Plural(m.Changed, "MEID"), what, m.Version) })
}
