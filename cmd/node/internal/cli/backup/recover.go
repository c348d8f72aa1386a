package backup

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

	"al.essio.dev/pkg/shellescape"
	"github.com/spf13/pflag"

	"floe/cluster"
	"floe/cluster/logstore"
	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/server"
	"floe/transport/http/api"
)

// RecoverCommands returns floe recover and floe salvage.
func RecoverCommands() []*command.Spec {
	return []*command.Spec{
		salvageCommand(),
		{Name: "recover", HasJSON: true, Local: true,
			Short: "recover a cluster from a stopped node's data",
			Long: `Repair the data directory of a stopped node.

With --members: recover from the permanent loss of a majority. The command prints
what may be lost and, after --yes or a confirmation, rewrites the membership to
the listed nodes, which must include this one. List all survivors and run the same
command on each. Only the data of the first is kept; the others are emptied and
replicate from it. So list first the node whose last entry has the highest term,
and then the highest index. A survivor that was ahead of the first refuses to
start. Then repeat the command on each, with that node first and --start-over, or
give up its changes with --discard-newer.

The old files are kept beside the new ones. Nodes that are not listed cannot
return with their old data: they idle, or exit if --join names a recovered node.
The command first asks the old voters. It refuses while they have a leader, or one
of them is paused or rejects the request. It warns of those that it cannot reach.

With --skip: permanently skip a log entry that no node can apply; floe status
names it. Run this on every node before starting any of them.`,
			Flags: func(f *pflag.FlagSet) {
				f.Var(flagvalue.Text(""), "data", "the node's data directory (required)")
				f.Var(flagvalue.AddingUp(flagvalue.Text(""), ","), "members",
					"surviving nodes with their peer addresses, `ID=HOST:PORT[,...]`; the data of the first is kept")
				f.Bool("start-over", false, "with --members: use the files from before the last recovery, and lose the changes since")
				flagvalue.MarkNotInherited(f, "start-over")
				f.Bool("discard-newer", false, "let a survivor that was ahead of the first join, without its newer changes")
				flagvalue.MarkNotInherited(f, "discard-newer")
				f.Bool("yes", false, "do not ask for confirmation")
				f.Bool("force", false, "recover although the cluster seems to run; its nodes then stop serving")
				flagvalue.MarkNotInherited(f, "force")
				f.Var(flagvalue.Text(""), "tls-ca", "`FILE` with the cluster's CA certificate, to ask the old voters over TLS")
				f.Var(flagvalue.Text(""), "tls-cert", "the node's certificate `FILE`")
				f.Var(flagvalue.Text(""), "tls-key", "private key `FILE` for --tls-cert")
				flagvalue.AddWithoutDefault(f, flagvalue.Number(0, 1, math.MaxInt64), "skip", "`INDEX` of an entry that cannot be applied")
			},
			Example: "floe recover --data floe-data --members n1=10.0.0.1:7400\n" +
				"floe recover --data floe-data --skip 4711", RunBy: "TestSkip",
			Run: runRecover},
	}
}

func runRecover(ctx context.Context, s *command.Session, c *command.Call) error {
	if err := c.NeedFlags("recover", "data"); err != nil {
		return err
	}
	lists, skips := c.Flags.Changed("members"), c.Flags.Changed("skip")
	switch {
	case c.Bool("start-over") && !lists:
		return command.Usagef("--start-over needs --members")
	case c.Bool("discard-newer") && (lists || skips):
		return command.Usagef("--discard-newer takes neither --members nor --skip")
	case c.Bool("discard-newer"):
		return runDiscardNewer(s, c)
	case lists == skips:
		return command.Usagef("`recover' needs either --members or --skip")
	case skips:
		return runSkip(s, c)
	}

	members, err := cluster.ParseMembers(c.Text("members"))
	if err != nil {
		return command.Usagef("--members: %v; nothing was changed", err)
	}
	open := cluster.OpenRecovery
	if c.Bool("start-over") {
		open = cluster.ReopenRecovery
	}
	r, err := open(c.Text("data"), members, nil)
	if err != nil {
		return fmt.Errorf("%w; nothing was changed", withStopHint(err))
	}
	defer r.Close()
	if !s.JSON {
		printRecovery(s, r)
	}
	warnOfRevivedAccess(s, r)
	if err := checkClusterIsDown(ctx, s, c, r); err != nil {
		return err
	}
	showOnce := func(question *command.Session) {
		if s.JSON && !question.JSON {
			printRecovery(question, r)
		}
	}
	if err := cmp.Or(s.ObtainConsent(c, command.Preview{Show: showOnce}), ctx.Err()); err != nil {
		return err
	}
	saved, err := r.Recover(time.Now())
	if err != nil {
		return err
	}
	done := recoveryDone{r, saved}
	return s.Print(done, func() {
		s.Linef("recovered; the original files are in %s", saved)
		if !r.Counts() {
			s.Linef("start the node as usual; it waits for %s", members[0].ID)
			return
		}
		s.Linef("start the node as usual; new nodes join through it with an empty data directory and --join %s",
			shellescape.Quote(members[0].Address))
	})
}

// warnOfRevivedAccess warns if the state that a recovery keeps is known to lack a withdrawal of access.
func warnOfRevivedAccess(s *command.Session, r *cluster.Recovery) {
	_, err := os.Stat(filepath.Join(r.Dir, server.RevocationFile))
	revoked := err == nil
	if revoked {
		s.Warn("warning", errors.New("this node's certificate was revoked; it serves no clients until it has a new one"))
	}
	outdated := revoked || r.MissedWithdrawal
	if outdated && r.Counts() {
		s.Warn("warning", errors.New("this node has missed a withdrawal of access, so a recovery makes withdrawn tokens, "+
			"certificates or grants valid again; prefer a survivor with a later entry, or else check floe token list "+
			"and floe access list afterwards, and repeat the withdrawals"))
	}
}

