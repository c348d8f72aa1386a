package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"floe/transport/http/api"
	"floe/transport/http/client"
)

func clusterCommands() []*command {
	return []*command{
		{name: "clusters", shell: true, short: "register other floe clusters for federation",
			long: `Register other floe clusters. floe link A NAME/B then links a topic to one of
theirs. If all nodes of a cluster change address at once, add it again; links are
kept. If it was restored from a backup, add it with --replace.`,
			example: "floe clusters add east 10.1.0.1:7400,10.1.0.2:7400\nfloe link A east/B 5"},
		{parent: "clusters", shell: true, name: "add", args: "NAME HOST[:PORT][,...]", min: 2, max: 2, hasJSON: true,
			short: "register a cluster by the peer addresses of some of its nodes",
			flags: func(f *pflag.FlagSet) {
				f.Bool("replace", false, "point NAME at its restored successor; links keep their costs and backlogs")
			},
			example: "floe clusters add east 10.1.0.1:7400,10.1.0.2:7400",
			run:     runAddCluster},
		{parent: "clusters", shell: true, name: "list", hasJSON: true, hasStale: true,
			short:   "list the registered clusters",
			long:    "List the registered clusters. Links from other clusters are noted on stderr.",
			example: "floe clusters list",
			run:     runListClusters},
		{parent: "clusters", shell: true, name: "remove", args: "NAME", min: 1, max: 1,
			short:   "unregister a cluster that no link points to",
			example: "floe clusters remove east",
			flags:   addDiffFlag,
			run:     runRemoveCluster},
	}
}

// farTimeout is the default timeout of a request for which the node has to query another cluster.
const farTimeout = 30 * time.Second

// farClient returns a client for such a request. The caller must close it.
func (s *session) farClient() *client.Client {
	config := s.config
	if !s.timeoutGiven {
		config.Timeout = farTimeout
	}
	return client.New(config)
}

func runAddCluster(ctx context.Context, s *session, c *call) error {
	if c.args[0] == "" || strings.Contains(c.args[0], "/") {
		return usagef("`clusters add' needs a name without a slash for the cluster, not %q", c.args[0])
	}
	addresses := newAddresses("")
	if err := addresses.Set(c.args[1]); err != nil {
		return usagef("`clusters add': %v", err)
	}
	far := s.farClient()
	defer far.Close()
	added, err := far.AddCluster(ctx, api.Cluster{
		Name: c.args[0], Addresses: strings.Split(addresses.text, ","), Replace: c.bool("replace"),
	})
	if err != nil {
		return err
	}
	known, _ := s.client.Clusters(ctx) // the cluster is registered even if this fails
	for _, other := range known {
		if other.ID == added.ID && other.Name != added.Name {
			fprintf(s.err, "warning: %q is the same cluster as %q, so events for either name go to the same topics; "+
				"if it was started from a copy of the other's disks, remove this name and restore the site into a new cluster\n",
				added.Name, other.Name)
		}
	}
	return s.print(added, func() { s.linef("%s is cluster %s", added.Name, added.ID) })
}

func runListClusters(ctx context.Context, s *session, _ *call) error {
	all, err := s.client.Clusters(ctx)
	if err != nil {
		return err
	}
	return s.print(all, func() {
		s.hintIfEmpty(len(all), "no other clusters are known; add one with floe clusters add NAME HOST:PORT")
		for _, c := range all {
			s.linef("%s %s %s", c.Name, c.ID, strings.Join(c.Addresses, ","))
		}
		noteLinksFromClusters(ctx, s, "")
	})
}

func runRemoveCluster(ctx context.Context, s *session, c *call) error {
	name := c.args[0]
	plan := func() (preview, error) {
		all, err := s.client.Clusters(ctx)
		if err == nil && !slices.ContainsFunc(all, func(known api.Cluster) bool { return known.Name == name }) {
			err = fmt.Errorf("no cluster is named %q", name)
		}
		return removalPreview([]string{"cluster " + name}), err
	}
	return s.runFlow(c, flow{plan: plan, commit: func(bool) error { return s.client.RemoveCluster(ctx, name) }})
}
