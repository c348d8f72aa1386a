package age

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"runtime"
	"testing"
	"time"

	"floe/transport/http/api"
	"floe/transport/http/client"
)

const (
	// goClientEnv makes the test binary run serveGoClient.
	goClientEnv = "FLOE_AGE_GO_CLIENT"
	// goClientSuffix ends the name of such a process in the samples.
	goClientSuffix = "-client"
)

// goClient is a service that makes all calls of the Go client under one cancellable context. It has its own process, so
// that its heap holds nothing of the test.
type goClient struct {
	t         *testing.T
	requests  *json.Encoder
	responses *json.Decoder
}

type goClientConfig struct {
	Addresses []string
	Token     string
}

type goClientRequest struct {
	Sample bool // otherwise publish
}

type goClientResponse struct {
	Jobs   []string
	Values map[string]float64
}

func startGoClient(t *testing.T, config goClientConfig) *goClient {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), goClientEnv+"=1")
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	check(t, err)
	out, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() {
		check(t, in.Close())
		check(t, cmd.Wait())
	})
	c := &goClient{t: t, requests: json.NewEncoder(in), responses: json.NewDecoder(out)}
	check(t, c.requests.Encode(config))
	return c
}

// publish returns the texts of the jobs that the service has published.
func (c *goClient) publish() []string { return c.call(goClientRequest{}).Jobs }

func (c *goClient) sample() map[string]float64 { return c.call(goClientRequest{Sample: true}).Values }

func (c *goClient) call(request goClientRequest) (response goClientResponse) {
	check(c.t, c.requests.Encode(request))
	check(c.t, c.responses.Decode(&response))
	return response
}

// serveGoClient answers the requests of a goClient until its input ends.
func serveGoClient(in io.Reader, out io.Writer) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	requests := json.NewDecoder(in)
	var config goClientConfig
	if err := requests.Decode(&config); err != nil {
		return err
	}
	c := client.New(client.Config{Addresses: config.Addresses, Token: config.Token, Timeout: attemptTime})
	defer c.Close()
	payloads, err := c.NewPublisher(ctx, api.Publish{Topic: jobsTopic})
	if err != nil {
		return err
	}
	events, err := c.NewEventPublisher(ctx)
	if err != nil {
		return err
	}
	s := service{client: c, payloads: payloads, events: events}
	for requests.More() {
		var request goClientRequest
		if err := requests.Decode(&request); err != nil {
			return err
		}
		var response goClientResponse
		if request.Sample {
			response.Values, err = measureThisProcess()
		} else {
			response.Jobs, err = s.publishPatiently(ctx)
		}
		if err != nil {
			return err
		}
		if err := json.NewEncoder(out).Encode(response); err != nil {
			return err
		}
	}
	return nil
}

// service is the state of a goClient's process.
type service struct {
	client   *client.Client
	payloads *client.Publisher
	events   *client.EventPublisher
}

// publishPatiently repeats publish for up to stepTime, because an election can fail a call.
func (s service) publishPatiently(ctx context.Context) ([]string, error) {
	begun := time.Now()
	for {
		jobs, err := s.publish(ctx)
		if err == nil || time.Since(begun) > stepTime {
			return jobs, err
		}
		time.Sleep(time.Second)
	}
}

// publish opens a stream and reads the state, and publishes a job in each way.
func (s service) publish(ctx context.Context) ([]string, error) {
	stream, err := s.client.Subscribe(ctx, []string{jobsTopic})
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	jobs := []string{rand.Text(), rand.Text(), rand.Text()}
	return jobs, errors.Join(
		errorOf(s.client.Groups(ctx)),
		s.client.Publish(ctx, api.Publish{Topic: jobsTopic, Text: jobs[0]}),
		errorOf(s.payloads.Publish(ctx, [][]byte{[]byte(jobs[1])})),
		errorOf(s.events.Publish(ctx, []api.Publish{{Topic: jobsTopic, Text: jobs[2]}})),
	)
}

// measureThisProcess returns the values of goClientMeasures.
func measureThisProcess() (map[string]float64, error) {
	runtime.GC()
	runtime.GC() // empties the pools that the first has left
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	descriptors, err := os.ReadDir("/proc/self/fd")
	return map[string]float64{
		"heap":        float64(memory.HeapAlloc),
		"objects":     float64(memory.HeapObjects),
		"goroutines":  float64(runtime.NumGoroutine()),
		"descriptors": float64(len(descriptors)),
	}, err
}
