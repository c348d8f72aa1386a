package cli

import (
	"cmp"
	"context"
	"net"
	"slices"

	"github.com/spf13/pflag"

	"floe/fsm"
	"floe/transport/http/api"
)

func runApps(ctx context.Context, s *session, _ *call) error {
	apps, err := s.client.Apps(ctx)
	if err != nil {
		return err
	}
	return s.print(apps, func() {
		if hinted := s.hintIfEmpty(len(apps), "no RMR application has requested a table yet; "+
			"set RMR_RTG_SVC to the rtg listener of a node, which floe status shows"); hinted {
			return
		}
		w := s.columns("NAME\tADDRESS\tNODE\tSENT\tACKED\tAGE\tSTATE\tERROR")
		for _, a := range apps {
			fprintf(w, "%s\t%s\t%s\t%d\t%d\t%.1fs\t%s\t%s\n",
				a.Name, a.Address, cmp.Or(a.Node, "-"), a.VersionSent, a.VersionAcked, a.AgeSeconds, a.State, a.Error)
		}
		_ = w.Flush()
	})
}

func listenersCommand() *command {
	return &command{parent: "routes", shell: true, name: "listeners", args: "[add|remove HOST[:PORT]...]", max: -1,
		hasJSON: true, hasStale: true, argsChange: true,
		short: "list, add or remove RMR applications that wait for floe to connect",
		long: `List, add or remove the control addresses of RMR applications that do not request
a route table (RMR_RTG_SVC=4561). The default port is 4561. Those known through
--nbi and --nbi-config need no entry. floe routes apps shows the state of all.`,
		example: "floe routes listeners add 10.0.1.5 10.0.1.6:4571\n" +
			"floe routes listeners remove 10.0.1.5\nfloe routes listeners",
		flags: addDiffFlag,
		run:   runListeners}
}

func runListeners(ctx context.Context, s *session, c *call) error {
	if len(c.args) == 0 {
		return s.printListeners(s.client.Listeners(ctx))
	}
	verb, addresses := c.args[0], c.args[1:]
	if len(addresses) == 0 || verb != "add" && verb != "remove" {
		return usagef("`routes listeners' takes add or remove, and at least one address")
	}
	change := s.client.AddListeners
	if verb == "remove" {
		change = s.client.RemoveListeners
	}
	return s.runFlow(c, flow{
		plan:   func() (preview, error) { return s.listenersPreview(ctx, verb == "remove", addresses) },
		commit: func(bool) error { return s.printListeners(change(ctx, addresses)) },
	})
}

func (s *session) listenersPreview(ctx context.Context, remove bool, addresses []string) (preview, error) {
	current, err := s.client.Listeners(ctx)
	removed, added := []string{}, []string{}
	for _, address := range addresses {
		if _, _, err := net.SplitHostPort(address); err != nil {
			address = fsm.ControlAddress(address)
		}
		switch listed := slices.Contains(current.Addresses, address); {
		case remove && listed:
			removed = append(removed, address)
		case !remove && !listed:
			added = append(added, address)
		}
	}
	show := func(s *session) { s.printRouteDiff(removed, added, "") }
	return preview{value: map[string][]string{"removed": removed, "added": added}, show: show}, err
}

func (s *session) printListeners(list api.Listeners, err error) error {
	if err != nil {
		return err
	}
	return s.print(list, func() {
		s.hintIfEmpty(len(list.Addresses), "no listeners; add one with floe routes listeners add HOST")
		s.printEach("%s", list.Addresses)
	})
}

func forgetCommand() *command {
	return &command{parent: "routes", shell: true, name: "forget", args: "NAME", min: 1, max: 1, hasJSON: true,
		short: "forget an RMR application and its RIC subscriptions",
		long: `Forget the RMR application NAME, as floe routes apps shows it: its registration,
with the control address that it once reported, and the routes of its RIC
subscriptions. Those stay away until it registers with appmgr or subscribes again.
Loaded routes stay, and so does an xApp or E2 termination that its manager lists.

NAME can also be one item as floe status names it: 'RAN MEID at HOST:PORT',
'subscription ID of HOST:PORT', or 'E2T HOST:PORT' with its RANs. The item returns
if its manager keeps listing it and its application is running.`,
		flags: func(f *pflag.FlagSet) {
			f.Bool("force", false, "forget it even if it is connected")
			addDiffFlag(f)
		},
		example: "floe routes forget xapp.example:4560", runBy: "TestForgetRemovesRegistrationAndSubscriptions",
		run: runForget}
}

func runForget(ctx context.Context, s *session, c *call) error {
	name, force := c.args[0], c.bool("force")
	plan := func() (preview, error) {
		gone, err := s.client.PlanForgetApp(ctx, name, force)
		return preview{value: gone, show: func(s *session) {
			if gone.Registered || len(gone.Subscriptions) == 0 {
				s.linef("- %s", gone.Name)
			}
			for _, id := range gone.Subscriptions {
				s.linef("- subscription %d of %s", id, gone.Name)
			}
		}}, err
	}
	commit := func(bool) error { return s.printForgotten(s.client.ForgetApp(ctx, name, force)) }
	return s.runFlow(c, flow{plan: plan, commit: commit})
}

func (s *session) printForgotten(gone api.ForgottenApp, err error) error {
	if err != nil {
		return err
	}
	return s.print(gone, func() {
		if gone.Registered {
			s.linef("forgot the registration of %s", gone.Name)
		}
		if !gone.Registered && len(gone.Subscriptions) == 0 {
			s.linef("forgot %s", gone.Name)
		}
		for _, id := range gone.Subscriptions {
			s.linef("removed the routes of subscription %d to %s", id, gone.Name)
		}
	})
}
