package wire

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"

	"floe/transport/internal/tcpinfo"
)

const (
	// silentPeriods is how many peer timeouts in a row close a stream. The first only stalls it. A longer wait would also
	// prolong the loss on a connection that a firewall has forgotten.
	silentPeriods = 5
	// streamMaxRTO limits the interval between a stream's retransmissions, so that it resumes soon after a cut.
	streamMaxRTO = time.Second
)

// silence decides when a stream that receives nothing is stalled, and when it is closed.
type silence struct {
	period  time.Duration // the timeout of each read
	notify  func(silentSince time.Time)
	closing *atomic.Bool
	stalled atomic.Bool
}

// read calls once, and again during a silence.
func (s *silence) read(once func() (int, error)) (int, error) {
	n, err := once()
	if timedOut(n, err) {
		return s.outlast(once, err)
	}
	return n, err
}

// outlast calls read again after it has timed out, until it returns something else or the silence has lasted too long.
func (s *silence) outlast(read func() (int, error), timeout error) (n int, err error) {
	if s.closing.Load() {
		return 0, timeout
	}
	s.stalled.Store(true)
	s.notify(time.Now().Add(-s.period))
	for range silentPeriods - 1 {
		n, err = read()
		if !timedOut(n, err) {
			break
		}
	}
	if n > 0 {
		s.stalled.Store(false)
		s.notify(time.Time{})
	}
	return n, err
}

func timedOut(n int, err error) bool { return n == 0 && errors.Is(err, os.ErrDeadlineExceeded) }

// OnStall makes ReadFrame call notify with the start of the silence when the stream has received nothing for the peer
// timeout, and with the zero time when it receives again. A stalled stream stays open for four more peer timeouts, and
// loses nothing. OnStall must be called before ReadFrame.
func (s *Stream) OnStall(notify func(silentSince time.Time)) { s.silence.notify = notify }

// prepareForStream sets the socket options of a stream's connection.
func (o *Options) prepareForStream(tcp net.Conn) {
	detectDeadPeer(tcp, o.SendTimeout)
	_ = tcpinfo.SetMaxRTO(tcp, streamMaxRTO) // older kernels lack it
}

// recordTimeout returns how long a partly received record may make no progress before a read fails. A stream treats that
// like any other silence.
func (o *Options) recordTimeout(k kind) time.Duration {
	if k == kindEvents {
		return o.PeerTimeout
	}
	return o.StallTimeout
}
