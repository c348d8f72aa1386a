package raftnet

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
)

func TestRequestWithoutProgressTimesOut(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer near.Close()
		defer far.Close()
		conn, began := FollowProgress(near), time.Now()
		if err := conn.SetDeadline(began.Add(2 * time.Second)); err != nil {
			t.Fatal(err)
		}
		_, err := conn.Write(make([]byte, 4<<20))
		if took := time.Since(began); !errors.Is(err, os.ErrDeadlineExceeded) || took > 3*time.Second {
			t.Errorf("Write returned after %v with %v, want a timeout", took, err)
		}
	})
}
