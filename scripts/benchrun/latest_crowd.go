package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// valueCrowd is many subscribers of floe's topic at the publisher's node. They speak the NATS protocol by themselves, because a client
// library reads at once, and 500 of them would take the processors from the publisher that shares their process.
type valueCrowd []net.Conn

// connectCrowd returns connections that have not subscribed yet. The caller must close them, even after an error.
func (r *latestRun) connectCrowd(size int) (c valueCrowd, err error) {
	for range size {
		conn, err := net.DialTimeout("tcp", r.servers[r.publisherNode].nats, waitTimeout)
		if err != nil {
			return c, err
		}
		c = append(c, conn)
		if _, err := fmt.Fprint(conn, `CONNECT {"verbose":false,"headers":true}`+"\r\n"); err != nil {
			return c, err
		}
	}
	return c, nil
}

func (c valueCrowd) close() {
	for _, conn := range c {
		conn.Close()
	}
}

// subscribe also sends a PING, whose PONG follows the first values.
func (c valueCrowd) subscribe() error {
	for _, conn := range c {
		if _, err := fmt.Fprintf(conn, "SUB %s 1\r\nPING\r\n", stateName); err != nil {
			return err
		}
	}
	return nil
}

// read returns the number of subscribers that have got at least that many values before their PONG.
func (c valueCrowd) read(values int) int {
	var served atomic.Int64
	var all sync.WaitGroup
	for _, conn := range c {
		all.Go(func() {
			_ = conn.SetReadDeadline(time.Now().Add(drainLimit)) // on a closed connection the read fails too
			if got, err := countValues(bufio.NewReaderSize(conn, 64<<10)); err == nil && got >= values {
				served.Add(1)
			}
		})
	}
	all.Wait()
	return int(served.Load())
}

// countValues counts the messages up to a PONG.
func countValues(from *bufio.Reader) (count int, err error) {
	for {
		line, err := from.ReadSlice('\n')
		if err != nil || bytes.HasPrefix(line, []byte("PONG")) {
			return count, err
		}
		if !bytes.HasPrefix(line, []byte("HMSG ")) {
			continue
		}

		size, err := strconv.Atoi(string(bytes.TrimSpace(line[bytes.LastIndexByte(line, ' '):])))
		if err != nil {
			return count, err
		}
		if _, err := from.Discard(size + len("\r\n")); err != nil {
			return count, err
		}
		count++
	}
}

// stalledCrowd subscribes to large values, and begins to read after a pause.
type stalledCrowd struct {
	subscribers, keys, size int
	pause                   time.Duration
}

func (l stalledCrowd) run(ctx context.Context, b *bench, kind system) (sample, error) {
	return withLatest(ctx, b, kind, l.keys, func(r *latestRun) (sample, error) {
		r.version++
		for key := range l.keys {
			value := append(newValue(key, r.version), make([]byte, l.size-valueSize)...)
			if _, err := r.publisher.PublishMsg(ctx, r.message(strconv.Itoa(key), value)); err != nil {
				return nil, err
			}
		}

		c, err := r.connectCrowd(l.subscribers)
		defer c.close()
		if err == nil {
			err = c.subscribe()
		}
		if err != nil {
			return nil, err
		}

		time.Sleep(l.pause)
		served := c.read(l.keys)
		peak, err := memoryOf(r.pids()[r.publisherNode:r.publisherNode+1], "VmHWM")
		return sample{crowdServed: 100 * float64(served) / float64(l.subscribers), crowdMemory: peak}, err
	})
}

// arrivingCrowd subscribes to many keys, while the publisher updates one of them and waits for each receipt.
type arrivingCrowd struct{ subscribers, keys int }

func (l arrivingCrowd) run(ctx context.Context, b *bench, kind system) (sample, error) {
	return withLatest(ctx, b, kind, l.keys, func(r *latestRun) (sample, error) {
		if _, _, err := r.update(ctx, 0, l.keys, 1); err != nil {
			return nil, err
		}
		c, err := r.connectCrowd(l.subscribers)
		defer c.close()
		if err != nil {
			return nil, err
		}

		publishing, stop := context.WithCancel(ctx)
		var slowest time.Duration
		var publishErr error
		var publisher sync.WaitGroup
		publisher.Go(func() { slowest, publishErr = r.slowestPublish(publishing) })

		begin := time.Now()
		err = c.subscribe()
		served := c.read(l.keys)
		took := time.Since(begin)
		stop()
		publisher.Wait()

		if err == nil && served < l.subscribers {
			err = fmt.Errorf("%d of %d subscribers have all values", served, l.subscribers)
		}
		return sample{slowestWait: milliseconds(slowest), crowdArrival: milliseconds(took)}, errors.Join(err, publishErr)
	})
}

// slowestPublish updates one key a hundred times a second until ctx is done, and returns the longest wait for a receipt.
func (r *latestRun) slowestPublish(ctx context.Context) (slowest time.Duration, err error) {
	for ctx.Err() == nil {
		r.version++
		patience, cancel := context.WithTimeout(context.Background(), drainLimit)
		begin := time.Now()
		_, err := r.publisher.PublishMsg(patience, r.message("0", newValue(0, r.version)))
		cancel()
		if err != nil {
			return 0, err
		}

		slowest = max(slowest, time.Since(begin))
		time.Sleep(10 * time.Millisecond)
	}
	return slowest, nil
}
