package cli

import (
	"context"

	"floe/transport/http/api"
)

func listenersCommand() *command {
	return &command{parent: "routes", shell: true, name: "listeners", args: "[add|remove HOST[:PORT]...]", min: 0, max: -1, prints: true, reads: true,
		short: "list, add or remove RMR programs that wait for floe to connect",
		long: `List, add or remove the control addresses of RMR programs that do not ask for a
route table (RMR_RTG_SVC=4561). The default port is 4561. Programs known through
--nbi and --nbi-config need no entry. floe routes apps shows the state of all.`,
		example: "floe routes listeners add 10.0.1.5 10.0.1.6:4571\nfloe routes listeners remove 10.0.1.5\nfloe routes listeners",
		run:     runListeners}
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
		s.none(len(list.Addresses), "no listeners; add one with floe routes listeners add HOST")
		for _, address := range list.Addresses {
			s.say("%s", address)
		}
	})
}
