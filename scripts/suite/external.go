package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/workload"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// externalRun is a run against a cluster that the user started.
type externalRun struct {
	options
	// prefix begins the name of every topic that the run creates.
	prefix     string
	unchecked  []check.Omission
	impossible []check.Omission
	// listeners holds the RMR applications that the run registered.
	listeners []string
	// changedRoutes is set once the run may have loaded routes.
	changedRoutes bool
}

// runOutside tests the cluster of --addr, and removes what it created there.
func runOutside(ctx context.Context, o options) error {
	x := &externalRun{options: o, prefix: "jepsen." + strings.ToLower(rand.Text()[:8]) + "."}
	if err := x.prepare(ctx); err != nil {
		return err
	}
	if x.Plan {
		x.describe()
		return nil
	}
	if err := errors.Join(x.test(ctx), x.cleanUp()); err != nil {
		return err
	}
	return judge(x.Report, os.Stdout)
}

// prepare settles the nodes, workloads and faults. It changes nothing in the cluster.
func (x *externalRun) prepare(ctx context.Context) error {
	if err := x.user.discover(ctx); err != nil {
		return err
	}
	x.Nodes, x.NonVoters = 0, 0
	for i, n := range x.user.nodes {
		x.user.nodes[i].Prefix = x.prefix
		if n.NonVoter {
			x.NonVoters++
		} else {
			x.Nodes++
		}
	}
	if err := x.selectWorkloads(ctx); err != nil {
		return err
	}
	if err := x.compile(); err != nil {
		return err
	}
	if err := x.checkPossible(); err != nil {
		return err
	}
	if x.scenario == nil {
		if err := x.selectFaults(); err != nil {
			return err
		}
	}
	within, cancel := context.WithTimeout(ctx, recoveryLimit)
	defer cancel()
	return awaitReady(within, x.user.nodes)
}

// requested reports whether the command line names the workload itself.
func (x *externalRun) requested(name string) bool {
	return x.given["workload"] && x.Workload.has(name) && len(x.Workload) < len(allWorkloads)
}

// omit leaves a workload out, and records why. That is an error if the user asked for it by name.
func (x *externalRun) omit(name, reason string) error {
	if x.requested(name) {
		return &inputError{fmt.Errorf("the workload %s cannot run: %s", name, reason)}
	}
	x.Workload = slices.DeleteFunc(slices.Clone(x.Workload), func(w string) bool { return w == name })
	x.unchecked = append(x.unchecked, check.Omission{What: "workload " + name, Reason: reason})
	return nil
}

func (x *externalRun) selectWorkloads(ctx context.Context) error {
	if len(x.Workload) == len(allWorkloads) {
		x.given["workload"] = false
	}
	errs := []error{
		x.omit("members", "it needs a spare node; use --nemesis churn, or leave and join in a scenario"),
		x.omit("bulk", "it works only on a cluster that the suite starts"),
		x.omit("backlogs", "it needs access to the nodes' disks"),
	}
	for _, name := range []string{"routes", "meids"} {
		if !x.requested(name) {
			errs = append(errs, x.omit(name, "it changes routes; name it in --workload to run it"))
		}
	}
	if err := errors.Join(errs...); err != nil || !x.Workload.messages() {
		return err
	}
	c := x.client()
	defer c.Close()
	text, err := c.Routes(ctx)
	if routes, owners := check.TableLines(string(text)); err == nil && len(routes)+len(owners) > 0 {
		err = &inputError{errors.New("the workloads routes and meids replace the route table, so they run only on a " +
			"cluster without routes and MEIDs")}
	}
	return err
}

// selectFaults limits the kinds of a random run to those that the hook supports. It keeps those that change members
// only if --nemesis names them.
func (x *externalRun) selectFaults() error {
	if x.byHand() {
		x.Nemesis = nil
		return nil
	}
	x.impossible = x.options.impossible()
	named := len(x.Nemesis) < len(nemesis.DefaultKinds())
	if named && len(x.impossible) > 0 {
		return &inputError{fmt.Errorf("--nemesis: %s %s", x.impossible[0].What, x.impossible[0].Reason)}
	}
	x.Nemesis = slices.DeleteFunc(slices.Clone(x.Nemesis), func(k schedule.Kind) bool {
		if slices.ContainsFunc(x.impossible, func(o check.Omission) bool { return o.What == string(k) }) {
			return true
		}
		if nemesis.Of(k).ChangesMembers && !named {
			x.impossible = append(x.impossible, check.Omission{What: string(k),
				Reason: "changes members; name it in --nemesis to inject it"})
			return true
		}
		return false
	})
	if len(x.Nemesis) == 0 {
		return &inputError{fmt.Errorf("the hook lists no fault for a random run, such as kill; it printed %q",
			strings.Join(x.user.verbs, " "))}
	}
	return nil
}

