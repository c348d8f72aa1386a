package reach

import (
	"errors"
	"net"
	"os"
	"syscall"
	"testing"
)

func TestOnlyATimeoutOrAMissingRouteIsSilence(t *testing.T) {
	for cause, want := range map[error]Outcome{
		os.ErrDeadlineExceeded:          Silent,
		syscall.EHOSTUNREACH:            Silent,
		syscall.ENETUNREACH:             Silent,
		syscall.EHOSTDOWN:               Silent,
		syscall.ECONNREFUSED:            Refused,
		&net.DNSError{IsNotFound: true}: Unresolved,
		syscall.EMFILE:                  Failed,
		errors.New("another cause"):     Failed,
	} {
		for _, err := range []error{cause, &net.OpError{Op: "dial", Err: cause}} {
			if got := OutcomeOf(err); got != want {
				t.Errorf("%v: outcome = %q, want %q", err, got, want)
			}
		}
	}
}
