package doctest_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/scripts/rmrapp"
	"floe/transport/rmr/proto"
)

const (
	messagesPerSecond = 20
	messageInterval   = time.Second / messagesPerSecond
	// maxMessages ends a sender after ten minutes.
	maxMessages = 600 * messagesPerSecond
)

// flow is a steady sequence of numbered messages from a sender to its receivers.
type flow struct {
	*ledger
	protocol protocol
	// id is in each event, so that a subscriber recognizes those of other flows.
	id int
	// readers copy new reports of the client programs into the ledger.
	readers []func()
	// moveTo restarts the clients that must know the nodes' addresses. It is nil if floe dials all clients.
	moveTo func(hosts ...string)
}

func (d *drill) newFlow(p protocol) *flow {
	d.lastFlowID++
	f := &flow{ledger: newLedger(), protocol: p, id: d.lastFlowID}
	d.flows = append(d.flows, f)
	return f
}

// update brings the ledger up to date, and returns it.
func (f *flow) update() *ledger {
	for _, read := range f.readers {
		read()
	}
	return f.ledger
}

// keepSending calls send for each message until stop is called or the test ends.
func (d *drill) keepSending(f *flow, send func(number int) error) (stop func()) {
	ctx, cancel := context.WithCancel(d.t.Context())
	var sending sync.WaitGroup
	sending.Go(func() {
		tick := time.Tick(messageInterval)
		for ctx.Err() == nil && f.next() < maxMessages {
			f.recordSend(send(f.next()) == nil)
			<-tick
		}
	})
	stop = func() {
		cancel()
		sending.Wait()
	}
	d.t.Cleanup(stop)
	return stop
}

// startTraffic starts a flow of each protocol through the nodes at hosts, which are addresses of the page.
func (d *drill) startTraffic(hosts ...string) {
	d.t.Helper()
	d.runLines("floe create durable\nfloe policy set durable --durable")
	d.startIce(overDurableIce, "durable", "durable", hosts...)
	d.startOrdinaryTraffic(hosts...)
}

// startOrdinaryTraffic is startTraffic without the durable topic.
func (d *drill) startOrdinaryTraffic(hosts ...string) {
	d.t.Helper()
	d.runLines("floe create ice.in ice.out nats.in nats.out\nfloe link ice.in ice.out\nfloe link nats.in nats.out")
	d.startIce(overIce, "ice.in", "ice.out", hosts...)
	d.startNATS(natsClient{"nats.in", d.natsLogin}, natsClient{"nats.out", d.natsLogin}, hosts...)
	d.startRMR(d.localize(hosts[0]+":4561"), d.loadRoute)
	d.check("start", newClients)
}

// moveClients gives the clients new addresses. Ice subscribers and RMR applications keep running.
func (d *drill) moveClients(hosts ...string) {
	for _, f := range d.flows {
		if f.moveTo != nil {
			f.moveTo(hosts...)
		}
	}
}

// iceFlow is a stock Ice publisher and its ordered subscribers.
type iceFlow struct {
	*flow
	d         *drill
	publisher *peers.Publisher
}

func (d *drill) newIceFlow(p protocol) *iceFlow { return &iceFlow{flow: d.newFlow(p), d: d} }

// startIce starts a publisher on the topic from, and a subscriber of the topic to.
func (d *drill) startIce(p protocol, from, to string, hosts ...string) *iceFlow {
	f := d.newIceFlow(p)
	f.subscribe(d.iceService(hosts...), to)
	f.moveTo = func(hosts ...string) { f.publish(d.iceService(hosts...), from) }
	f.moveTo(hosts...)
	return f
}

func (d *drill) iceService(hosts ...string) peers.Service {
	proxy := d.iceInstance + "/TopicManager"
	for _, host := range hosts {
		proxy += ":tcp -h " + d.localize(host) + " -p " + floetest.IcePort
	}
	// With ordered selection, a drill knows which node the publisher uses.
	return peers.Service{Manager: proxy, Properties: []string{"--Ice.Default.EndpointSelection=Ordered"}}
}

