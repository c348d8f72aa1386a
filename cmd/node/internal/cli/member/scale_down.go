package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"floe/transport/http/api"
)

func scaleDownCommand() *command {
	return &command{name: "scale-down", args: "NAME REPLICAS", min: 2, max: 2, hasJSON: true, loadsLate: true,
		short: "remove the surplus members before a StatefulSet shrinks",
		long: `Of the members NAME-0, NAME-1 and so on, remove those numbered REPLICAS or higher, one
at a time, as floe remove --require-handover does. If such a member is down, none is
removed. Unless --current-replicas is above REPLICAS, no node is contacted.`,
		flags: func(f *pflag.FlagSet) {
			f.Int("current-replicas", 1, "the `NUMBER` of replicas before the change")
		},
		example: "floe scale-down floe 3 --current-replicas 5", runBy: "TestScaleDownRemovesOnlySurplusReplicasThatCanHandOver",
		run: runScaleDown}
}

func runScaleDown(ctx context.Context, s *session, c *call) error {
	wanted, err := strconv.Atoi(c.args[1])
	if err != nil || wanted < 1 {
		return usagef("`scale-down': REPLICAS must be 1 or more, not %q", c.args[1])
	}
	current, err := c.flags.GetInt("current-replicas")
	if err != nil {
		return err
	}
	if wanted < current { // before a first install, the files may not exist yet
		err = s.loadCredentials(c.flags)
		if err != nil {
			return err
		}
		s.client.Close()
		s.connect()
	}
	return s.printDone(s.scaleDown(ctx, s.client, scaling{name: c.args[0], current: current, wanted: wanted}))
}

// scaling is a change of the number of replicas, whose ids are NAME-0, NAME-1 and so on.
type scaling struct {
	name            string
	current, wanted int
}

// check returns an error if the members show that the change cannot be completed.
func (c scaling) check(members []api.Member) error {
	stays := false
	for _, m := range members {
		suffix, named := strings.CutPrefix(m.ID, c.name+"-")
		number, err := strconv.Atoi(suffix)
		if !named || err != nil {
			continue
		}
		switch {
		case number < c.wanted:
			stays = true
		case number >= c.current:
			return fmt.Errorf("node %s is a member, but not one of the %d current replicas; remove it first", m.ID, c.current)
		case m.Role == "unreachable":
			return cannotHandOver(m.ID)
		}
	}
	if !stays {
		return fmt.Errorf("none of the replicas that would stay, such as %s-0, is a member", c.name)
	}
	return nil
}

// scaleDown removes the surplus replicas. The Helm chart also runs it before a first install and before a repair, so it
// needs neither a cluster nor a token unless the number falls.
func (s *session) scaleDown(ctx context.Context, cluster remover, change scaling) (api.Done, error) {
	if change.wanted >= change.current {
		return api.Done{Message: fmt.Sprintf("nothing was removed, because --current-replicas is %d", change.current)}, nil
	}
	status, err := cluster.Status(ctx)
	if err != nil {
		return api.Done{}, err
	}
	if err := change.check(status.Members); err != nil {
		return api.Done{}, err
	}
	for number := change.current - 1; number >= change.wanted; number-- {
		done, err := s.removeWithHandover(ctx, cluster, fmt.Sprintf("%s-%d", change.name, number), false)
		if err != nil {
			return api.Done{}, err
		}
		fprintf(s.err, "%s\n", done.Message)
	}
	return api.Done{Message: fmt.Sprintf("%s can shrink to %s", change.name, api.Plural(change.wanted, "replica"))}, nil
}
