package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/transport/http/api"
)

// Routes is the workload that replaces the route table while messages are routed by it. Each table sends all messages
// to the sinks of one side, A or B, and holds its own number in two marker routes.
type Routes struct {
	Log   *history.Log
	Nodes []Node
	Seed  uint64
	// Apps must be started before Setup.
	Apps *Apps
	// Staged makes every third table so large that floe loads it in parts.
	Staged bool

	last atomic.Uint64 // number of the newest table
}

const (
	writerPace = 350 * time.Millisecond
	readerPace = 450 * time.Millisecond
	// stagedRepeats is how often a large table repeats its first record. That keeps the replicated state small.
	stagedRepeats = 9000
)

// Setup loads the first table. The cluster must be healthy.
func (r *Routes) Setup(ctx context.Context) error {
	c := newClient(r.Nodes[0])
	defer c.Close()
	number := r.last.Add(1)
	p := r.Log.Invoke("setup", r.Nodes[0].Name, "load", "routes", &history.Value{Table: number})
	loaded, err := c.LoadRoutes(ctx, r.table(number), nil)
	if !recordOutcome(p, "load", &history.Value{Version: loaded.Version}, err) {
		return fmt.Errorf("load the first table: %w", err)
	}
	return nil
}

// Run runs the clients until ctx is done, and waits for the operations in flight.
func (r *Routes) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	for i := range 2 {
		w := r.newWriter(i)
		all.Go(func() {
			pace(ctx, writerPace, w.step)
			w.close()
		})
	}
	for _, n := range r.Nodes {
		reader := newReader(n)
		all.Go(func() {
			pace(ctx, readerPace, func() { reader.routes(r.Log, "routes-"+n.Name, r.Apps.Sinks(), false) })
			reader.close()
		})
	}
}

// tableWriter changes the table through any node.
type tableWriter struct {
	routes  *Routes
	process string
	random  *rand.Rand
	clients []*topicClient
	readers []*reader
}

func (r *Routes) newWriter(number int) *tableWriter {
	w := &tableWriter{routes: r, process: fmt.Sprintf("table-%d", number+1), random: stream(r.Seed, 4000+number)}
	for _, n := range r.Nodes {
		w.clients = append(w.clients, newClient(n))
		w.readers = append(w.readers, newReader(n))
	}
	return w
}

func (w *tableWriter) close() {
	for i := range w.clients {
		w.clients[i].Close()
		w.readers[i].close()
	}
}

// step either loads a complete table or makes a conditional update of the current one.
func (w *tableWriter) step() {
	i := w.random.IntN(len(w.clients))
	if w.random.IntN(100) < 65 {
		w.load(i)
		return
	}
	w.conditional(i)
}

func (w *tableWriter) load(i int) {
	number := w.routes.last.Add(1)
	p := w.invoke(i, "load", &history.Value{Table: number})
	loaded, err := w.clients[i].LoadRoutes(uncancelled, w.routes.table(number), nil)
	recordOutcome(p, "load", &history.Value{Version: loaded.Version}, err)
}

func (w *tableWriter) invoke(i int, function string, v *history.Value) *history.Pending {
	return w.routes.Log.Invoke(w.process, w.routes.Nodes[i].Name, function, "routes", v)
}

// conditional reads the table and updates its marker routes if the version has not changed. The new table number must
// belong to the same side, because the other routes stay.
func (w *tableWriter) conditional(i int) {
	now, ok := w.readers[i].routes(w.routes.Log, w.process, w.routes.Apps.Sinks(), false)
	if !ok || now.Table == 0 {
		return
	}
	number := w.routes.last.Add(1)
	if check.Side(number) != check.Side(now.Table) {
		number = w.routes.last.Add(1)
	}
	if check.Side(number) != check.Side(now.Table) {
		return // the other writer took a number in between
	}
	p := w.invoke(i, "swap", &history.Value{Table: number, Was: now.Table, Version: now.Version})
	loaded, err := w.clients[i].LoadRoutes(uncancelled, marks(number), &now.Version)
	var refused *api.Error
	if errors.As(err, &refused) && refused.Kind == api.Changed {
		p.OK(&history.Value{Refused: true})
		return
	}
	recordOutcome(p, "swap", &history.Value{Version: loaded.Version}, err)
}

// table returns the text of the complete table with the given number.
func (r *Routes) table(number uint64) string {
	repeats := 1
	if r.Staged && number%3 == 0 {
		repeats = stagedRepeats
	}

	var b strings.Builder
	b.WriteString("newrt|start\n")
	b.WriteString(strings.Repeat(fmt.Sprintf("mse|%d|-1|%s\n", check.FirstMarker, check.MarkerEndpoint(number)), repeats))
	for i := range check.RouteCount {
		fmt.Fprintf(&b, "mse|%d|-1|%s\n", check.FirstRoute+i, strings.Join(r.Apps.endpoints(check.Side(number)), ";"))
	}
	fmt.Fprintf(&b, "mse|%d|-1|%%meid\nmse|%d|-1|%s\nnewrt|end|%d\n", check.ByMEID, check.LastMarker,
		check.MarkerEndpoint(number), check.RouteCount+2+repeats)
	return b.String()
}

// marks returns an update that changes only the table's marker routes to the given number.
func marks(number uint64) string {
	return fmt.Sprintf("updatert|start\nmse|%d|-1|%s\nmse|%d|-1|%s\nupdatert|end|2\n",
		check.FirstMarker, check.MarkerEndpoint(number), check.LastMarker, check.MarkerEndpoint(number))
}