// publish starts the publisher. It stops the previous one, and continues its numbers.
func (f *iceFlow) publish(s peers.Service, topic string, args ...string) {
	if f.publisher != nil {
		f.publisher.Stop()
	}
	args = append(args, "--each", "--keep-going", "--timeout", "60000", "--publisher", strconv.Itoa(f.id),
		"--rate", strconv.Itoa(messagesPerSecond), "--count", strconv.Itoa(maxMessages),
		"--seq-start", strconv.Itoa(f.update().next()))
	publisher := peers.StartPublisher(f.d.t, s, peers.CPP, topic, args...)
	f.publisher = publisher
	f.readers = append(f.readers, readNew(publisher.Lines, func(line string) {
		if word, _, _ := strings.Cut(line, " "); word == "ok" || word == "err" {
			f.recordSend(word == "ok")
		}
	}))
}

func (f *iceFlow) subscribe(s peers.Service, topic string, args ...string) *peers.Subscriber {
	args = append(args, "--any", "--mode", "ordered", "--qos", "retryCount=-1", "--timeout", "60000")
	subscriber := peers.Subscribe(f.d.t, s, peers.CPP, topic, args...)
	f.readers = append(f.readers, readNew(subscriber.Events, func(e peers.Event) {
		if !e.Ours || e.Publisher != f.id {
			f.recordHarm(misdelivered)
			return
		}
		f.recordArrival(e.Seq)
	}))
	return subscriber
}

// readNew returns a function that handles the items that a growing list has gained since the function's last call.
func readNew[T any](list func() []T, handle func(T)) func() {
	done := 0
	return func() {
		for _, item := range list()[done:] {
			handle(item)
			done++
		}
	}
}

// natsClient describes one end of a NATS flow.
type natsClient struct {
	subject string
	login   []nats.Option
}

// startNATS starts a nats.go publisher, which prefers the first of hosts, and a subscriber, which prefers the last.
func (d *drill) startNATS(from, to natsClient, hosts ...string) *flow {
	f := d.newFlow(overNATS)
	prefix := fmt.Sprintf("flow %d message ", f.id)
	receive := func(m *nats.Msg) {
		number, err := strconv.Atoi(strings.TrimPrefix(string(m.Data), prefix))
		if err != nil {
			f.recordHarm(misdelivered)
			return
		}
		f.recordArrival(number)
	}
	stopClients := func() {}
	f.moveTo = func(hosts ...string) {
		stopClients()
		reversed := slices.Clone(hosts)
		slices.Reverse(reversed)
		subscriber := d.connectNATS(to, reversed)
		subscriber.SetDisconnectErrHandler(func(*nats.Conn, error) { f.recordMove() }) // also called by Close
		subscriber.SetReconnectHandler(func(*nats.Conn) { f.recordMove() })
		_, err := subscriber.Subscribe(to.subject, receive)
		d.must(err)
		d.must(subscriber.FlushTimeout(floetest.Patience))
		publisher := d.connectNATS(from, hosts)
		stopSending := d.keepSending(f, func(number int) error {
			return publishConfirmed(publisher, from.subject, prefix+strconv.Itoa(number))
		})
		stopClients = func() {
			publisher.Close()
			subscriber.Close()
			stopSending()
		}
	}
	f.moveTo(hosts...)
	return f
}

// publishConfirmed returns nil if the node has read the message. A flush on a new connection does not show that.
func publishConfirmed(conn *nats.Conn, subject, text string) error {
	reconnects := conn.Stats().Reconnects
	if err := conn.Publish(subject, []byte(text)); err != nil {
		return err
	}
	if err := conn.FlushTimeout(30 * time.Second); err != nil {
		return err
	}
	if conn.Stats().Reconnects != reconnects {
		return nats.ErrDisconnected
	}
	return nil
}

func (d *drill) connectNATS(c natsClient, hosts []string) *nats.Conn {
	options := append([]nats.Option{
		nats.DontRandomize(), nats.Timeout(30 * time.Second),
		nats.MaxReconnects(-1), nats.ReconnectWait(200 * time.Millisecond), nats.ReconnectJitter(0, 0),
		nats.ReconnectBufSize(-1), // a publish without a connection fails
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}), // the ledger shows the effects
	}, c.login...)
	conn, err := nats.Connect(d.localize(strings.Join(hosts, ",")), options...)
	d.must(err)
	d.t.Cleanup(conn.Close)
	d.natsConns = append(d.natsConns, conn)
	return conn
}

// withToken logs in with the token in a file of the shell's directory.
func (d *drill) withToken(file string) []nats.Option {
	return []nats.Option{nats.Token(strings.TrimSpace(read(d.t, filepath.Join(d.dir, file))))}
}

