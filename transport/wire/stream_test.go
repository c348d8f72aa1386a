package wire

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
)

func openStream(t testing.TB, c *Client, p *Port) *Stream {
	t.Helper()
	s, err := c.OpenStream(within(t, time.Minute), p.Advertised(), "events", []byte("hello"))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// discardFrames reads a stream until it ends.
func discardFrames(_ context.Context, s *Stream) {
	for {
		if _, err := s.ReadFrame(); err != nil {
			return
		}
	}
}

func TestStreamCarriesFramesBothWays(t *testing.T) {
	server, caller := openPort(t, Config{}), openPort(t, Config{})
	server.ServeStreams(func(_ context.Context, s *Stream) {
		if s.Name() != "events" || string(s.Hello()) != "hello" {
			t.Errorf("got name %q hello %q", s.Name(), s.Hello())
		}
		for {
			frame, err := s.ReadFrame()
			if err != nil { // the caller checks that every frame came back
				return
			}
			if err := errors.Join(s.WriteFrame([]byte("re:"), frame), s.Flush()); err != nil {
				t.Error(err)
				return
			}
		}
	})
	s := openStream(t, caller.Client(), server)
	for _, n := range []int{0, 1, 100, unbufferedMin - 1, unbufferedMin, firstChunk + 1, writeBuffer + 1, 3 << 20, 5} {
		want := bytes.Repeat([]byte{byte(n)}, n)
		if err := s.WriteFrame(want[:n/2], want[n/2:]); err != nil {
			t.Fatal(err)
		}
		if err := s.Flush(); err != nil {
			t.Fatal(err)
		}
		got, err := s.ReadFrame()
		if err != nil || !bytes.Equal(got, append([]byte("re:"), want...)) {
			t.Fatalf("frame of %d bytes: got %d bytes, %v", n, len(got), err)
		}
	}
	s.Abort() // Close has a deadline of one second
}

func TestStreamCloseLosesNothing(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		server, caller := openPort(t, Config{}), openPort(t, Config{})
		got := make(chan int, 1)
		server.ServeStreams(func(_ context.Context, s *Stream) {
			n := 0
			for {
				if _, err := s.ReadFrame(); err != nil {
					if err != io.EOF {
						t.Error(err)
					}
					got <- n
					return
				}
				if n++; n%10 == 0 { // unread data would make an abrupt close send a reset
					if s.WriteFrame([]byte("noise")) != nil || s.Flush() != nil {
						continue
					}
				}
			}
		})
		s := openStream(t, caller.Client(), server)
		const want = 5000
		for i := range want {
			if err := s.WriteFrame(fmt.Append(nil, i)); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		if n := <-got; n != want {
			t.Errorf("got %d frames, want %d", n, want)
		}
	})
}

func TestStreamCloseWithError(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		server, caller := openPort(t, Config{}), openPort(t, Config{})
		server.ServeStreams(func(_ context.Context, s *Stream) { _ = s.CloseWithError(&codedError{"n3"}) })
		s := openStream(t, caller.Client(), server)
		defer s.Close()
		_, err := s.ReadFrame()
		var got *RemoteError
		if want := (RemoteError{"not_leader", "not the leader: n3"}); !errors.As(err, &got) || *got != want {
			t.Errorf("got %v, want %v", err, want)
		}
	})
}

func TestStreamCloseFailsReadsAndWrites(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		server, caller := openPort(t, Config{}), openPort(t, Config{})
		server.ServeStreams(discardFrames)
		s := openStream(t, caller.Client(), server)
		var wg sync.WaitGroup
		wg.Go(func() {
			if _, err := s.ReadFrame(); !errors.Is(err, ErrClosed) {
				t.Errorf("read: got %v, want ErrClosed", err)
			}
		})
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		wg.Wait()
		if err := s.WriteFrame([]byte("x")); !errors.Is(err, ErrClosed) {
			t.Errorf("write: got %v, want ErrClosed", err)
		}
		if err := s.Close(); err != nil {
			t.Errorf("second close: %v", err)
		}
	})
}

func TestIdleStreamStaysOpen(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		server, caller := openPort(t, Config{}), openPort(t, Config{})
		server.ServeStreams(discardFrames)
		s := openStream(t, caller.Client(), server)
		var wg sync.WaitGroup
		read := make(chan error, 1)
		wg.Go(func() {
			_, err := s.ReadFrame()
			read <- err
		})
		select {
		case err := <-read:
			t.Errorf("silent stream ended: %v", err)
		case <-time.After(2 * DefaultPeerTimeout):
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		wg.Wait()
	})
}

