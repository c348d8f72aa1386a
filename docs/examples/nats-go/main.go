//go:build ignore

// This NATS client subscribes to the topic B, publishes an event on A, and prints it once it has crossed the link.
// Run it with: go run main.go 127.0.0.1:4222
package main

import (
	"fmt"
	"log"
	"os"
	"time"

	"github.com/nats-io/nats.go"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: go run main.go HOST:PORT")
	}
	nc, err := nats.Connect(os.Args[1], nats.Timeout(10*time.Second))
	check(err)
	defer nc.Close()

	sub, err := nc.SubscribeSync("B")
	check(err)
	check(nc.Publish("A", []byte("hello from NATS")))

	m, err := sub.NextMsg(10 * time.Second)
	check(err)
	fmt.Printf("%s: %s\n", m.Subject, m.Data)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
