package member

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/transport/http/api"
)

func scaleDownCommand() *command.Spec {
	return &command.Spec{Name: "scale-down", Args: "NAME REPLICAS", Min: 2, Max: 2, HasJSON: true, LoadsLate: true,
		Short: "remove the surplus members before a StatefulSet shrinks",
		Long: `Of the members NAME-0, NAME-1 and so on, remove those numbered REPLICAS or higher, one
at a time, as floe remove --require-handover does. If such a member is down, none is
removed. Unless --current-replicas is above REPLICAS, no node is contacted.`,
		Flags: func(f *pflag.FlagSet) {
			f.Int("current-replicas", 1, "the `NUMBER` of replicas before the change")
			connectWaitFlag(f)
		},
		Example: "floe scale-down floe 3 --current-replicas 5", RunBy: "TestScaleDownRemovesOnlySurplusReplicasThatCanHandOver",
		Run: runScaleDown}
}

func runScaleDown(ctx context.Context, s *command.Session, c *command.Call) error {
	wanted, err := strconv.Atoi(c.Args[1])
	if err != nil || wanted < 1 {
		return command.Usagef("`scale-down': REPLICAS must be 1 or more, not %q", c.Args[1])
	}
	current, err := c.Flags.GetInt("current-replicas")
	if err != nil {
		return err
	}
	if wanted < current { // before a first install, the files may not exist yet
		err = s.LoadCredentials(c.Flags)
		if err != nil {
			return err
		}
		s.Client.Close()
		s.Connect()
		waitForConnection(ctx, s, c)
	}
	done, err := scaleDown(ctx, s, s.Client, scaling{name: c.Args[0], current: current, wanted: wanted})
	return printDone(s, done, err)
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
func scaleDown(ctx context.Context, s *command.Session, cluster remover, change scaling) (api.Done, error) {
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
		done, err := removeWithHandover(ctx, s, cluster, fmt.Sprintf("%s-%d", change.name, number), false)
		if err != nil {
			return api.Done{}, err
		}
		console.Fprintf(s.Err, "%s\n", done.Message)
	}
	return api.Done{Message: fmt.Sprintf("%s can shrink to %s", change.name, api.Plural(change.wanted, "replica"))}, nil
}
