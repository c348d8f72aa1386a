package cli

import (
	"cmp"
	"context"
	"floe/transport/http/api"

	"github.com/spf13/pflag"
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
		run: runListeners}
}

func runListeners(ctx context.Context, s *session, c *call) (err error) {
	var list api.Listeners
	switch {
	case len(c.args) == 0:
		list, err = s.client.Listeners(ctx)
	case len(c.args) > 1 && c.args[0] == "add":
		list, err = s.client.AddListeners(ctx, c.args[1:])
	case len(c.args) > 1 && c.args[0] == "remove":
		list, err = s.client.RemoveListeners(ctx, c.args[1:])
	default:
		return usagef("`routes listeners' takes add or remove, and at least one address")
	}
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
		flags:   func(f *pflag.FlagSet) { f.Bool("force", false, "forget it even if it is connected") },
		example: "floe routes forget xapp.example:4560", runBy: "TestForgetRemovesRegistrationAndSubscriptions",
		run: runForget}
}

func runForget(ctx context.Context, s *session, c *call) error {
	gone, err := s.client.ForgetApp(ctx, c.args[0], c.bool("force"))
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
