package main

import (
	"context"
	"io"
	"net"
	"sync"
	"time"
)

// startOtherTraffic starts the row's bulk transfers once its own connection has left TCP's slow start. If both started
// together, a lead of one round trip would decide their shares for the whole round.
func (r *lineRun) startOtherTraffic(ctx context.Context) error {
	for _, to := range r.bulkTo {
		if err := sleep(ctx, 2*time.Second); err != nil {
			return err
		}
		if err := r.startBulk(to); err != nil {
			return err
		}
	}
	return nil
}

// startBulk sends to a site over one TCP connection at full speed, like a backup, until the round ends.
func (r *lineRun) startBulk(to site) error {
	l, err := net.Listen("tcp", to.address(nearIP, bulkPort))
	if err != nil {
		return err
	}
	defer l.Close()
	var copying sync.WaitGroup
	r.atEnd(copying.Wait)
	sender, err := net.DialTimeout("tcp", to.address(farIP, bulkPort), waitTimeout)
	if err != nil {
		return err
	}
	r.atEnd(func() { sender.Close() })
	receiver, err := l.Accept()
	if err != nil {
		return err
	}
	r.atEnd(func() { receiver.Close() })
	copying.Go(func() { io.Copy(io.Discard, receiver) })
	copying.Go(func() {
		block := make([]byte, writeSize)
		for {
			if _, err := sender.Write(block); err != nil {
				return
			}
		}
	})
	return nil
}
