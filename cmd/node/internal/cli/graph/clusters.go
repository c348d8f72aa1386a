package graph

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// ClusterCommands returns floe clusters and its subcommands.
func ClusterCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "clusters", Shell: true, Short: "register other floe clusters for federation",
			Long: `Register other floe clusters. floe link A NAME/B then links a topic to one of
theirs. If all nodes of a cluster change address at once, add it again; links are
kept. If it was restored from a backup, add it with --replace.`,
			Example: "floe clusters add east 10.1.0.1:7400,10.1.0.2:7400\nfloe link A east/B 5"},
		{Parent: "clusters", Shell: true, Name: "add", Args: "NAME HOST[:PORT][,...]", Min: 2, Max: 2, HasJSON: true,
			Short: "register a cluster by the peer addresses of some of its nodes",
			Flags: func(f *pflag.FlagSet) {
				f.Bool("replace", false, "point NAME at its restored successor; links keep their costs and backlogs")
			},
			Example: "floe clusters add east 10.1.0.1:7400,10.1.0.2:7400",
			Run:     runAddCluster},
		{Parent: "clusters", Shell: true, Name: "list", HasJSON: true, HasStale: true,
			Short:   "list the registered clusters",
			Long:    "List the registered clusters. Links from other clusters are noted on stderr.",
			Example: "floe clusters list",
			Run:     runListClusters},
		{Parent: "clusters", Shell: true, Name: "remove", Args: "NAME", Min: 1, Max: 1,
			Short:   "unregister a cluster that no link points to",
			Example: "floe clusters remove east",
			Flags:   command.AddDiffFlag,
			Run:     runRemoveCluster},
	}
}

// farTimeout is the default timeout of a request for which the node has to query another cluster.
const farTimeout = 30 * time.Second

// farClient returns a client for such a request. The caller must close it.
func farClient(s *command.Session) *client.Client {
	config := s.Config
	if !s.TimeoutGiven {
		config.Timeout = farTimeout
	}
	return client.New(config)
}

func runAddCluster(ctx context.Context, s *command.Session, c *command.Call) error {
	if c.Args[0] == "" || strings.Contains(c.Args[0], "/") {
		return command.Usagef("`clusters add' needs a name without a slash for the cluster, not %q", c.Args[0])
	}
	addresses := flagvalue.PeerAddresses("")
	if err := addresses.Set(c.Args[1]); err != nil {
		return command.Usagef("`clusters add': %v", err)
	}
	far := farClient(s)
	defer far.Close()
	added, err := far.AddCluster(ctx, api.Cluster{
		Name: c.Args[0], Addresses: strings.Split(addresses.Text, ","), Replace: c.Bool("replace"),
	})
	if err != nil {
		return err
	}
	if added.Warning != "" {
		s.PrintWarnings([]string{added.Warning})
	}
	return s.Print(added, func() { s.Linef("%s is cluster %s", added.Name, added.ID) })
}

func runListClusters(ctx context.Context, s *command.Session, _ *command.Call) error {
	all, err := s.Client.Clusters(ctx)
	if err != nil {
		return err
	}
	return s.Print(all, func() {
		s.HintIfEmpty(len(all), "no other clusters are known; add one with floe clusters add NAME HOST:PORT")
		for _, c := range all {
			s.Linef("%s %s %s", c.Name, c.ID, strings.Join(c.Addresses, ","))
		}
		noteLinksFromClusters(ctx, s, "")
	})
}

func runRemoveCluster(ctx context.Context, s *command.Session, c *command.Call) error {
	name := c.Args[0]
	plan := func() (command.Preview, error) {
		all, err := s.Client.Clusters(ctx)
		if err == nil && !slices.ContainsFunc(all, func(known api.Cluster) bool { return known.Name == name }) {
			err = fmt.Errorf("no cluster is named %q", name)
		}
		return command.RemovalPreview([]string{"cluster " + name}), err
	}
	return s.RunFlow(c, command.Flow{Plan: plan, Commit: func(bool) error { return s.Client.RemoveCluster(ctx, name) }})
}
