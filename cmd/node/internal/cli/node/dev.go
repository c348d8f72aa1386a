package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"al.essio.dev/pkg/shellescape"
	"github.com/spf13/pflag"

	"floe/cluster/logstore"
	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/server"
)

const devHelp = `Start a cluster on 127.0.0.1 for development and tests, with Ice, NATS (also
over WebSocket), RMR and the web UI. Each node is a process. The first takes the
usual ports if they are free, and the others take higher ones. Flags after --
are passed to floe start.

It prints the addresses and process ids, and the commands that add and restart
a node. A node that is killed stays down, and the others carry on. With --json
it prints one line once all nodes are ready.

Ctrl-C or SIGTERM stops all nodes and deletes their data. With --data the data
is kept, and the next floe dev starts the same cluster again.`

// maxDevNodes limits --nodes, so that a typing error does not start hundreds of processes.
const maxDevNodes = 15

// DevCommands returns floe dev.
func DevCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "dev", Args: "[-- START FLAGS]", Max: -1, Local: true, HasJSON: true,
			Short: "start a throwaway cluster on this machine",
			Long:  devHelp,
			Flags: func(f *pflag.FlagSet) {
				f.Var(flagvalue.Number(3, 1, maxDevNodes), "nodes", "number of nodes")
				f.Var(flagvalue.Text(""), "data", "`DIR` that keeps the nodes' data and logs")
			},
			Example: "floe dev\nfloe dev --nodes 5 --data cluster -- --log-level debug",
			RunBy:   "TestDevKeepsItsClusterInTheDataDirectory",
			Run:     runDev},
	}
}

func runDev(ctx context.Context, s *command.Session, c *command.Call) error {
	if len(c.Args) > 0 && c.Flags.ArgsLenAtDash() != 0 {
		return command.Usagef("`dev' takes no arguments, got %q: use --nodes N, and put flags of floe start after --", c.Args[0])
	}
	ctx, stop := untilTerminalCloses(ctx) // a closed terminal leaves nothing behind
	defer stop()
	surviveSignals()

	args := c.Args
	if file := c.Text("config"); file != "" {
		args = append([]string{"--config", file}, args...)
	}
	planner, err := newDevPlanner(s.Process, args)
	if err != nil {
		return err
	}
	defer planner.release()

	cluster := &devCluster{dir: c.Text("data"), temporary: c.Text("data") == "", stderr: s.Err}
	if err := cluster.openDir(); err != nil {
		return err
	}
	err = serveDev(ctx, s, c, cluster, planner)
	if ctx.Err() != nil {
		err = nil
	}
	return errors.Join(err, cluster.stop())
}

// serveDev starts the nodes, prints where they are, and returns when ctx is done.
func serveDev(ctx context.Context, s *command.Session, c *command.Call, cluster *devCluster, planner *devPlanner) error {
	ids, next, err := devNodeIDs(cluster.dir, int(c.Number("nodes")), c.Flags.Changed("nodes"))
	if err != nil {
		return err
	}
	nodes, err := planner.plan(cluster.dir, append(ids, next))
	if err != nil {
		return err
	}
	cluster.nodes, cluster.spare = nodes[:len(ids)], nodes[len(ids)]
	if err := cluster.start(ctx); err != nil {
		return err
	}
	if err := printDev(s, cluster, planner.avoided); err != nil {
		return err
	}
	cluster.reportExits(ctx)
	return nil
}

// devNodeIDs returns the nodes to run in dir, and an unused id. These are the members that dir already holds, and as
// many new nodes as are needed to reach count. Unless exact is set, count applies only to a new cluster.
func devNodeIDs(dir string, count int, exact bool) (ids []string, next string, err error) {
	used := map[string]bool{}
	for _, at := range devDataDirs(dir) {
		identity, err := logstore.ReadIdentity(at)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, "", err
		}
		used[filepath.Base(at)] = true
		if identity.State != logstore.Left && identity.State != logstore.Removed {
			ids = append(ids, filepath.Base(at))
		}
	}
	if exact && len(ids) > count {
		return nil, "", command.Usagef("--nodes %d: %s holds a cluster of %d nodes; start it without --nodes, "+
			"and remove nodes with floe leave", count, dir, len(ids))
	}
	if len(ids) > 0 && !exact {
		count = len(ids)
	}
	for i := 1; ; i++ {
		switch id := fmt.Sprintf("n%d", i); {
		case used[id]:
		case len(ids) < count:
			ids = append(ids, id)
		default:
			return ids, id, nil
		}
	}
}