func (x *externalRun) describe() {
	for _, n := range x.user.nodes {
		fmt.Printf("node %s at %s\n", n.Name, api.Printable(n.HTTP))
	}
	announce(x.options)
	printOmissions("left out", slices.Concat(x.impossible, x.unchecked))
}

// client returns a client that fails over between all nodes.
func (x *externalRun) client() *client.Client {
	config := client.Config{Timeout: 2 * workload.Patience, Token: x.user.nodes[0].Token}
	for _, n := range x.user.nodes {
		config.Addresses, config.TLS = append(config.Addresses, n.URL()), cmp.Or(config.TLS, n.TLS)
	}
	return client.New(config)
}

func (x *externalRun) test(ctx context.Context) error {
	fmt.Printf("the run's topics begin with %s\n", x.prefix)
	if err := x.tryListeners(ctx); err != nil {
		return err
	}
	if x.scenario != nil {
		if err := x.checkExpectations(); err != nil {
			return err
		}
	}
	x.describe()
	if err := emptyReport(x.options); err != nil {
		return err
	}
	x.Started = time.Now().UnixNano()
	r, err := newRun(x.options, nil, x.user.nodes)
	if err != nil {
		return err
	}
	info := &r.runInfo
	info.External, info.Names, info.Voters = true, x.cluster().Names, x.cluster().Names[:x.Nodes]
	info.Unchecked, info.Impossible = x.unchecked, x.impossible
	info.Versions["floe"], info.Network = x.user.version, "a cluster that the user started"
	x.changedRoutes = x.Workload.messages()
	err = r.execute(ctx)
	if r.apps != nil {
		x.listeners = r.apps.Listeners()
	}
	return errors.Join(err, r.close())
}

// tryListeners leaves out the workloads whose listeners this machine cannot use on every node. It uses a topic of its
// own to tell that an Ice address belongs to this cluster.
func (x *externalRun) tryListeners(ctx context.Context) error {
	const topic = "reachable"
	c := x.client()
	defer c.Close()
	if _, err := c.Create(ctx, x.prefix+topic); err != nil {
		return fmt.Errorf("create a topic: %w", err)
	}
	nodes := x.user.nodes
	iceErr := x.tryEach("Ice", workload.Node.Ice, func(n workload.Node) error {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // the node may not have the topic yet
		defer cancel()
		return poll(ctx, "its response", func() error { return n.CheckIce(topic) })
	})
	if err := c.Destroy(ctx, x.prefix+topic, false); err != nil {
		return fmt.Errorf("destroy a topic: %w", err)
	}
	var errs []error
	omit := func(cause error, names ...string) {
		for _, name := range names {
			if cause != nil && x.Workload.has(name) {
				errs = append(errs, x.omit(name, cause.Error()))
			}
		}
	}
	omit(iceErr, "events", "bursts")
	if x.Workload.has("nats") {
		omit(x.tryEach("NATS", func(n workload.Node) string { return n.NATS }, workload.Node.CheckNATS), "nats")
	}
	if x.Workload.messages() {
		omit(cmp.Or(x.tryEach("RMR", func(n workload.Node) string { return n.RMR }, nil),
			x.tryEach("route manager", func(n workload.Node) string { return n.RTG }, nil)), "routes", "meids")
	}
	for i := range nodes {
		if iceErr != nil {
			nodes[i].IceHost = ""
		}
		if x.Workload.has("events") || x.Workload.has("bursts") || x.Workload.messages() {
			var err error
			nodes[i].Local, err = x.user.localAddress(nodes[i])
			errs = append(errs, err)
		}
	}
	if len(x.Workload) == 0 {
		errs = append(errs, errors.New("none of the selected workloads can run on this cluster; try --workload graph"))
	}
	return errors.Join(errs...)
}

