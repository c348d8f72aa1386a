package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"floe/cluster"
	"floe/cluster/logstore"
	"floe/cmd/node/internal/server"
	"floe/transport/http/api"
)

func recoverCommands() []*command {
	return []*command{
		salvageCommand(),
		{name: "recover", hasJSON: true, local: true,
			short: "recover a cluster from a stopped node's data",
			long: `Repair the data directory of a stopped node.

With --members: recover from the permanent loss of a majority. The command prints
what may be lost and, after --yes or a confirmation, rewrites the membership to
the listed nodes, which must include this one. List all survivors and run the same
command on each. Only the data of the first is kept; the others are emptied and
replicate from it. So list first the node whose last entry has the highest term,
and then the highest index. The old files are kept beside the new ones. Nodes that
are not listed cannot return with their old data: they idle, or exit if --join
names a recovered node. The command first asks the old voters. It refuses while
they have a leader, or one of them is paused or rejects the request. It warns of
those that it cannot reach.

With --skip: permanently skip a log entry that no node can apply; floe status
names it. Run this on every node before starting any of them.`,
			flags: func(f *pflag.FlagSet) {
				f.Var(newText(""), "data", "the node's data directory (required)")
				f.Var(addingUp(newText(""), ","), "members",
					"surviving nodes with their peer addresses, `ID=HOST:PORT[,...]`; the data of the first is kept")
				f.Bool("yes", false, "do not ask for confirmation")
				f.Bool("force", false, "recover although the cluster seems to run; its nodes then stop serving")
				markNotInherited(f, "force")
				f.Var(newText(""), "tls-ca", "`FILE` with the cluster's CA certificate, to ask the old voters over TLS")
				f.Var(newText(""), "tls-cert", "the node's certificate `FILE`")
				f.Var(newText(""), "tls-key", "private key `FILE` for --tls-cert")
				addWithoutDefault(f, newNumber(0, 1, math.MaxInt64), "skip", "`INDEX` of an entry that cannot be applied")
			},
			example: "floe recover --data floe-data --members n1=10.0.0.1:7400\n" +
				"floe recover --data floe-data --skip 4711", runBy: "TestSkip",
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
		return fmt.Errorf("%w; nothing was changed", withStopHint(err))
	}
	defer r.Close()
	if !s.json {
		s.printRecovery(r)
	}
	s.warnOfRevivedAccess(r)
	if err := s.checkClusterIsDown(ctx, c, r); err != nil {
		return err
	}
	showOnce := func(question *session) {
		if s.json && !question.json {
			question.printRecovery(r)
		}
	}
	if err := cmp.Or(s.obtainConsent(c, preview{show: showOnce}), ctx.Err()); err != nil {
		return err
	}
	saved, err := r.Recover(time.Now())
	if err != nil {
		return err
	}
	done := recoveryDone{r, saved}
	return s.print(done, func() {
		s.linef("recovered; the original files are in %s", saved)
		if !r.Counts() {
			s.linef("start the node as usual; it waits for %s", members[0].ID)
			return
		}
		s.linef("start the node as usual; new nodes join through it with an empty data directory and --join %s",
			members[0].Address)
	})
}

// warnOfRevivedAccess warns if the state that a recovery keeps is known to lack a withdrawal of access.
func (s *session) warnOfRevivedAccess(r *cluster.Recovery) {
	_, err := os.Stat(filepath.Join(r.Dir, server.RevocationFile))
	revoked := err == nil
	if revoked {
		s.warn("warning", errors.New("this node's certificate was revoked; it serves no clients until it has a new one"))
	}
	outdated := revoked || r.MissedWithdrawal
	if outdated && r.Counts() {
		s.warn("warning", errors.New("this node has missed a withdrawal of access, so a recovery makes withdrawn tokens, "+
			"certificates or grants valid again; prefer a survivor with a later entry, or else check floe token list "+
			"and floe access list afterwards, and repeat the withdrawals"))
	}
}

// checkClusterIsDown refuses a recovery that would displace a running cluster, unless --force is given.
func (s *session) checkClusterIsDown(ctx context.Context, c *call, r *cluster.Recovery) error {
	var unreachable []string
	search := r.Search()
	search.OnUnreachable = func(address, reason string) {
		if !slices.ContainsFunc(r.Members, func(m cluster.RecoveredMember) bool { return m.Address == address }) {
			unreachable = append(unreachable, address+" ("+reason+")")
		}
	}
	evidence, err := findOriginal(ctx, c, search)
	if err != nil {
		return err
	}
	if len(unreachable) > 0 {
		s.warn("warning", fmt.Errorf("cannot reach the old voters at %s; make sure that they are down before you "+
			"start this node: if they still run, it takes them out of service, and their later changes are lost",
			strings.Join(unreachable, ", ")))
	}
	if evidence == "" {
		return nil
	}
	harm := evidence + "; a recovery takes its nodes out of service, and loses the changes that this node lacks"
	if !c.bool("force") {
		return errors.New(harm + "; stop them first, or add --force; nothing was changed")
	}
	s.warn("warning", errors.New(harm))
	return nil
}

// withStopHint tells the user to stop the node if err is about a locked data directory.
func withStopHint(err error) error {
	if locked, ok := errors.AsType[*logstore.LockedError](err); ok {
		return fmt.Errorf("%s; stop that one first", locked.InUse())
	}
	return err
}

// recoveryDone is the JSON output of floe recover --members.
type recoveryDone struct {
	*cluster.Recovery
	Saved string `json:"saved"`
}

// printRecovery prints the state of the data directory, what may be lost, and the new membership.
func (s *session) printRecovery(r *cluster.Recovery) {
	s.linef("node      %s, data in %s", r.Node, r.Dir)
	s.linef("cluster   %s, voters %s", r.ClusterID, strings.Join(r.Voters, ", "))
	made := ""
	if r.LastTime != "" {
		made = ", made " + r.LastTime
	}
	s.linef("last      entry %d in term %d%s", r.Last, r.Term, made)
	if !r.StateTime.IsZero() {
		s.linef("age       this state last changed %s ago", max(0, time.Since(r.StateTime)).Round(time.Second))
	}
	if r.Membership != string(logstore.Member) {
		s.linef("member    no (%s); the cluster may have continued without this node, also at other addresses", r.Membership)
	}
	s.linef("content   %s, %s, %s, digest %s",
		api.Plural(r.Topics, "topic"), api.Plural(r.Routes, "route"), api.Plural(r.MEIDs, "MEID"), r.Digest)
	s.linef("")
	s.printLoss(r)
	s.linef("")
	var list, others []string
	for _, m := range r.Members {
		list = append(list, m.ID+" at "+m.Address)
		if m.ID != r.Node {
			others = append(others, m.ID)
		}
	}
	s.linef("voters will be %s", strings.Join(list, ", "))
	if len(others) > 0 {
		s.linef("only the data of %s is kept, as it is listed first; "+
			"it leads alone until the others have replicated it", r.Members[0].ID)
		s.linef("list first the node whose last entry has the highest term, and then the highest index;" +
			" to compare, run this on each without --yes")
		s.linef("run the same command on %s, too, with the members in the same order", strings.Join(others, ", "))
	}
	if len(r.Gone) > 0 {
		s.linef("%s will no longer be members, regardless of their data", strings.Join(r.Gone, ", "))
	}
	s.printTakeover(api.Takeover{Apps: r.Apps})
}

// printLoss prints which of this node's log entries are kept and which changes are lost.
func (s *session) printLoss(r *cluster.Recovery) {
	if !r.Counts() {
		s.linef("this node will be emptied, and a copy of its files kept; anything that %s does not have is lost",
			r.Members[0].ID)
		return
	}
	s.linef("entries up to %d are known to be committed", r.Committed)
	if more := r.Last - min(r.Committed, r.Last); more > 0 {
		s.linef("the %d after that are kept; they may be changes that were never acknowledged", more)
	}
	s.linef("changes that the others acknowledged after entry %d without this node are lost, "+
		"and cannot be listed from here", r.Last)
}

// skipped is the JSON output of floe recover --skip.
type skipped struct {
	Node  string `json:"node"`
	Index uint64 `json:"index"`
	Saved string `json:"saved"`
}

func runSkip(s *session, c *call) error {
	done, err := cluster.Skip(c.text("data"), uint64(c.number("skip")))
	if err != nil {
		return withStopHint(err)
	}
	return s.print(skipped{done.Node, done.Index, done.Copy}, func() {
		if done.Copy == "" {
			s.linef("node %s already skips entry %d", done.Node, done.Index)
			return
		}
		s.linef("node %s skips entry %d from now on; a copy of the entry is in %s", done.Node, done.Index, done.Copy)
		s.linef("run the same command on every other node before you start any of them")
	})
}
