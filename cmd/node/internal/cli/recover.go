package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"floe/cluster"
	"floe/cluster/logstore"
	"floe/transport/http/api"
)

func recoverCommands() []*command {
	return []*command{
		{name: "recover", args: "", min: 0, max: 0, prints: true, local: true,
			short: "recover a cluster from a stopped node's data",
			long: `Repair the data directory of a stopped node.

With --members: recover from the permanent loss of a majority. The command prints
what may be lost and, after --yes or a confirmation, rewrites the membership to
the listed nodes, which must include this one. List all survivors and run the same
command on each. Only the data of the first is kept; the others are emptied and
replicate from it. So list first the node whose last entry has the highest term,
and then the highest index. The old files are kept beside the new ones. Nodes that
are not listed cannot return with their old data: they idle, or exit if --join
names a recovered node.

With --skip: permanently skip a log entry that no node can apply; floe status
names it. Run this on every node before starting any of them.`,
			flags: func(f *pflag.FlagSet) {
				f.Var(newText(""), "data", "the node's data directory (required)")
				f.Var(newText(""), "members", "surviving nodes with their peer addresses, `ID=HOST:PORT[,...]`; the data of the first is kept")
				f.Bool("yes", false, "do not ask for confirmation")
				only(f, newNumber(0, 1, math.MaxInt64), "skip", "`INDEX` of an entry that can't be applied")
			},
			example: "floe recover --data floe-data --members n1=10.0.0.1:7400\nfloe recover --data floe-data --skip 4711", runBy: "TestSkip",
			run: runRecover},
	}
}

func runRecover(ctx context.Context, s *session, c *call) error {
	if err := c.needFlags("recover", "data"); err != nil {
		return err
	}
	switch members, skip := c.flags.Changed("members"), c.flags.Changed("skip"); {
	case members == skip:
		return usagef("`recover' needs either --members or --skip")
	case skip:
		return runSkip(s, c)
	}
	members, err := cluster.ParseMembers(c.text("members"))
	if err != nil {
		return usagef("--members: %v; nothing was changed", err)
	}
	r, err := cluster.OpenRecovery(c.text("data"), members, nil)
	if err != nil {
		return fmt.Errorf("%w; nothing was changed", stillRuns(err))
	}
	defer r.Close()
	if !s.json {
		s.sayRecovery(r)
	}
	if err := s.consent(ctx, c); err != nil {
		return err
	}
	saved, err := r.Recover(time.Now())
	if err != nil {
		return err
	}
	done := recoveryDone{r, saved}
	return s.print(done, func() {
		s.say("recovered; the files as they were are in %s", saved)
		if !r.Counts() {
			s.say("start the node as usual; it waits for %s", members[0].ID)
			return
		}
		s.say("start the node as usual; new nodes join through it with an empty data directory and --join %s", members[0].Address)
	})
}

// stillRuns says of a node that has its data what to do first.
func stillRuns(err error) error {
	var locked *logstore.LockedError
	if errors.As(err, &locked) {
		return fmt.Errorf("%s; stop that one first", locked.InUse())
	}
	return err
}

// recoveryDone is what floe recover --json prints.
type recoveryDone struct {
	*cluster.Recovery
	Saved string `json:"saved"`
}

// sayRecovery says what there is, and what may be lost.
func (s *session) sayRecovery(r *cluster.Recovery) {
	s.say("node      %s, data in %s", r.Node, r.Dir)
	s.say("cluster   %s, voters %s", r.ClusterID, strings.Join(r.Voters, ", "))
	made := ""
	if r.LastTime != "" {
		made = ", made " + r.LastTime
	}
	s.say("last      entry %d in term %d%s", r.Last, r.Term, made)
	s.say("content   %s, %s, %s, digest %s", api.Plural(r.Topics, "topic"), api.Plural(r.Routes, "route"), api.Plural(r.MEIDs, "MEID"), r.Digest)
	s.say("")
	s.sayLoss(r)
	s.say("")
	var list, others []string
	for _, m := range r.Members {
		list = append(list, m.ID+" at "+m.Address)
		if m.ID != r.Node {
			others = append(others, m.ID)
		}
	}
	s.say("voters will be %s", strings.Join(list, ", "))
	if len(others) > 0 {
		s.say("only the data of %s is kept, as it is listed first; it leads alone until the others have replicated it", r.Members[0].ID)
		s.say("name first the node whose last entry has the highest term, and of those the highest index: look at each without --yes")
		s.say("run the same command on %s, too, with the members in the same order", strings.Join(others, ", "))
	}
	if len(r.Gone) > 0 {
		s.say("%s will no longer be members, whatever their disks hold", strings.Join(r.Gone, ", "))
	}
}

// sayLoss says what becomes of this node's entries.
func (s *session) sayLoss(r *cluster.Recovery) {
	if !r.Counts() {
		s.say("this node will be emptied, and a copy of its files kept; anything that %s does not have is lost", r.Members[0].ID)
		return
	}
	s.say("entries up to %d are known to be committed", r.Committed)
	if more := r.Last - min(r.Committed, r.Last); more > 0 {
		s.say("the %d after that are kept; they may be changes that were never acknowledged", more)
	}
	s.say("changes that the others acknowledged after entry %d without this node are lost, and cannot be listed from here", r.Last)
}

var errNoConsent = errors.New("nothing was changed; add --yes to go on")

// consent asks on a terminal, and elsewhere takes --yes only.
func (s *session) consent(ctx context.Context, c *call) error {
	if c.bool("yes") {
		return nil
	}
	if s.json || !isTerminal(s.in) {
		return errNoConsent
	}
	fmt.Fprint(s.err, "type yes to go on: ")
	line, err := bufio.NewReader(s.in).ReadString('\n')
	if ctx.Err() != nil || err != nil || strings.TrimSpace(line) != "yes" {
		return errors.New("nothing was changed")
	}
	return nil
}

// skipped is what floe recover --skip --json prints.
type skipped struct {
	Node  string `json:"node"`
	Index uint64 `json:"index"`
	Saved string `json:"saved"`
}

func runSkip(s *session, c *call) error {
	index, _ := strconv.ParseUint(c.text("skip"), 10, 64) // checked when it was set
	done, err := cluster.Skip(c.text("data"), index)
	if err != nil {
		return stillRuns(err)
	}
	return s.print(skipped{done.Node, done.Index, done.Copy}, func() {
		if done.Copy == "" {
			s.say("node %s passes over entry %d already", done.Node, done.Index)
			return
		}
		s.say("node %s passes over entry %d from now on; what it said is in %s", done.Node, done.Index, done.Copy)
		s.say("do the same on every other node before any of them is started")
	})
}
