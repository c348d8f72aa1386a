package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

// floeNode calls floe's HTTP API, with one persistent connection for each request in flight. It avoids http.Transport,
// whose goroutines use twice the CPU time of the gRPC client and would take that time from the servers.
type floeNode struct {
	address string
	idle    chan *connection
}

type connection struct {
	net.Conn
	in  *bufio.Reader
	out *bufio.Writer
}

func newFloe(address string, clients int) node {
	return floeNode{address, make(chan *connection, clients)}
}

func (n floeNode) isLeader(ctx context.Context) (bool, error) {
	var status struct{ Node, Leader string }
	err := n.call(ctx, http.MethodGet, "/v1/status", nil, &status)
	return err == nil && status.Node == status.Leader, err
}

func (n floeNode) write(ctx context.Context, name string) error {
	return n.topic(ctx, http.MethodPost, "/v1/topics", strings.NewReader(`{"name":"`+name+`"}`), name)
}

func (n floeNode) read(ctx context.Context, name string) error {
	return n.topic(ctx, http.MethodGet, "/v1/topics?name="+name, nil, name)
}

// topic sends a request and checks that the response is the named topic.
func (n floeNode) topic(ctx context.Context, method, path string, body io.Reader, name string) error {
	var topic struct {
		Name string `json:"name"`
	}
	err := n.call(ctx, method, path, body, &topic)
	if err == nil && topic.Name != name {
		return fmt.Errorf("topic %s: got %q", name, topic.Name)
	}
	return err
}

func (n floeNode) call(ctx context.Context, method, path string, body io.Reader, into any) error {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+n.address+path, body)
	if err != nil {
		return err
	}
	c, err := n.connect()
	if err != nil {
		return err
	}
	text, err := c.exchange(request)
	if err != nil {
		c.Close()
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	n.idle <- c
	return json.Unmarshal(text, into)
}

func (n floeNode) connect() (*connection, error) {
	select {
	case c := <-n.idle:
		return c, nil
	default:
		c, err := net.DialTimeout("tcp", n.address, waitTimeout)
		return &connection{c, bufio.NewReader(c), bufio.NewWriter(c)}, err
	}
}

// exchange sends the request and returns the response body. Any status other than 200 is an error.
func (c *connection) exchange(request *http.Request) ([]byte, error) {
	if err := errors.Join(c.SetDeadline(time.Now().Add(waitTimeout)), request.Write(c.out), c.out.Flush()); err != nil {
		return nil, err
	}
	response, err := http.ReadResponse(c.in, request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, text)
	}
	return text, err
}
