package main

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
)

func TestDelayLineDelaysAndLosesNothing(t *testing.T) {
	needs.Soak(t, "long") // many containers lack /dev/net/tun
	needs.Root(t, "a network namespace")
	const size = 8 << 20
	err := delayLine{roundTrip: farRoundTrip}.with(t.Context(), func() error {
		l, err := net.Listen("tcp", nearIP+":0")
		if err != nil {
			return err
		}
		defer l.Close()
		begin := time.Now()
		client, err := net.DialTimeout("tcp", strings.Replace(l.Addr().String(), nearIP, farIP, 1), waitTimeout)
		if err != nil {
			return err
		}
		if took := time.Since(begin); took < farRoundTrip {
			t.Errorf("connected in %v, want at least %v", took, farRoundTrip)
		}
		go func() {
			defer client.Close()
			b := make([]byte, 1<<20)
			for range size >> 20 {
				client.Write(b) // the reader reports missing bytes
			}
		}()
		server, err := l.Accept()
		if err != nil {
			return err
		}
		defer server.Close()
		n, err := io.Copy(io.Discard, server)
		if n != size {
			err = errors.Join(err, io.ErrUnexpectedEOF)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := net.InterfaceByName("line"); err == nil {
		t.Error("the caller is still in the line's namespace")
	}
}
