package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/fsm"
	"floe/topics/brief"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

func restoreOptions(c *command.Call) client.RestoreOptions {
	options := client.RestoreOptions{Replace: c.Bool("replace"), Standby: c.Bool("standby")}
	if with := accessOverride(c); with != nil {
		options.Access = *with
		options.NoAccess = !*with
	}
	return options
}

// planRestore returns the plan of a restore into a running cluster. With search, it has the verdict on the original.
func planRestore(ctx context.Context, s *command.Session, c *command.Call, file backupFile, search bool) (api.Plan, error) {
	options := restoreOptions(c)
	options.Takeover = search
	restore := func(to *client.Client) error {
		_, err := to.RestoreWith(ctx, file.open, int64(len(file.data)), options)
		return err
	}
	plan, err := s.Client.Plan(restore)
	if undecided := plan.Access == nil && accessOverride(c) == nil; err == nil && undecided && isRestricted(file.header) {
		return plan, errors.New("the node runs an older release, which would leave out the backup's tokens and grants; " +
			"give --with-access or --with-access=false; nothing was changed")
	}
	return plan, err
}

// restoreAsPlanned restores into a running cluster. If the plan has found the original, a second search cannot overrule it.
func restoreAsPlanned(ctx context.Context, s *command.Session, c *command.Call, file backupFile, plan api.Plan) (api.Restored, error) {
	original := cmp.Or(plan.Takeover, &api.Takeover{}).Original
	options := restoreOptions(c)
	options.Standby = options.Standby || original != ""
	options.Takeover = c.Bool("take-over") || takesOver(plan.Takeover) // then the user has agreed on a terminal
	restored, err := s.Agreed(c, plan.Scope).RestoreWith(ctx, file.open, int64(len(file.data)), options)
	if restored.Takeover != nil && original != "" {
		restored.Takeover.Original = original
	}
	return restored, err
}

// restoreIntoNew restores into a cluster that has had no changes. A terminal is asked before a gain of access or a take-over.
func restoreIntoNew(ctx context.Context, s *command.Session, c *command.Call, file backupFile) (restored api.Restored, err error) {
	var planned api.Plan
	plan := func() (_ command.Preview, err error) {
		isShown := s.Asks(c) || c.DryRun() // a script needs no search but that of the restore itself
		planned, err = planRestore(ctx, s, c, file, isShown)
		return restorePreview(c, planned, command.AskIf(planned.NeedsConsent()), func(s *command.Session) {
			h := file.header
			console.Fprintf(s.Out, "backup: %s\n", contentText(h.Topics, h.Links, h.Subscribers, h.Groups, h.Routes, h.MEIDs))
			s.PrintWarnings(planned.Warnings)
		}), err
	}
	commit := func(shown bool) (err error) {
		restored, err = restoreAsPlanned(ctx, s, c, file, planned)
		if err == nil && !shown {
			s.Meter.Stop()
			s.PrintWarnings(planned.Warnings)
		}
		return err
	}
	err = s.RunFlow(c, command.Flow{Plan: plan, AlwaysPlans: isRestricted(file.header), Commit: commit})
	return restored, err
}

// replacement is the plan of a restore over a state, and the JSON output of its --diff.
type replacement struct {
	api.Plan
	// Policies lists the policies that are removed or changed.
	Policies      []string `json:"policies"`
	ChangesRoutes bool     `json:"changes_routes"`
	// ChangesSlice is set if Slice definitions are removed or changed.
	ChangesSlice bool `json:"changes_slice,omitempty"`
}

func replacementOf(old, next *fsm.View, plan api.Plan) replacement {
	r := replacement{Plan: plan, Policies: []string{}, ChangesRoutes: old.Routes.State().Digest() != next.Routes.State().Digest()}
	r.ChangesSlice = old.Slice != nil && !old.Slice.Equal(next.Slice)
	for _, p := range old.Policies {
		if !slices.Contains(next.Policies, p) {
			r.Policies = append(r.Policies, p.String())
		}
	}
	return r
}

// printReplaced lists what a restore of next takes away from the state old.
func printReplaced(s *command.Session, old, next *fsm.View, plan api.Plan) {
	console.Fprintf(s.Out, "now:    %s\nbackup: %s\n", stateText(old), stateText(next))
	names, links, subscribers := removedBy(plan)
	list := func(what string, items []string) {
		if len(items) > 0 {
			console.Fprintf(s.Out, "removes %s: %s\n", what, brief.List(items, listedItems))
		}
	}
	list("topics", names)
	list("links", links)
	list("subscribers", subscribers)
	var groups []string
	for _, c := range plan.Changes {
		if c.Group != "" && c.Op == "unsubscribe" {
			groups = append(groups, c.Group+" of "+c.From)
		}
	}
	list("queue groups", groups)
	var discarded, setAside []string
	for _, l := range plan.Losses {
		switch d := l.Discarded; {
		case d == nil:
		case d.SetAside:
			setAside = append(setAside, d.Backlog())
		default:
			discarded = append(discarded, d.Backlog())
		}
	}
	list("backlogs", discarded)
	if len(setAside) > 0 {
		console.Fprintf(s.Out, "backlogs set aside for floe failed replay: %s\n", brief.List(setAside, listedItems))
	}
	rest := replacementOf(old, next, plan)
	list("or changes policies", rest.Policies)
	for _, c := range plan.Changes {
		if c.Op == "prefetch" {
			s.Linef("%s", command.ChangeText(c))
		}
	}
	if rest.ChangesRoutes {
		console.Fprintf(s.Out, "changes the routes or MEIDs\n")
	}
	if rest.ChangesSlice {
		console.Fprintf(s.Out, "removes or changes the Slice definitions\n")
	}
	s.PrintWarnings(plan.Warnings)
}

// removedBy names the topics, links and subscribers that a plan removes.
func removedBy(plan api.Plan) (names, links, subscribers []string) {
	for _, c := range plan.Changes {
		switch c.Op {
		case "destroy":
			names = append(names, c.From)
		case "unlink":
			links = append(links, c.From+" to "+c.To)
		}
	}
	for _, l := range plan.Losses {
		for _, to := range l.Links {
			links = append(links, l.Topic+" to "+to)
		}
		for _, identity := range l.Subscribers {
			subscribers = append(subscribers, identity+" of "+l.Topic)
		}
	}
	return names, links, subscribers
}

func stateText(v *fsm.View) string {
	links, subscribers, groups := totals(v)
	return contentText(v.Graph.Len(), links, subscribers, groups, v.Routes.Loaded.Table.Len(), v.Routes.Loaded.MEIDs.Len())
}

// totals counts the links, the Ice subscribers and the durable queue groups.
func totals(v *fsm.View) (links, subscribers, groups int) {
	for t := range v.Graph.WithReceivers() {
		groups += len(t.Groups())
	}
	links, subscriptions := v.Graph.Totals()
	return links, subscriptions - groups, groups
}

// listedItems is how many items of each list a restore prints.
const listedItems = 20
