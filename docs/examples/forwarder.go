//go:build ignore

// Forwarder is a worker of a durable queue group that posts each event to an HTTP service.
// Run it with: go run forwarder.go
package main

import (
	"bytes"
	"cmp"
	"log"
	"net/http"
	"time"

	"github.com/nats-io/nats.go"
)

func main() {
	exit := func(nc *nats.Conn) { log.Fatal("connection closed: ", nc.LastError()) }
	nc, err := nats.Connect("127.0.0.1:4222", nats.MaxReconnects(-1), nats.ClosedHandler(exit))
	if err != nil {
		log.Fatal(err)
	}
	if _, err := nc.QueueSubscribe("orders.new", "billing", handle); err != nil {
		log.Fatal(err)
	}
	select {}
}

var service = &http.Client{Timeout: 10 * time.Second}

func handle(m *nats.Msg) {
	for {
		switch status := post(m); {
		case status >= 200 && status < 300:
			m.Ack()
			return
		case status == 0, status == 429, status >= 502 && status <= 504: // down or overloaded
			log.Println("will retry after status", status)
			m.InProgress()
			time.Sleep(time.Second)
		default:
			m.Nak()
			return
		}
	}
}

// post returns the status of the response, or 0 if there is none.
func post(m *nats.Msg) int {
	request, _ := http.NewRequest("POST", "http://127.0.0.1:8080/orders", bytes.NewReader(m.Data))
	request.Header.Set("Idempotency-Key", cmp.Or(m.Header.Get("Nats-Msg-Id"), m.Header.Get("floe.id")))
	response, err := service.Do(request)
	if err != nil {
		return 0
	}
	response.Body.Close()
	return response.StatusCode
}
