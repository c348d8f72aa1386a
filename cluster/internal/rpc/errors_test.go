package rpc

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

func TestExplainIsStableAcrossAttempts(t *testing.T) {
	tcp := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 34567}
	dial := func(err error) error {
		return &notSentError{fmt.Errorf("peer 127.0.0.2:7400: %w", &net.OpError{Op: "dial", Net: "tcp", Source: tcp, Addr: tcp, Err: err})}
	}
	begin, end := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(2026, 2, 1, 0, 0, 0, 0, time.UTC)
	cert := &x509.Certificate{NotBefore: begin, NotAfter: end}
	for _, c := range []struct {
		err  error
		want string
	}{
		{dial(&os.SyscallError{Syscall: "connect", Err: syscall.ECONNREFUSED}), "connection refused, so floe is not running there"},
		{dial(&os.SyscallError{Syscall: "connect", Err: syscall.EHOSTUNREACH}), "connect: no route to host"},
		{dial(&net.DNSError{Name: "far", Err: "no such host"}), "the name far cannot be resolved: no such host"},
		{fmt.Errorf("hello: %w", context.DeadlineExceeded), "no response, so its process hangs, or its machine or the network is down"},
		{dial(os.ErrDeadlineExceeded), "no response, so its process hangs, or its machine or the network is down"},
		{&net.OpError{Op: "remote error", Err: errors.New("tls: expired certificate")},
			"it rejects this node's certificate: tls: expired certificate; if that is still valid, check the other node's clock"},
		{&tls.CertificateVerificationError{Err: x509.CertificateInvalidError{Cert: cert, Reason: x509.Expired, Detail: "current time 2026-03-01T00:00:01Z"}},
			"its certificate expired 2026-02-01T00:00:00Z: renew it there"},
		{&tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}},
			"its certificate is from a CA that is not in this node's --tls-ca; all nodes need certificates (--tls-cert) from one CA"},
		{&tls.CertificateVerificationError{Err: errors.New("incompatible key usage")}, "this node rejects its certificate: incompatible key usage"},
		{errors.New("call cluster.hello at h:1: not sent: peer h:1: send preamble: the certificate is of cluster a, this is b"), "the certificate is of cluster a, this is b"},
		{errors.New("call cluster.hello at h:1: not sent: peer h:1: not floe's peer protocol: x"), "not floe's peer protocol: x"},
	} {
		if got := Explain(c.err); got != c.want {
			t.Errorf("%v:\n got %s\nwant %s", c.err, got, c.want)
		}
	}
	if got := explainValidity(cert, begin.Add(-time.Hour)); got != "its certificate is not valid before 2026-01-01T00:00:00Z: compare the clocks" {
		t.Error(got)
	}
}
