//go:build !race

package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"floe/transport/http/api"
	"floe/transport/http/client"
)

// An event reaches the subscribers of a linked topic, unless it costs more than the link.
func Example() {
	addresses, stop := startCluster()
	defer stop()
	ctx := context.Background()
	c := client.New(client.Config{Addresses: addresses})
	defer c.Close()

	must(c.Apply(ctx, api.Apply{Script: "create local global\nlink local global 1\n"}))
	stream := must(c.Subscribe(ctx, []string{"global"}))
	defer stream.Close()

	for _, event := range []api.Publish{
		{Topic: "local", Data: []byte("drizzle"), Context: map[string]string{"cost": "2"}},
		{Topic: "local", Data: []byte("storm"), Context: map[string]string{"cost": "1"}},
	} {
		if err := c.Publish(ctx, event); err != nil {
			log.Fatal(err)
		}
	}
	event := must(stream.Next()).Received
	fmt.Printf("%s: %s\n", event.Topic, event.Data)
	// Output: global: storm
}

// The kind of an error tells whether a change was refused, may be repeated, or has an unknown outcome.
func ExampleClient_Create() {
	addresses, stop := startCluster()
	defer stop()
	c := client.New(client.Config{Addresses: addresses})
	defer c.Close()

	for range 2 {
		topic, err := c.Create(context.Background(), "weather")
		if failed, ok := errors.AsType[*api.Error](err); ok {
			fmt.Println(failed.Kind)
			continue
		}
		fmt.Println("created", topic.Name)
	}
	// Output:
	// created weather
	// topic_exists
}

// A Publisher sends many events in few requests, and keeps their order.
func ExampleClient_NewPublisher() {
	addresses, stop := startCluster()
	defer stop()
	ctx := context.Background()
	c := client.New(client.Config{Addresses: addresses})
	defer c.Close()
	must(c.Create(ctx, "counts"))
	stream := must(c.Subscribe(ctx, []string{"counts"}))
	defer stream.Close()

	publisher := must(c.NewPublisher(ctx, api.Publish{Topic: "counts"}))
	for rest := [][]byte{[]byte("one"), []byte("two")}; len(rest) > 0; {
		rest = rest[must(publisher.Publish(ctx, rest)):]
	}
	for range 2 {
		fmt.Printf("%s\n", must(stream.Next()).Received.Data)
	}
	// Output:
	// one
	// two
}

// A watch reports changes to the configuration, not events. Save an event's Index to resume after it later.
func ExampleClient_Watch() {
	addresses, stop := startCluster()
	defer stop()
	ctx := context.Background()
	c := client.New(client.Config{Addresses: addresses})
	defer c.Close()
	start := must(c.Status(ctx)).AppliedIndex

	must(c.Create(ctx, "weather"))

	watch := c.Watch(ctx, &start)
	defer watch.Close()
	for {
		next := must(watch.Next())
		if next.Gap != nil {
			log.Fatal("the history no longer has all changes; read the topics again")
		}
		if change := next.Change; change != nil && len(change.Graph) > 0 {
			fmt.Println(change.Graph[0].Op, change.Graph[0].From)
			return
		}
	}
	// Output: create weather
}

// startCluster runs floe dev, and returns the HTTP addresses of its nodes. It builds floe unless FLOE_TEST_BINARY names
// the program.
func startCluster() (addresses []string, stop func()) {
	dir := must(os.MkdirTemp("", "floe-example-"))
	program := os.Getenv("FLOE_TEST_BINARY")
	if program == "" {
		program = filepath.Join(dir, "floe")
		must(exec.Command("go", "build", "-o", program, "floe/cmd/node").Output())
	}
	cmd := exec.Command(program, "dev", "--json", "--nodes", "1", "--",
		"--listeners", "peer,http", "--peer", ":17400", "--http", ":17480")
	output := must(cmd.StdoutPipe())
	var ready struct{ Addr string }
	if err := errors.Join(cmd.Start(), json.NewDecoder(output).Decode(&ready)); err != nil {
		log.Fatal(err)
	}
	return strings.Split(ready.Addr, ","), func() {
		if err := errors.Join(cmd.Process.Signal(syscall.SIGTERM), cmd.Wait(), os.RemoveAll(dir)); err != nil {
			log.Fatal(err)
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