// deadPeer returns the address of a peer that completes the handshake and then neither reads nor writes.
func deadPeer(t *testing.T) string {
	t.Helper()
	ln := memnet.Listen(t)
	var wg sync.WaitGroup
	wg.Go(func() {
		nc, err := ln.Accept()
		if err != nil {
			return
		}
		defer nc.Close()
		if _, _, err := readPreamble(nc); err != nil {
			t.Error(err)
		}
		answer := preamble{version: version, kind: kindEvents}.bytes()
		_, _ = nc.Write(answer[:])
		<-t.Context().Done()
	})
	t.Cleanup(func() { _ = ln.Close(); wg.Wait() })
	return ln.Addr().String()
}

func TestDeadPeerUnblocksReaderAndWriter(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		client := newClient(t, Options{})
		defer client.Close()
		s, err := client.OpenStream(within(t, 5*time.Second), deadPeer(t), "events", nil)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		var wg sync.WaitGroup
		wg.Go(func() {
			for s.WriteFrame(make([]byte, 1<<20)) == nil {
			}
		})
		start := time.Now()
		if _, err := s.ReadFrame(); err == nil {
			t.Error("read from a dead peer: no error")
		}
		wg.Wait()
		wantElapsed(t, start, 20*time.Second)
	})
}

// A peer whose application is not reading still counts as alive, so writes to it block instead of failing.
func TestSlowReaderIsNotDead(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		server, caller := openPort(t, Config{}), openPort(t, Config{})
		const want = 2 << 20 // more than the connection holds
		resume := make(chan struct{})
		total := make(chan int, 1)
		server.ServeStreams(func(ctx context.Context, s *Stream) {
			<-resume
			n := 0
			for n < want {
				frame, err := s.ReadFrame()
				if err != nil {
					break
				}
				n += len(frame)
			}
			total <- n
			discardFrames(ctx, s)
		})
		s := openStream(t, caller.Client(), server)
		var wg sync.WaitGroup
		wg.Go(func() { discardFrames(context.Background(), s) })
		wg.Go(func() {
			for range want >> 20 {
				if err := s.WriteFrame(make([]byte, 1<<20)); err != nil {
					t.Error(err)
					return
				}
			}
		})
		<-time.After(2 * DefaultPeerTimeout)
		close(resume)
		if got := <-total; got != want {
			t.Errorf("got %d bytes, want %d", got, want)
		}
		if err := s.Close(); err != nil { // waits up to a second for the peer
			t.Error(err)
		}
		wg.Wait()
	})
}

func TestAbortedStreamIsNotReportedAsEOF(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		server, caller := openPort(t, Config{}), openPort(t, Config{})
		ended, left := make(chan error, 1), make(chan struct{})
		server.ServeStreams(func(ctx context.Context, s *Stream) {
			_, err := s.ReadFrame()
			ended <- err
			<-ctx.Done()
			close(left)
		})
		s := openStream(t, caller.Client(), server)
		s.Abort()
		if err := <-ended; err == nil || err == io.EOF {
			t.Errorf("got %v, want an error other than io.EOF", err)
		}
		receive(t, left, "callback's context ended with its connection")
	})
}

func TestShutdownClosesStreamsCleanly(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		server, caller := openPort(t, Config{}), openPort(t, Config{})
		entered := make(chan struct{})
		server.ServeStreams(func(ctx context.Context, s *Stream) {
			close(entered)
			<-ctx.Done()
			if err := s.WriteFrame([]byte("last")); err != nil {
				t.Error(err)
			}
		})
		s := openStream(t, caller.Client(), server)
		defer s.Close()
		receive(t, entered, "stream served")
		var wg sync.WaitGroup
		wg.Go(func() { shutdown(t, server) })
		got, err := s.ReadFrame()
		if err != nil || string(got) != "last" {
			t.Errorf("got %q, %v, want what the callback wrote last", got, err)
		}
		if _, err := s.ReadFrame(); err != io.EOF {
			t.Errorf("got %v, want io.EOF", err)
		}
		_ = s.Close()
		wg.Wait()
	})
}

func TestStreamOpenRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		server, caller := openPort(t, Config{}), openPort(t, Config{})
		_, err := caller.Client().OpenStream(within(t, 5*time.Second), server.Advertised(), "events", nil)
		if err == nil {
			t.Error("stream opened before ServeStreams")
		}
	})
}

func TestStreamFrameOverLimitIsRefusedHarmlessly(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		server, caller := openPort(t, Config{}), openPort(t, Config{Options: Options{MaxFrame: 100}})
		server.ServeStreams(discardFrames)
		s := openStream(t, caller.Client(), server)
		if err := s.WriteFrame(make([]byte, 101)); err == nil {
			t.Error("frame over the limit was accepted")
		}
		if err := s.WriteFrame(make([]byte, 100)); err != nil {
			t.Error(err)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
}