// withCertificate logs in with a certificate in the directory certs. The files are read at each connection.
func (d *drill) withCertificate(name string) []nats.Option {
	path := filepath.Join(d.dir, "certs", name)
	return []nats.Option{d.trustCA(), nats.ClientCert(path+".crt", path+".key")}
}

func (d *drill) trustCA() nats.Option { return nats.RootCAs(filepath.Join(d.dir, "certs/ca.crt")) }

// The RMR flow sends the indications of one RIC subscription.
const (
	rmrSenderHost = "10.0.2.13"
	rmrType       = 12050
	rmrSubID      = 7
	// eitherReceiver is the destination of messages while their route is meant to change.
	eitherReceiver = "either"
)

// rmrFlow is an application that sends by its route table, and two others that the route names in turn.
type rmrFlow struct {
	*flow
	sender    *rmrapp.App
	receivers [2]string
	// destination holds the endpoint that new messages must reach, or eitherReceiver.
	destination atomic.Value
	// setRoute tells the route manager to route the messages to an endpoint.
	setRoute func(endpoint string)
}

// startRMR starts the drill's RMR flow. If routeManager is empty, the sender waits to be dialled.
func (d *drill) startRMR(routeManager string, setRoute func(endpoint string)) {
	f := &rmrFlow{flow: d.newFlow(overRMR), setRoute: setRoute}
	d.rmr = f
	start := func(host string, config rmrapp.Config) *rmrapp.App {
		config.Listen = host + ":4560"
		config.Control = host + ":4561"
		config.Forgiving = true
		app, err := rmrapp.Start(config)
		d.must(err)
		d.t.Cleanup(app.Close)
		return app
	}
	for i, host := range []string{"10.0.3.1", "10.0.3.2"} {
		f.receivers[i] = start(d.localize(host), rmrapp.Config{Handle: f.receive}).ID()
	}
	setRoute(f.receivers[0])
	f.sender = start(d.localize(rmrSenderHost), rmrapp.Config{RouteManager: routeManager, Every: time.Second})
	f.readers = append(f.readers, readNew(f.sender.Faults, func(fault rmrapp.Fault) {
		d.t.Log(fault)
		f.recordHarm(badTable)
	}))
	d.awaitRoute("start", f.receivers[0])
	d.keepSending(f.flow, func(number int) error {
		payload := fmt.Appendf(nil, "%d %s", number, f.destination.Load())
		return f.sender.Send(d.t.Context(), proto.Message{Type: rmrType, SubID: rmrSubID, Payload: payload}).Err
	})
}

func (f *rmrFlow) receive(app *rmrapp.App, m *rmrapp.Received) {
	var number int
	var destination string
	if _, err := fmt.Sscan(string(m.Payload), &number, &destination); err != nil {
		f.recordHarm(misdelivered)
		return
	}
	if destination != eitherReceiver && destination != app.ID() {
		f.recordHarm(misdelivered)
	}
	f.recordArrival(number)
}

// route returns the endpoints in the sender's table.
func (f *rmrFlow) route() string {
	return strings.Join(slices.Concat(f.sender.Lookup(rmrType, rmrSubID, "")...), ",")
}

func (f *rmrFlow) otherReceiver() string {
	if f.destination.Load() == f.receivers[0] {
		return f.receivers[1]
	}
	return f.receivers[0]
}

func (d *drill) loadRoute(endpoint string) {
	d.t.Helper()
	d.run(fmt.Sprintf(`printf 'newrt|start\nmse|%d|%d|%s\nnewrt|end|1\n' | floe routes load -`, rmrType, rmrSubID, endpoint))
}

// allowRouteChange accepts messages at both receivers, until awaitRoute.
func (d *drill) allowRouteChange() {
	d.rmr.destination.Store(eitherReceiver)
	last := d.rmr.next()
	d.eventually("the RMR message in flight is sent", func() bool { return d.rmr.next() > last })
}

// awaitRoute waits until the sender's table names the endpoint. Later messages must arrive there.
func (d *drill) awaitRoute(step, endpoint string) {
	d.t.Helper()
	d.report(d.await(func() findings {
		if got := d.rmr.route(); got != endpoint {
			return findings{step + ": RMR outdated table": fmt.Sprintf("route to %q, want %s", got, endpoint)}
		}
		return nil
	}))
	d.rmr.destination.Store(endpoint)
}
