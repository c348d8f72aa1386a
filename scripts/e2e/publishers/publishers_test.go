package publishers

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"floe/cluster/wake"
	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/syncbuf"
	"floe/scripts/peers"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

const (
	pace         = 200 * time.Millisecond // between a publisher's events
	pingInterval = 3 * time.Second
	moveAfter    = 10 * time.Second // the age from which a node closes a NATS connection
	notAccepted  = "a durable topic cannot accept the event"
)

// kinds lists the publishers, each with the text of its refusal. The first cannot begin at any node but n1.
var kinds = []struct {
	topic, refusal string
	start          func(s *site, topic string) *publisher
}{
	{"nats", jetstream.ErrNoStreamResponse.Error(), (*site).jsPublish},
	{"ice", notAccepted, (*site).twowayIce},
	{"pub", notAccepted, (*site).floePub},
	{"lines", notAccepted, (*site).floePubLines},
	{"publish", notAccepted, (*site).goPublish},
	{"publisher", notAccepted, (*site).goPublisher},
}

// publisher publishes numbered events until it is stopped. It repeats none.
type publisher struct {
	topic, refusal string
	stop           func()
	results        func() (confirmed []int, failures []string)
}

func (s *site) startPublishers() (all []*publisher) {
	for _, kind := range kinds {
		p := kind.start(s, kind.topic)
		p.topic, p.refusal = kind.topic, kind.refusal
		p.stop = sync.OnceFunc(p.stop)
		s.t.Cleanup(p.stop)
		all = append(all, p)
	}
	return all
}

// keepCalling returns a publisher that makes one call for each event.
func keepCalling(publish func(data []byte) error) *publisher {
	var mu sync.Mutex
	var confirmed []int
	var failures []string
	var running sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	running.Go(func() {
		for number := 1; wake.After(ctx, pace); number++ {
			err := publish([]byte(strconv.Itoa(number)))
			mu.Lock()
			if err == nil {
				confirmed = append(confirmed, number)
			} else {
				failures = append(failures, err.Error())
			}
			mu.Unlock()
		}
	})
	return &publisher{
		stop: func() {
			cancel()
			running.Wait()
		},
		results: func() ([]int, []string) {
			mu.Lock()
			defer mu.Unlock()
			return slices.Clone(confirmed), slices.Clone(failures)
		},
	}
}

func (s *site) addresses() (all []string) {
	for _, n := range s.Nodes {
		all = append(all, n.HTTP())
	}
	return all
}

func (s *site) client() *client.Client {
	c := client.New(client.Config{Addresses: s.addresses()})
	s.t.Cleanup(c.Close)
	return c
}

func (s *site) goPublish(topic string) *publisher {
	c := s.client()
	return keepCalling(func(data []byte) error { return c.Publish(s.t.Context(), api.Publish{Topic: topic, Data: data}) })
}

func (s *site) goPublisher(topic string) *publisher {
	p, err := s.client().NewPublisher(s.t.Context(), api.Publish{Topic: topic})
	s.must(err)
	return keepCalling(func(data []byte) error {
		_, err := p.Publish(s.t.Context(), [][]byte{data})
		return err
	})
}

func (s *site) jsPublish(topic string) *publisher {
	js, err := jetstream.New(s.connect(s.first, s.nats...))
	s.must(err)
	return keepCalling(func(data []byte) error {
		_, err := js.Publish(s.t.Context(), topic, data)
		return err
	})
}

func (s *site) floePub(topic string) *publisher {
	addresses := strings.Join(s.addresses(), ",")
	return keepCalling(func(data []byte) error {
		out, err := floetest.RunFloe("", "pub", topic, string(data), "--addr", addresses)
		if err == nil && out.Exit != 0 {
			return errors.New(out.Stderr)
		}
		return err
	})
}

var unconfirmedLines = regexp.MustCompile(`lines? (\d+)(?: to (\d+)|( and later))?.*`)

// floePubLines counts a line as confirmed unless the command names it.
func (s *site) floePubLines(topic string) *publisher {
	cmd := exec.Command(floetest.Binary(), "pub", topic, "--lines", "--addr", strings.Join(s.addresses(), ","))
	stderr := new(syncbuf.Buffer)
	cmd.Stderr = stderr
	stdin, err := cmd.StdinPipe()
	s.must(err)
	s.must(cmd.Start())
	writer := keepCalling(func(data []byte) error {
		_, err := fmt.Fprintf(stdin, "%s\n", data)
		return err
	})
	return &publisher{
		stop: func() {
			writer.stop()
			stdin.Close()
			_ = cmd.Wait() // its errors are in stderr
		},
		results: func() (confirmed []int, failures []string) {
			confirmed, _ = writer.results()
			for _, m := range unconfirmedLines.FindAllStringSubmatch(stderr.String(), -1) {
				from, _ := strconv.Atoi(m[1])
				to, _ := strconv.Atoi(m[2])
				confirmed = slices.DeleteFunc(confirmed, func(n int) bool { return n >= from && (n <= max(from, to) || m[3] != "") })
				failures = append(failures, m[0])
			}
			return confirmed, failures
		},
	}
}

// twowayIce always prefers n1, which is harder than Ice's default of a random endpoint.
func (s *site) twowayIce(topic string) *publisher {
	service := harness.Service(s.Nodes...)
	service.Properties = append([]string{"--Ice.Default.EndpointSelection=Ordered"}, s.ice...)
	return s.publishThrough(service, topic)
}

func (s *site) publishThrough(service peers.Service, topic string, args ...string) *publisher {
	args = append(args, "--op", "message", "--count", "0", "--rate", "5",
		"--each", "--keep-going", "--timeout", "-1") // Ice has no invocation timeout by default
	p := peers.StartPublisher(s.t, service, peers.CPP, topic, args...)
	return &publisher{
		stop: func() { p.Stop() },
		results: func() (confirmed []int, failures []string) {
			for _, line := range p.Lines() {
				switch outcome, rest, _ := strings.Cut(line, " "); outcome {
				case "ok":
					number, _ := strconv.Atoi(rest)
					confirmed = append(confirmed, number)
				case "err":
					failures = append(failures, rest)
				}
			}
			return confirmed, failures
		},
	}
}