// tryEach returns an error unless every node has an address of its own for a listener, and passes the check. A nil
// check only connects.
func (x *externalRun) tryEach(listener string, address func(workload.Node) string,
	check func(workload.Node) error) error {
	seen := map[string]bool{}
	for _, n := range x.user.nodes {
		at := address(n)
		var err error
		switch {
		case at == "":
			return fmt.Errorf("%s advertises no %s listener", n.Name, listener)
		case seen[at]:
			return fmt.Errorf("several nodes advertise the %s address %s", listener, at)
		case check != nil:
			err = check(n)
		default:
			var conn net.Conn
			if conn, err = net.DialTimeout("tcp", at, workload.Patience); err == nil {
				err = conn.Close()
			}
		}
		if err != nil {
			return fmt.Errorf("the %s listener of %s at %s cannot be used: %w", listener, n.Name, at, err)
		}
		seen[at] = true
	}
	return nil
}

const (
	// cleanUpPatience is how long the clean-up goes on without progress. cleanUpWorkers topics are destroyed at a time.
	cleanUpPatience = 30 * time.Second
	cleanUpWorkers  = 16
)

// cleanUp removes the run's topics, with their links and subscriptions, and its routes. It runs after Ctrl-C too.
func (x *externalRun) cleanUp() error {
	c := x.client()
	defer c.Close()
	total := 0
	for deadline := time.Now().Add(cleanUpPatience); ; {
		found, removed, err := x.destroyTopics(c)
		if err == nil && found == 0 && x.changedRoutes {
			err = x.removeRoutes(c)
		}
		if total += removed; removed > 0 {
			deadline = time.Now().Add(cleanUpPatience)
		}
		switch {
		case err == nil && found == 0:
			fmt.Printf("removed the run's %d topics\n", total)
			return nil
		case time.Now().After(deadline) || isKind(err, api.Forbidden) || isKind(err, api.Unauthorized):
			what := "topics that begin with " + x.prefix
			if x.changedRoutes {
				what += ", and the run's routes and MEIDs,"
			}
			return &nemesis.CleanupError{Err: fmt.Errorf("%s may remain in the cluster: %w", what, err)}
		case err != nil:
			time.Sleep(250 * time.Millisecond)
		}
	}
}

// destroyTopics tries once to destroy each topic that has the run's prefix.
func (x *externalRun) destroyTopics(c *client.Client) (found, removed int, err error) {
	topics, err := c.Topics(context.Background())
	topics = slices.DeleteFunc(topics, func(t api.Topic) bool { return !strings.HasPrefix(t.Name, x.prefix) })
	for batch := range slices.Chunk(topics, cleanUpWorkers) {
		errs := make([]error, len(batch))
		var all sync.WaitGroup
		for i, t := range batch {
			all.Go(func() { errs[i] = c.Destroy(context.Background(), t.Name, false) })
		}
		all.Wait()
		errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil || isKind(err, api.NoSuchTopic) })
		if removed += len(batch) - len(errs); len(errs) > 0 {
			return len(topics), removed, errs[0]
		}
	}
	return len(topics), removed, err
}

// removeRoutes empties the route table, which was empty before the run, and removes the run's MEIDs and listeners.
func (x *externalRun) removeRoutes(c *client.Client) error {
	ctx := context.Background()
	if _, err := c.LoadRoutes(ctx, "newrt|start\nnewrt|end|0\n", nil); err != nil {
		return err
	}
	meids, err := c.MEIDs(ctx)
	var names []string
	for _, m := range meids {
		if workload.OwnMEID(m.MEID) {
			names = append(names, m.MEID)
		}
	}
	if len(names) > 0 {
		_, err = c.DeleteMEIDs(ctx, names)
	}
	if err == nil && len(x.listeners) > 0 {
		_, err = c.RemoveListeners(ctx, x.listeners)
	}
	return err
}

// awaitDeliveries returns an error unless every node can reach the subscribers. Otherwise a firewall would pass for
// lost events.
func (r *run) awaitDeliveries(ctx context.Context) error {
	if r.lab != nil || r.events == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, recoveryLimit)
	defer cancel()
	return poll(ctx, "the first events", func() error {
		for _, n := range r.nodes {
			if !r.events.DeliveredSince(n.Name, 0) {
				return fmt.Errorf("%s delivers none to this machine at %s; set --client-host, or leave out "+
					"the workload events", n.Name, n.Local)
			}
		}
		return nil
	})
}
