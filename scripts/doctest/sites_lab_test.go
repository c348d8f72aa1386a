package doctest_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
	"floe/scripts/suite/lab"
)

const (
	// siteRoundTrip is the distance between any two sites.
	siteRoundTrip = 40 * time.Millisecond
	// siteRate is how many events each source publishes in a second, so that several are always on the line.
	siteRate = 100
)

// site is one of the sites of sites.md. Each of its machines is a network namespace.
type site struct {
	name string
	// prefix begins the site's addresses on the page.
	prefix           string
	server, programs *lab.Node
}

func (s site) host() string { return s.prefix + "1" }

// etc is the server's /etc, as the shell reaches it.
func (s site) etc() string { return "/etc/" + s.name + "/" }

// company is a drill at three distant sites. Its workstation is at the head office.
type company struct {
	*drill
	network            *lab.Lab
	workstation        *lab.Node
	head, north, south site
	// subscribers has, by site, the functions that start its Ice subscribers again.
	subscribers map[string][]func()
}

func newCompany(d *drill) *company {
	needs.Root(d.t, "network namespaces")
	needs.Tool(d.t, "nft")
	network, err := lab.Create(lab.Config{Nodes: 7, Binary: floetest.Binary()})
	d.must(err)
	d.t.Cleanup(func() {
		if err := network.Remove(); err != nil {
			d.t.Error(err)
		}
	})

	n := network.Nodes
	c := &company{drill: d, network: network, workstation: n[0], subscribers: map[string][]func(){},
		head:  site{"head", "10.0.0.", n[1], n[2]},
		north: site{"north", "10.1.0.", n[3], n[4]},
		south: site{"south", "10.2.0.", n[5], n[6]},
	}
	d.networks = map[string]string{"10.0.0.0/8": network.Network()}
	d.ips["10.0.0.0"], _, _ = strings.Cut(network.Network(), "/") // so that localize leaves that network's address alone
	for _, s := range c.sites() {
		d.ips[s.host()], d.ips[s.prefix+"2"] = s.server.Host, s.programs.Host
		d.networks[s.prefix+"0/24"] = s.server.Host + "/31" // the two machines, and no other
		machines := c.machines(s)
		d.must(network.Spoil(s.name, machines, network.Others(machines), lab.Quality{Delay: siteRoundTrip / 2}))
	}
	c.checkDistance()
	return c
}

func (c *company) sites() []site  { return []site{c.north, c.south, c.head} }
func (c *company) plants() []site { return []site{c.north, c.south} }

// machines returns the lab's names for the machines of a site.
func (c *company) machines(s site) []string {
	names := []string{s.server.Name, s.programs.Name}
	if s == c.head {
		names = append(names, c.workstation.Name)
	}
	return names
}

// checkDistance checks that connecting to the next site takes at least the round trip.
func (c *company) checkDistance() {
	all := c.sites()
	for i, from := range all {
		listener, err := all[(i+1)%len(all)].server.Listen()
		c.must(err)
		began := time.Now()
		conn, err := from.server.Dial(c.t.Context(), "tcp", listener.Addr().String())
		c.must(err)
		if took := time.Since(began); took < siteRoundTrip {
			c.t.Fatalf("the next site is %v from %s, want at least %v", took, from.name, siteRoundTrip)
		}
		c.must(conn.Close())
		c.must(listener.Close())
	}
}

// on calls f, whose processes then run on the machine.
func (c *company) on(machine *lab.Node, f func()) {
	c.t.Helper()
	c.must(machine.Within(func() error {
		f()
		return nil
	}))
}

// startService starts icebox or floe on a site's server, after it has stopped the one that runs there.
func (c *company) startService(s site, line string) {
	c.t.Helper()
	c.runLines("stop " + s.name)
	c.on(s.server, func() {
		c.start(&backgroundCommand{line: line, data: s.name})
		c.retry("icestormadmin '--IceStormAdmin.TopicManager.Default=" + c.service(s).Manager + "' -e topics") // a transient IceStorm has no finder
	})
}

func (c *company) service(s site) peers.Service {
	return peers.Service{Manager: s.name + "/TopicManager:tcp -h " + s.server.Host + " -p " + floetest.IcePort}
}

