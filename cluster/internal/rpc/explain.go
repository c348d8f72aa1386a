package rpc

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"time"
)

// Starting reports whether a call failed because the peer port is open but does not accept calls yet.
func Starting(err error) bool {
	var e interface{ NotNow() bool }
	return errors.As(err, &e) && e.NotNow()
}

// Listening reports whether a call failed although a process listens at the address: one side rejects the other.
func Listening(err error) bool {
	var e interface{ Answers() bool }
	return errors.As(err, new(*Error)) || errors.As(err, &e) && e.Answers() && !Starting(err)
}

// Explain returns a human-readable reason for a failed call. It omits whatever differs between attempts, such as the
// local port or the time, so that a repeated failure is logged only once.
func Explain(err error) string {
	var invalid x509.CertificateInvalidError
	var rejected *tls.CertificateVerificationError
	var dns *net.DNSError
	var op *net.OpError
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused, so floe is not running there"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired && invalid.Cert != nil:
		return explainValidity(invalid.Cert, time.Now())
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "its certificate is from a CA that is not in this node's --tls-ca; " +
			"all nodes need certificates (--tls-cert) from one CA"
	case errors.As(err, &rejected):
		return "this node rejects its certificate: " + rejected.Err.Error()
	case errors.As(err, new(tls.RecordHeaderError)):
		return "it does not speak TLS: it was started without --tls-ca, --tls-cert and --tls-key, " +
			"and this node with them, or it is no floe peer port, which is 7400 unless set"
	case errors.As(err, &dns):
		return fmt.Sprintf("the name %s cannot be resolved: %s", dns.Name, dns.Err)
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded), CodeOf(err) == "deadline":
		return "no response, so its process hangs, or its machine or the network is down"
	case errors.As(err, &op) && op.Op == "remote error": // a TLS alert from the peer; crypto/tls exports no type for it
		text := "it rejects this node's certificate: " + op.Err.Error()
		if strings.Contains(text, "unknown certificate authority") {
			text += "; the CA of this node's --tls-cert is not in its --tls-ca, and all nodes need certificates from one CA"
		}
		return text
	case errors.As(err, &op):
		return op.Err.Error()
	case Starting(err):
		return "it is starting or stopping"
	}
	return trimCallContext(err.Error())
}

// explainValidity describes a certificate that is not valid at the time now.
func explainValidity(c *x509.Certificate, now time.Time) string {
	if now.Before(c.NotBefore) {
		return "its certificate is not valid before " + c.NotBefore.UTC().Format(time.RFC3339) + ": compare the clocks"
	}
	return "its certificate expired " + c.NotAfter.UTC().Format(time.RFC3339) + ": renew it there"
}