// checkClusterIsDown refuses a recovery that would displace a running cluster, unless --force is given.
func checkClusterIsDown(ctx context.Context, s *command.Session, c *command.Call, r *cluster.Recovery) error {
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
		s.Warn("warning", fmt.Errorf("cannot reach the old voters at %s; make sure that they are down before you "+
			"start this node: if they still run, it takes them out of service, and their later changes are lost",
			strings.Join(unreachable, ", ")))
	}
	if evidence == "" {
		return nil
	}
	harm := evidence + "; a recovery takes its nodes out of service, and loses the changes that this node lacks"
	if !c.Bool("force") {
		return errors.New(harm + "; stop them first, or add --force; nothing was changed")
	}
	s.Warn("warning", errors.New(harm))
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
func printRecovery(s *command.Session, r *cluster.Recovery) {
	s.Linef("node      %s, data in %s", r.Node, r.Dir)
	if r.From != "" {
		s.Linef("from      %s; all changes since that earlier recovery are lost", r.From)
	}
	s.Linef("cluster   %s, voters %s", r.ClusterID, strings.Join(r.Voters, ", "))
	made := ""
	if r.LastTime != "" {
		made = ", made " + r.LastTime
	}
	s.Linef("last      entry %d in term %d%s", r.Last, r.Term, made)
	if !r.StateTime.IsZero() {
		s.Linef("age       this state last changed %s ago", max(0, time.Since(r.StateTime)).Round(time.Second))
	}
	if r.Membership != string(logstore.Member) {
		s.Linef("member    no (%s); the cluster may have continued without this node, also at other addresses", r.Membership)
	}
	s.Linef("content   %s, %s, %s, digest %s",
		api.Plural(r.Topics, "topic"), api.Plural(r.Routes, "route"), api.Plural(r.MEIDs, "MEID"), r.Digest)
	s.Linef("")
	printLoss(s, r)
	s.Linef("")
	var voters, nonVoters, others []string
	for _, m := range r.Members {
		if slices.Contains(r.NonVoters, m.ID) {
			nonVoters = append(nonVoters, m.ID+" at "+m.Address)
		} else {
			voters = append(voters, m.ID+" at "+m.Address)
		}
		if m.ID != r.Node {
			others = append(others, m.ID)
		}
	}
	s.Linef("voters will be %s", strings.Join(voters, ", "))
	if len(nonVoters) > 0 {
		s.Linef("non-voters remain %s", strings.Join(nonVoters, ", "))
	}
	if len(others) > 0 {
		s.Linef("only the data of %s is kept, as it is listed first; "+
			"it leads alone until the others have replicated it", r.Members[0].ID)
		s.Linef("list first the node whose last entry has the highest term, and then the highest index;" +
			" to compare, run this on each without --yes")
		s.Linef("run the same command on %s, too, with the members in the same order", strings.Join(others, ", "))
	}
	if len(r.Gone) > 0 {
		s.Linef("%s will no longer be members, regardless of their data", strings.Join(r.Gone, ", "))
	}
	printTakeover(s, api.Takeover{Apps: r.Apps, Ended: r.EndedApps})
}

// printLoss prints which of this node's log entries are kept and which changes are lost.
func printLoss(s *command.Session, r *cluster.Recovery) {
	if !r.Counts() {
		s.Linef("this node will be emptied, and a copy of its files kept; it refuses to start if it was ahead of %s",
			r.Members[0].ID)
		return
	}
	s.Linef("entries up to %d are known to be committed", r.Committed)
	if more := r.Last - min(r.Committed, r.Last); more > 0 {
		s.Linef("the %d after that are kept; they may be changes that were never acknowledged", more)
	}
	s.Linef("changes that the others acknowledged after entry %d without this node are lost, "+
		"and cannot be listed from here", r.Last)
}

func runDiscardNewer(s *command.Session, c *command.Call) error {
	done, err := cluster.DiscardNewer(c.Text("data"), func(d cluster.Discarded) error {
		return s.ObtainConsent(c, command.Preview{Show: func(s *command.Session) {
			if s.JSON {
				return
			}
			s.Linef("node %s had entries up to %d in term %d; the changes among them that %s lacks are lost",
				d.Node, d.Last, d.Term, d.First)
			s.Linef("tokens, certificates and grants that those changes withdrew stay valid, so withdraw them once more")
		}})
	})
	if err != nil {
		return withStopHint(err)
	}
	return s.Print(done, func() { s.Linef("start the node as usual; its former files stay in %s", done.Saved) })
}

// skipped is the JSON output of floe recover --skip.
type skipped struct {
	Node  string `json:"node"`
	Index uint64 `json:"index"`
	Saved string `json:"saved"`
}

func runSkip(s *command.Session, c *command.Call) error {
	done, err := cluster.Skip(c.Text("data"), uint64(c.Number("skip")))
	if err != nil {
		return withStopHint(err)
	}
	return s.Print(skipped{done.Node, done.Index, done.Copy}, func() {
		if done.Copy == "" {
			s.Linef("node %s already skips entry %d", done.Node, done.Index)
			return
		}
		s.Linef("node %s skips entry %d from now on; a copy of the entry is in %s", done.Node, done.Index, done.Copy)
		s.Linef("run the same command on every other node before you start any of them")
	})
}
