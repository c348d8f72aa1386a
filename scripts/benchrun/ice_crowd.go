package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	iceclient "floe/transport/ice/client"
	"floe/transport/ice/proto"
)

// crowd adds many subscribers that take no events to a floe server, without a process for each.
type crowd struct {
	ice       *iceclient.Client
	manager   proto.Proxy
	listeners []net.Listener
}

func newCrowd(s *server) (*crowd, error) {
	manager, err := proto.ParseProxy(s.manager)
	if err != nil {
		return nil, err
	}
	return &crowd{ice: iceclient.New(iceclient.Config{}), manager: manager}, nil
}

func (c *crowd) close(ctx context.Context) {
	c.ice.Close(ctx)
	for _, l := range c.listeners {
		l.Close()
	}
}

// listen opens a port, and returns a subscriber's proxy for it. mode is -o for oneway or -t for twoway.
func (c *crowd) listen(mode string) (net.Listener, proto.Proxy, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, proto.Proxy{}, err
	}
	c.listeners = append(c.listeners, l)
	proxy, err := proto.ParseProxy(fmt.Sprintf("s%d %s:tcp -h 127.0.0.1 -p %d", len(c.listeners), mode, l.Addr().(*net.TCPAddr).Port))
	return l, proxy, err
}

// stall adds n subscribers to the topic "from" that accept a connection each and never read.
func (c *crowd) stall(ctx context.Context, n int, mode string) error {
	errs := make([]error, n)
	slots := make(chan struct{}, 32)
	var all sync.WaitGroup
	for i := range n {
		l, proxy, err := c.listen(mode)
		if errs[i] = err; err != nil {
			break
		}
		go stall(l)
		slots <- struct{}{}
		all.Go(func() {
			_, errs[i] = subscribeProxy(ctx, c.ice, c.manager, "from", proxy, map[string]string{"retryCount": "-1"})
			<-slots
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// stall accepts connections, sends Ice's ValidateConnection on each, and holds them until the listener is closed.
func stall(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		c.Write(proto.AppendValidate(nil)) // the server reconnects if this fails
	}
}
