package monitor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/dustin/go-humanize"
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/cli/member"
	"floe/cmd/node/internal/cli/node"
	"floe/cmd/node/internal/server"
	"floe/transport/http/api"
)

// printNodes prints one row per node. If the status has no node reports, it prints the members.
func printNodes(s *command.Session, st api.Status) {
	if len(st.Nodes) == 0 {
		member.PrintTable(s, st.Members, false)
		return
	}
	voters := map[string]bool{}
	for _, m := range st.Members {
		voters[m.ID] = m.Voter
	}
	w := s.Columns("ID\tADDRESS\tROLE\tVOTER\tVERSION\tAPPLIED\tLAG\tCONTACT\tDISK FREE\tCONNS\tQUEUED\tDROPPED")
	for _, n := range st.Nodes {
		console.Fprintf(w, "%s\t%s\t%s\t%t\t%s\t%s\n",
			n.ID, n.Address, member.RoleText(n.Role, n.Draining), voters[n.ID], n.Version, console.Verbatim(statsText(n, st.CountersHidden)))
	}
	_ = w.Flush()
}

// statsText formats the columns that are known only if the node responded.
func statsText(n api.NodeReport, countersHidden bool) string {
	if !n.Answers {
		return "-\t-\t-\t-\t-\t-\t-"
	}
	contact := "never"
	if n.ContactAge >= 0 {
		contact = time.Duration(n.ContactAge * float64(time.Second)).Round(100 * time.Millisecond).String()
	}
	connections := 0
	for _, c := range n.Connections {
		connections += c
	}
	counters := "-\t-"
	if !countersHidden {
		counters = fmt.Sprintf("%d\t%d", n.Events.Queued+n.Messages.Queued, n.Events.Dropped+n.Messages.Dropped)
	}
	return fmt.Sprintf("%d\t%d\t%s\t%s\t%d\t%s",
		n.AppliedIndex, n.Lag, contact, humanize.IBytes(n.DiskFree), connections, counters)
}

const (
	// largeCluster is the number of nodes above which status summarizes.
	largeCluster = 50
	// briefLines limits the number of non-voters, and of problems, in a summarized status.
	briefLines = 10
)

// briefStatus shortens the status of a large cluster to the voters, the queried node and the non-voters that need
// attention. rest summarizes the omitted nodes.
func briefStatus(st api.Status) (brief api.Status, rest string) {
	if len(st.Nodes) <= largeCluster {
		return st, ""
	}
	brief = st
	brief.Nodes = nil
	var healthy, unhealthy int
	var lag, queued, dropped uint64
	versions := map[string]bool{}
	for _, n := range st.Nodes {
		switch {
		case n.ID == st.Node || slices.ContainsFunc(st.Members, func(m api.Member) bool { return m.ID == n.ID && m.Voter }):
			brief.Nodes = append(brief.Nodes, n)
		case n.Role != "non-voter" || !n.Answers || n.Draining || len(n.Problems) > 0:
			if unhealthy++; unhealthy <= briefLines {
				brief.Nodes = append(brief.Nodes, n)
			}
		default:
			healthy++
			lag, versions[n.Version] = max(lag, n.Lag), true
			queued += n.Events.Queued + n.Messages.Queued
			dropped += n.Events.Dropped + n.Messages.Dropped
		}
	}
	if more := len(st.Problems) - briefLines; more > 1 {
		brief.Problems = append(slices.Clone(st.Problems[:briefLines]), fmt.Sprintf("and %d more", more))
	}
	var parts []string
	if unhealthy > briefLines {
		parts = append(parts, fmt.Sprintf("%d with problems", unhealthy-briefLines))
	}
	if healthy > 0 {
		counters := ""
		if !st.CountersHidden {
			counters = fmt.Sprintf(", %d queued, %d dropped", queued, dropped)
		}
		parts = append(parts, fmt.Sprintf("%d healthy (%s; lag up to %d%s)",
			healthy, strings.Join(slices.Sorted(maps.Keys(versions)), ", "), lag, counters))
	}
	return brief, strings.Join(parts, ", ")
}

func runStatus(ctx context.Context, s *command.Session, c *command.Call) error {
	checked := make(chan error, 1)
	go func() { checked <- s.CheckOneCluster(ctx) }()
	st, err := s.Client.Status(ctx)
	if mixed := <-checked; mixed != nil {
		hasAll := len(st.Findings) == len(st.Problems)+len(st.Warnings) // a caller with a grant gets only the texts
		st.Problems = slices.Insert(st.Problems, 0, mixed.Error())
		if hasAll {
			st.Findings = slices.Insert(st.Findings, 0, api.StatusFinding{Text: mixed.Error()})
		}
	}
	if err != nil {
		return err
	}
	if err := s.Print(st, func() { printStatus(s, st, c.Bool("all")) }); err != nil {
		return err
	}
	switch {
	case !c.Bool("check"):
	case len(st.Problems) > 0:
		return fmt.Errorf("the cluster has %s", api.Plural(len(st.Problems), "problem"))
	case st.Leader == "": // a node reports this as a problem only after a delay
		return errors.New("the cluster has no leader")
	}
	return nil
}