// receiver returns all events that a program has received so far.
type receiver func() []peers.Event

// subscribe starts a stock Ice subscriber at a site. With the default QoS, its first failure would remove it.
func (c *company) subscribe(s site, topic string) receiver {
	var runs []receiver
	start := func() {
		c.on(s.programs, func() {
			runs = append(runs, peers.Subscribe(c.t, c.service(s), peers.CPP, topic, "--mode", "twoway", "--endpoints", "tcp -h "+s.programs.Host).Events)
		})
	}
	start()
	c.subscribers[s.name] = append(c.subscribers[s.name], start)

	return func() (events []peers.Event) {
		for _, run := range runs {
			events = append(events, run()...)
		}
		return events
	}
}

// source is a stock Ice publisher of typed events. It has a flow for each of its receivers.
type source struct {
	c     *company
	at    site
	topic string
	id    int
	// runs holds its processes. All but the last have ended.
	runs  []*peers.Publisher
	flows []*flow
}

func (c *company) newSource(at site, topic string) *source {
	c.lastFlowID++
	return &source{c: c, at: at, topic: topic, id: c.lastFlowID}
}

// answers returns whether each event so far was acknowledged.
func (s *source) answers() (acked []bool) {
	for _, run := range s.runs {
		for _, line := range run.Lines() {
			if word, _, _ := strings.Cut(line, " "); word == "ok" || word == "err" {
				acked = append(acked, word == "ok")
			}
		}
	}
	return acked
}

// resume starts the publisher, which continues its numbers.
func (s *source) resume() {
	s.c.on(s.at.programs, func() {
		s.runs = append(s.runs, peers.StartPublisher(s.c.t, s.c.service(s.at), peers.CPP, s.topic, "--op", "count", "--each", "--keep-going",
			"--timeout", "60000", "--publisher", strconv.Itoa(s.id), "--rate", strconv.Itoa(siteRate),
			"--count", "0", "--seq-start", strconv.Itoa(len(s.answers()))))
	})
	for _, f := range s.flows {
		if !slices.Contains(s.c.flows, f) {
			s.c.flows = append(s.c.flows, f)
		}
	}
}

// pause stops the publisher. Its flows are judged again once it has resumed, including their last events from before.
func (s *source) pause() {
	s.runs[len(s.runs)-1].Stop()
	s.c.flows = slices.DeleteFunc(s.c.flows, func(f *flow) bool { return slices.Contains(s.flows, f) })
}

// finish stops the publisher, and waits until every receiver has every acknowledged event.
func (s *source) finish() {
	s.pause()
	for _, f := range s.flows {
		s.c.eventually(string(f.protocol)+": the last events arrive", func() bool {
			l := f.update()
			for number := l.judged; number < len(l.acked); number++ {
				if l.acked[number] && !l.arrived[number] {
					return false
				}
			}
			return true
		})
		s.c.t.Logf("%s: %d events arrived, and none is missing", f.protocol, len(f.arrived))
	}
}

// expectAt adds a flow: the receiver must get each event that is acknowledged from now on.
func (s *source) expectAt(name string, events receiver) {
	f := s.c.newFlow(protocol(fmt.Sprintf("%s of %s at %s", s.topic, s.at.name, name)))
	f.readers = append(f.readers, readNew(s.answers, f.recordSend), readNew(events, func(e peers.Event) {
		switch {
		case !e.Ours || e.Topic != s.topic:
			f.recordHarm(misdelivered)
		case e.Publisher == s.id:
			f.recordArrival(e.Seq)
		}
	}))
	if len(s.runs) > 0 {
		f.judged = f.update().next() + 1
	}
	s.flows = append(s.flows, f)
}

// judge checks every flow. No step may lose an acknowledged event, but it may cause the given harms.
func (c *company) judge(step string, harms ...harm) {
	c.t.Helper()
	allowed := allowance{}
	for _, f := range c.flows {
		allowed[f.protocol] = map[harm]int{}
		for _, h := range harms {
			allowed[f.protocol][h] = unlimited
		}
	}
	c.check(step, allowed)
}
