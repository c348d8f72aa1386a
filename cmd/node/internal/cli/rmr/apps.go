package rmr

import (
	"cmp"
	"context"
	"slices"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/fsm"
	"floe/transport/http/api"
)

func runApps(ctx context.Context, s *command.Session, _ *command.Call) error {
	apps, err := s.Client.Apps(ctx)
	if err != nil {
		return err
	}
	return s.Print(apps, func() {
		if hinted := s.HintIfEmpty(len(apps), "no RMR application has requested a table yet; "+
			"set RMR_RTG_SVC to the rtg listener of a node, which floe status shows"); hinted {
			return
		}
		w := s.Columns("NAME\tADDRESS\tNODE\tSENT\tACKED\tAGE\tSTATE\tERROR")
		for _, a := range apps {
			console.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%.1fs\t%s\t%s\n",
				a.Name, a.Address, cmp.Or(a.Node, "-"), a.VersionSent, a.VersionAcked, a.AgeSeconds, a.State, a.Error)
		}
		_ = w.Flush()
	})
}

func listenersCommand() *command.Spec {
	return &command.Spec{Parent: "routes", Shell: true, Name: "listeners", Args: "[add|remove HOST[:PORT]...]", Max: -1,
		HasJSON: true, HasStale: true, ArgsChange: true,
		Short: "list, add or remove RMR applications that wait for floe to connect",
		Long: `List, add or remove the control addresses of RMR applications that do not request
a route table (RMR_RTG_SVC=4561). The default port is 4561. Those known through
--nbi and --nbi-config need no entry. floe routes apps shows the state of all.`,
		Example: "floe routes listeners add 10.0.1.5 10.0.1.6:4571\n" +
			"floe routes listeners remove 10.0.1.5\nfloe routes listeners",
		Flags: command.AddDiffFlag,
		Run:   runListeners}
}

func runListeners(ctx context.Context, s *command.Session, c *command.Call) error {
	if len(c.Args) == 0 {
		listeners, err := s.Client.Listeners(ctx)
		return printListeners(s, listeners, err)
	}
	verb, addresses := c.Args[0], c.Args[1:]
	if len(addresses) == 0 || verb != "add" && verb != "remove" {
		return command.Usagef("`routes listeners' takes add or remove, and at least one address")
	}
	change := s.Client.AddListeners
	if verb == "remove" {
		change = s.Client.RemoveListeners
	}
	return s.RunFlow(c, command.Flow{
		Plan: func() (command.Preview, error) { return listenersPreview(ctx, s, verb == "remove", addresses) },
		Commit: func(bool) error {
			listeners, err := change(ctx, addresses)
			return printListeners(s, listeners, err)
		},
	})
}

func listenersPreview(ctx context.Context, s *command.Session, remove bool, addresses []string) (command.Preview, error) {
	current, err := s.Client.Listeners(ctx)
	removed, added := []string{}, []string{}
	for _, address := range addresses {
		address = fsm.ListenerAddress(address)
		switch listed := slices.Contains(current.Addresses, address); {
		case remove && listed:
			removed = append(removed, address)
		case !remove && !listed:
			added = append(added, address)
		}
	}
	show := func(s *command.Session) { s.PrintDiff(removed, added, "") }
	return command.Preview{Value: map[string][]string{"removed": removed, "added": added}, Show: show}, err
}

func printListeners(s *command.Session, list api.Listeners, err error) error {
	if err != nil {
		return err
	}
	return s.Print(list, func() {
		s.HintIfEmpty(len(list.Addresses), "no listeners; add one with floe routes listeners add HOST")
		s.PrintEach("%s", list.Addresses)
	})
}

func forgetCommand() *command.Spec {
	return &command.Spec{Parent: "routes", Shell: true, Name: "forget", Args: "NAME", Min: 1, Max: 1, HasJSON: true,
		Short: "forget an RMR application and its RIC subscriptions",
		Long: `Forget the RMR application NAME, as floe routes apps shows it: its registration,
with the control address that it once reported, and the routes of its RIC
subscriptions. Those stay away until it registers with appmgr or subscribes again.
Loaded routes stay, and so does an xApp or E2 termination that its manager lists.

NAME can also be one item as floe status names it: 'RAN MEID at HOST:PORT',
'subscription ID of HOST:PORT', or 'E2T HOST:PORT' with its RANs. The item returns
if its manager keeps listing it and its application is running.`,
		Flags: func(f *pflag.FlagSet) {
			f.Bool("force", false, "forget it even if it is connected")
			command.AddDiffFlag(f)
		},
		Example: "floe routes forget xapp.example:4560", RunBy: "TestForgetRemovesRegistrationAndSubscriptions",
		Run: runForget}
}

func runForget(ctx context.Context, s *command.Session, c *command.Call) error {
	name, force := c.Args[0], c.Bool("force")
	plan := func() (command.Preview, error) {
		gone, err := s.Client.PlanForgetApp(ctx, name, force)
		return command.Preview{Value: gone, Show: func(s *command.Session) {
			if gone.Registered || len(gone.Subscriptions) == 0 {
				s.Linef("- %s", gone.Name)
			}
			for _, id := range gone.Subscriptions {
				s.Linef("- subscription %d of %s", id, gone.Name)
			}
		}}, err
	}
	commit := func(bool) error {
		gone, err := s.Client.ForgetApp(ctx, name, force)
		return printForgotten(s, gone, err)
	}
	return s.RunFlow(c, command.Flow{Plan: plan, Commit: commit})
}

func printForgotten(s *command.Session, gone api.ForgottenApp, err error) error {
	if err != nil {
		return err
	}
	return s.Print(gone, func() {
		if gone.Registered {
			s.Linef("forgot the registration of %s", gone.Name)
		}
		if !gone.Registered && len(gone.Subscriptions) == 0 {
			s.Linef("forgot %s", gone.Name)
		}
		for _, id := range gone.Subscriptions {
			s.Linef("removed the routes of subscription %d to %s", id, gone.Name)
		}
		if isApplication := gone.Registered || len(gone.Subscriptions) > 0; isApplication {
			console.Fprintf(s.Err, "note: an xApp that appmgr still lists keeps its other routes until it is undeployed\n")
		}
	})
}