func printStatus(s *command.Session, st api.Status, all bool) {
	s.Linef("status     %s", verdict(st))
	s.Linef("cluster    %s", st.ClusterID)
	s.Linef("node       %s (%s)", st.Node, member.RoleText(st.Role, draining(st)))
	s.Linef("leader     %s in term %d", cmp.Or(st.Leader, "none"), st.Term)
	s.Linef("applied    %d, digest %s", st.AppliedIndex, cmp.Or(st.Digest, "-"))
	s.Linef("topics     %d", st.Topics)
	if st.Totals != nil {
		s.Linef("links      %d", st.Totals.Links)
		s.Linef("routes     %d", st.Totals.Routes)
		s.Linef("meids      %d", st.Totals.MEIDs)
	}
	s.Linef("data       %s", cmp.Or(st.Data, "-"))
	if c := st.Certificate; c != nil {
		s.Linef("tls        node %s of %s until %s, authority until %s",
			c.Node, c.Cluster, c.Ends.Format(time.DateOnly), c.AuthorityEnds.Format(time.DateOnly))
	}
	for _, name := range server.ListenerNames {
		if at := st.Listeners[name]; at != "" {
			from := node.PlaintextNote(st.Plain, name)
			if own := st.AllowFrom[name]; from == "" && len(own) > 0 {
				from = "  loopback and " + strings.Join(own, ", ")
			}
			s.Linef("%-10s %s%s", name, at, from)
		}
	}
	if st.IceAllow != "" {
		s.Linef("%-10s %s", "ice-allow", st.IceAllow)
	}
	if st.RMRAllow != "" {
		s.Linef("%-10s %s", "rmr-allow", st.RMRAllow)
	}
	s.Linef("")
	shown, rest := st, ""
	if !all {
		shown, rest = briefStatus(st)
	}
	printNodes(s, shown)
	if rest != "" {
		s.Linef("other non-voters: %s; see floe status --all", rest)
	}
	printBacklogs(s, st)
	printFindings(s, "warnings", st.Warnings, st.Findings)
	printFindings(s, "problems", shown.Problems, st.Findings)
}

// verdict summarizes a status. It calls a cluster healthy exactly if --check passes.
func verdict(st api.Status) string {
	text := "healthy"
	switch {
	case len(st.Problems) > 0:
		text = api.Plural(len(st.Problems), "problem")
	case st.Leader == "":
		text = "without a leader"
	}
	if len(st.Warnings) > 0 {
		text += ", " + api.Plural(len(st.Warnings), "warning")
	}
	return text
}

// printFindings prints a heading and the texts, if there are any. A text ends with its code if findings has one.
func printFindings(s *command.Session, heading string, texts []string, findings []api.StatusFinding) {
	if len(texts) == 0 {
		return
	}
	codes := map[string]string{}
	for _, f := range findings {
		codes[f.Text] = f.Code
	}
	width, _ := screenSize(s.Out)
	s.Linef("\n%s:", heading)
	for _, text := range texts {
		if code := codes[text]; code != "" {
			text += " [" + code + "]"
		}
		s.Linef("%s", console.Verbatim(wrapFinding(api.Printable(text), width)))
	}
}

// wrapFinding indents a text, and breaks it between words into lines of at most width characters. A longer word, such
// as a path, stays in one piece. A width of 0 means no limit.
func wrapFinding(text string, width int) string {
	if width == 0 {
		return "  " + text
	}
	words := strings.Split(text, " ")
	done, line := "", "  "+words[0]
	for _, word := range words[1:] {
		if utf8.RuneCountInString(line+" "+word) <= width {
			line += " " + word
			continue
		}
		done += line + "\n"
		line = "      " + word
	}
	return done + line
}

// draining reports whether the node that returned st is draining.
func draining(st api.Status) bool {
	return slices.ContainsFunc(st.Members, func(m api.Member) bool { return m.ID == st.Node && m.Draining })
}

// StatusCommands returns floe status.
func StatusCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "status", HasJSON: true, HasStale: true, Shell: true,
			Short: "show the cluster's state and problems; works without a leader",
			Long: `Show whether the cluster is healthy, then its nodes, backlogs, warnings and
problems. A warning or problem ends with its code in brackets, if it has one.
Alerts name the same code. On a terminal, long lines are wrapped. The command
works without a leader. A dash stands for a value that is unknown, or that the
caller's grant hides.`,
			Flags: func(f *pflag.FlagSet) {
				f.Bool("all", false, fmt.Sprintf("list every node and problem, also with more than %d nodes", largeCluster))
				f.Bool("check", false, "exit with code 1 if there is a problem; warnings do not count")
				flagvalue.MarkNotInherited(f, "check")
			},
			Example: "floe status\nfloe status --json\nfloe status --check || echo floe needs attention",
			Run:     runStatus},
	}
}
