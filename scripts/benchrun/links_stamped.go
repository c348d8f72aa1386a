package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

// stampSize is the length of the number that ends each message of a stampedStream.
const stampSize = 8

// maxAhead is how many bytes a publisher at full speed may be ahead of its subscriber. nats-server disconnects a
// subscriber that is much further behind.
const maxAhead = 32 << 20

// stampedStream sends and counts the messages of the rows that have no Ice clients.
type stampedStream struct {
	begin time.Time
	rate  float64 // per second, or 0 for full speed

	mu       sync.Mutex
	received uint64
	due      []uint64 // for each lane, how many messages were sent up to the last that arrived
	waiting  chan lap // not nil while a lap is requested
}

// newStampedStream returns a stream whose messages take the lanes in turn. Only each lane has to keep their order.
func newStampedStream(lanes int, rate float64) *stampedStream {
	return &stampedStream{begin: time.Now(), rate: rate, due: make([]uint64, lanes)}
}

// publish sends copies of the message until send fails or ctx is done.
func (s *stampedStream) publish(ctx context.Context, message []byte, send func(lane int, message []byte) error) {
	stamp := message[len(message)-stampSize:]
	start := time.Now()
	for number := uint64(0); ctx.Err() == nil; number++ {
		if s.rate > 0 {
			time.Sleep(time.Until(start.Add(secondsToDuration(float64(number) / s.rate))))
		} else if number%64 == 0 {
			s.awaitArrivals(ctx, int(number)-maxAhead/len(message))
		}
		binary.BigEndian.PutUint64(stamp, number)
		if send(int(number)%len(s.due), message) != nil {
			return // nextLap reports that nothing arrives
		}
	}
}

func (s *stampedStream) awaitArrivals(ctx context.Context, count int) {
	for ctx.Err() == nil && s.arrivals() < count {
		time.Sleep(time.Millisecond)
	}
}

func (s *stampedStream) arrivals() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return int(s.received)
}

func (s *stampedStream) receive(message []byte) {
	stamp := message[len(message)-stampSize:]
	now := time.Since(s.begin)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.received++
	number, lanes := binary.BigEndian.Uint64(stamp), uint64(len(s.due))
	s.due[number%lanes] = number/lanes + 1
	if s.waiting == nil {
		return
	}
	var due uint64
	for _, n := range s.due {
		due += n
	}
	s.waiting <- lap{
		events: float64(s.received), missing: float64(due - s.received), seconds: now.Seconds(),
	}
	s.waiting = nil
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

// measureBareTCP measures one TCP connection from the east to the west.
func measureBareTCP(ctx context.Context, r *lineRun) (sample, error) {
	var clients sync.WaitGroup
	defer clients.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l, err := net.Listen("tcp", west.address(nearIP, subscriberPort))
	if err != nil {
		return nil, err
	}
	defer l.Close()
	conn, err := net.DialTimeout("tcp", west.address(farIP, subscriberPort), waitTimeout)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	stream := newStampedStream(1, r.offeredRate())
	clients.Go(func() { stream.receiveFrom(ctx, l, r.size) })
	clients.Go(func() {
		stream.publish(ctx, make([]byte, r.size), func(_ int, b []byte) error {
			_, err := conn.Write(b)
			return err
		})
	})
	return r.steadyState(ctx, stream.nextLap)
}
