package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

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

func (c *crowd) subscribe(ctx context.Context, topic string, proxy proto.Proxy) (proto.Proxy, error) {
	return subscribeProxy(ctx, c.ice, c.manager, topic, proxy, map[string]string{"retryCount": "-1"})
}

// stall adds n subscribers to the topic "from" that accept a connection each and never read. It returns their own
// publishers.
func (c *crowd) stall(ctx context.Context, n int, mode string) ([]proto.Proxy, error) {
	publishers, errs, slots := make([]proto.Proxy, n), make([]error, n), make(chan struct{}, 32)
	var all sync.WaitGroup
	for i := range n {
		l, proxy, err := c.listen(mode)
		if errs[i] = err; err != nil {
			break
		}
		go stall(l)
		slots <- struct{}{}
		all.Go(func() {
			publishers[i], errs[i] = c.subscribe(ctx, "from", proxy)
			<-slots
		})
	}
	all.Wait()
	return publishers, errors.Join(errs...)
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

// unreachable creates n topics, each with a subscriber that never completes a connection. It returns their publishers.
func (c *crowd) unreachable(ctx context.Context, s *server, n int) (publishers []proto.Proxy, err error) {
	for i := range n {
		topic := fmt.Sprint("other", i)
		if _, err := admin(ctx, s, "done", waitTimeout, "create", topic); err != nil {
			return nil, err
		}
		_, proxy, err := c.listen("-t")
		if err == nil {
			_, err = c.subscribe(ctx, topic, proxy)
		}
		if err != nil {
			return nil, err
		}
		publisher := c.manager
		publisher.Identity.Name = topic + ".publish"
		publishers = append(publishers, publisher)
	}
	return publishers, nil
}

// publishEach sends one empty event through each publisher, with a pause after each.
func (c *crowd) publishEach(ctx context.Context, publishers []proto.Proxy, pause time.Duration) error {
	for _, p := range publishers {
		next := time.Now().Add(pause)
		reply, err := c.ice.Call(ctx, &p, "event", proto.ModeNormal, nil, nil)
		if err = errors.Join(err, reply.Err(), sleep(ctx, time.Until(next))); err != nil {
			return err
		}
	}
	return nil
}
