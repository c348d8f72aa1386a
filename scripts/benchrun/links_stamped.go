package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"
)

// stampSize is the length of the number and the send time that end each message of a stampedStream.
const stampSize = 16

// stampedStream sends and counts the messages of the rows that have no Ice clients.
type stampedStream struct {
	begin time.Time

	mu        sync.Mutex
	received  uint64
	latencies []time.Duration // since the previous lap
	waiting   chan lap        // not nil while a lap is requested
}

// publish sends the message at a rate per second, or at full speed for 0, until send fails or ctx is done.
func (s *stampedStream) publish(ctx context.Context, message []byte, rate float64, send func([]byte) error) {
	stamp := message[len(message)-stampSize:]
	start := time.Now()
	for number := uint64(1); ctx.Err() == nil; number++ {
		if rate > 0 {
			time.Sleep(time.Until(start.Add(secondsToDuration(float64(number) / rate))))
		}
		binary.BigEndian.PutUint64(stamp, number)
		binary.BigEndian.PutUint64(stamp[8:], uint64(time.Since(s.begin)))
		if send(message) != nil {
			return // nextLap reports that nothing arrives
		}
	}
}

func (s *stampedStream) receive(message []byte) {
	stamp := message[len(message)-stampSize:]
	now := time.Since(s.begin)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.received++
	s.latencies = append(s.latencies, now-time.Duration(binary.BigEndian.Uint64(stamp[8:])))
	if s.waiting == nil {
		return
	}
	slices.Sort(s.latencies)
	s.waiting <- lap{
		events: float64(s.received), missing: float64(binary.BigEndian.Uint64(stamp) - s.received), seconds: now.Seconds(),
		p50: milliseconds(s.latencies[len(s.latencies)/2]), p99: milliseconds(s.latencies[len(s.latencies)*99/100]),
	}
	s.waiting = nil
	s.latencies = s.latencies[:0]
}

// receiveFrom accepts one connection, and reads messages of the given size until it ends or ctx is done.
func (s *stampedStream) receiveFrom(ctx context.Context, l net.Listener, size int) {
	conn, err := l.Accept()
	if err != nil {
		return
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	in, message := bufio.NewReaderSize(conn, readSize), make([]byte, size)
	for {
		if _, err := io.ReadFull(in, message); err != nil {
			return
		}
		s.receive(message)
	}
}

// nextLap is a lapTimer.
func (s *stampedStream) nextLap(ctx context.Context) (lap, error) {
	next := make(chan lap, 1)
	s.mu.Lock()
	s.waiting = next
	s.mu.Unlock()
	select {
	case l := <-next:
		return l, nil
	case <-ctx.Done():
		return lap{}, ctx.Err()
	case <-time.After(waitTimeout):
		return lap{}, errors.New("no message arrives")
	}
}

// measureTCP writes copies of a message to an address, from which they must reach the subscriber's port in the west.
func (r *lineRun) measureTCP(ctx context.Context, address string, message []byte) (sample, error) {
	var clients sync.WaitGroup
	defer clients.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l, err := net.Listen("tcp", west.address(nearIP, subscriberPort))
	if err != nil {
		return nil, err
	}
	defer l.Close()
	conn, err := net.DialTimeout("tcp", address, waitTimeout)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	var out io.Writer = conn
	if r.offeredRate() == 0 {
		out = bufio.NewWriterSize(conn, writeSize) // a system call for each message would be the limit
	}
	stream := &stampedStream{begin: time.Now()}
	clients.Go(func() { stream.receiveFrom(ctx, l, len(message)) })
	clients.Go(func() {
		stream.publish(ctx, message, r.offeredRate(), func(b []byte) error {
			_, err := out.Write(b)
			return err
		})
	})
	return r.steadyState(ctx, stream.nextLap)
}

func measureBareTCP(ctx context.Context, r *lineRun) (sample, error) {
	return r.measureTCP(ctx, west.address(farIP, subscriberPort), make([]byte, r.size))
}