// devDataDirs returns the data directories n1, n2, ... in dir, in numerical order.
func devDataDirs(dir string) []string {
	var found []string
	for _, pattern := range []string{"n[1-9]", "n[1-9][0-9]"} {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
		for _, name := range names {
			found = append(found, filepath.Join(dir, name))
		}
	}
	return found
}

// devSummary is the output of floe dev --json.
type devSummary struct {
	Nodes []devNodeSummary `json:"nodes"`
	// Addr is the value for --addr or FLOE_ADDR.
	Addr string `json:"addr"`
	Data string `json:"data"`
	// Add is the command line that starts one more node.
	Add []string `json:"add"`
}

// devNodeSummary describes one node. The address of a listener that is off is empty.
type devNodeSummary struct {
	ID     string `json:"id"`
	PID    int    `json:"pid"`
	HTTP   string `json:"http"`
	Peer   string `json:"peer"`
	Ice    string `json:"ice"`
	NATS   string `json:"nats"`
	NATSWS string `json:"nats_ws"`
	RMR    string `json:"rmr"`
	RTG    string `json:"rtg"`
	Log    string `json:"log"`
	// Restart is the command line that starts the node again.
	Restart []string `json:"restart"`
}

func printDev(s *command.Session, cluster *devCluster, avoided string) error {
	summary := devSummary{Data: cluster.dir, Add: cluster.spare.command(cluster.program)}
	var addresses []string
	for _, n := range cluster.nodes {
		at := n.listeners
		addresses = append(addresses, at["http"])
		summary.Nodes = append(summary.Nodes, devNodeSummary{
			ID: n.id, PID: n.process.Pid, HTTP: at["http"], Peer: at["peer"], Ice: at["ice"], NATS: at["nats"],
			NATSWS: at["nats-ws"], RMR: at["rmr"], RTG: at["rtg"], Log: n.logFile(), Restart: n.command(cluster.program),
		})
	}
	summary.Addr = strings.Join(addresses, ",")
	if s.JSON {
		return s.PrintJSONLine(summary)
	}

	bold, blue, green := paint(s, "1"), paint(s, "36"), paint(s, "32")
	s.Linef("floe %s is ready. Data and logs are in %s\n", s.Version, blue(cluster.dir))
	if err := printDevNodes(s, cluster.nodes); err != nil {
		return err
	}
	if avoided != "" {
		s.Linef("\n%s %s is in use, perhaps by another floe, so this cluster moved to other ports than usual.",
			paint(s, "33")("Note:"), avoided)
	}
	last := cluster.nodes[len(cluster.nodes)-1]
	s.Linef("\nWeb UI:\n  %s", blue("http://"+addresses[0]+"/"))
	s.Linef("Use the cluster from another terminal:\n  %s", green("export FLOE_ADDR="+shellescape.Quote(summary.Addr)))
	s.Linef("Add a node:\n  %s", green(cluster.spare.commandLine()))
	s.Linef("Kill %s and start it again:\n  %s\n  %s",
		last.id, green(fmt.Sprintf("kill -9 %d", last.process.Pid)), green(last.commandLine()))
	if cluster.temporary {
		s.Linef("\n%s stops the cluster and deletes its data.", bold("Ctrl-C"))
	} else {
		s.Linef("\n%s stops the cluster.", bold("Ctrl-C"))
	}
	return nil
}

// printDevNodes prints a table with a column for each node and a row for each listener.
func printDevNodes(s *command.Session, nodes []*devNode) error {
	row := func(title string, cell func(*devNode) string) string {
		for _, n := range nodes {
			title += "\t" + cell(n)
		}
		return title
	}
	w := s.Columns(row("node", func(n *devNode) string { return n.id }))
	fmt.Fprintln(w, row("pid", func(n *devNode) string { return fmt.Sprint(n.process.Pid) }))
	for _, name := range server.ListenerNames {
		if nodes[0].listeners[name] != "" {
			fmt.Fprintln(w, row(name, func(n *devNode) string { return n.listeners[name] }))
		}
	}
	return w.Flush()
}
