package rmr_test

import (
	"context"
	"fmt"
	"net"
	"time"

	"floe/transport/rmr"
	"floe/transport/rmr/proto"
)

func Example() {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		fmt.Println(err)
		return
	}
	server := rmr.New(rmr.Config{Listener: l})
	defer server.Close()
	client := rmr.New(rmr.Config{}) // without a listener, responses use the dialed connection
	defer client.Close()

	done := make(chan error, 1)
	go func() {
		got, err := server.Receive(context.Background())
		if err == nil {
			err = server.Reply(context.Background(), got, got.Type+1, []byte("pong"))
		}
		done <- err
	}()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	answer, err := client.Call(ctx, l.Addr().String(), proto.Message{Type: 100, SubID: proto.NoSubID, Payload: []byte("ping")})
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(answer.Type, string(answer.Payload), <-done)
	// Output: 101 pong <nil>
}
