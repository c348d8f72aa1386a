package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"syscall"

	"floe/transport/http/api"
)

// responseError converts a response other than 2xx to an error.
func responseError(address string, r request, response *http.Response) error {
	body, _ := io.ReadAll(io.LimitReader(response.Body, 1<<20)) // a partial body is good enough
	var e api.ErrorBody
	if json.Unmarshal(body, &e) == nil && e.Error != nil && e.Error.Kind != "" {
		if e.Error.Kind == api.Timeout && !r.change { // the node may be catching up after a restart
			e.Error.Elsewhere = true
		}
		return e.Error
	}
	if isProxyFailure(response.StatusCode) { // it may have forwarded the request
		return transportError(address, r, fmt.Errorf("a proxy answered %s", response.Status))
	}
	text := strings.TrimSpace(string(body[:min(len(body), 200)]))
	if response.StatusCode == http.StatusBadRequest && strings.Contains(text, "HTTPS") { // as Go's server and nginx word it
		return unreachable(address, "it speaks TLS; "+useTLS(address))
	}
	return errorf(api.Internal, "%s answered %s: %s", address, response.Status, text)
}

// isProxyFailure reports whether status is how a proxy reports a broken connection.
func isProxyFailure(status int) bool {
	return status == http.StatusBadGateway || status == http.StatusServiceUnavailable || status == http.StatusGatewayTimeout
}

// useTLS tells how to reach an address with TLS instead of plaintext.
func useTLS(address string) string {
	const giveCA = "give --tls-ca with the cluster's CA"
	if scheme, _ := SplitAddress(address); scheme != "" {
		return giveCA + ", and write https:// before the address"
	}
	return giveCA
}

// noTLS is the hint for a listener that does not respond to a TLS handshake.
const noTLS = "it does not seem to speak TLS; for plaintext, put http:// before the address"

// wrongPortHint is the hint for a listener that does not behave like floe's HTTP API.
const wrongPortHint = "is it the HTTP port of a node (7480 unless --http says otherwise)?"

// transportError converts a failed HTTP exchange to an API error. The kind is UnknownOutcome for a change that may have
// reached the node, Cancelled if the caller canceled, and otherwise Unreachable.
func transportError(address string, r request, err error) error {
	var op *net.OpError
	dialling := errors.As(err, &op) && op.Op == "dial"
	var urlError *url.Error
	if errors.As(err, &urlError) {
		err = urlError.Err
	}
	changeSent := r.change && !dialling
	if errors.Is(err, context.Canceled) {
		if changeSent {
			message := fmt.Sprintf("outcome unknown: the change was sent to %s, then: interrupted", address)
			return &api.Error{Kind: api.UnknownOutcome, Message: message, Cause: context.Canceled}
		}
		return &api.Error{Kind: api.Cancelled, Message: "canceled"}
	}
	text := err.Error()
	if strings.Contains(text, "malformed HTTP ") { // response, status code or version; net/http has no type for these
		text = "the server does not speak HTTP; " + wrongPortHint
	}
	if strings.Contains(text, "server gave HTTP response to HTTPS client") {
		text = noTLS
	}
	var invalid x509.CertificateInvalidError
	var untrusted *tls.CertificateVerificationError // rejected by the system's root CAs
	var authority x509.UnknownAuthorityError        // rejected by --tls-ca
	switch {
	case dialling:
		text = op.Err.Error()
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		text = "renew the node's certificate or its CA, or correct the clock (" + text + ")"
	case errors.As(err, &untrusted), errors.As(err, &authority):
		text = "its certificate is not trusted here; give --tls-ca with the cluster's CA (" + text + ")"
	case op != nil && op.Op == "remote error" && strings.Contains(text, "certificate"): // a TLS alert, whose type is not exported
		text = "it rejects the client certificate (--tls-cert): " + op.Err.Error()
		if strings.Contains(text, "certificate required") { // the HTTP port never requires one, but the peer port does
			text += "; " + wrongPortHint
		}
	}
	if errors.Is(err, syscall.ECONNREFUSED) {
		text = "no node listens there (connection refused)"
	}
	if errors.Is(err, context.DeadlineExceeded) {
		text = "no answer in time"
	}
	if changeSent {
		return errorf(api.UnknownOutcome, "outcome unknown: the change was sent to %s, then: %s", address, text)
	}
	failed := unreachable(address, text)
	if op != nil {
		failed.Cause = errors.Join(errNoResponse, op) // not err: callers would take io.EOF for the end of their own input
	}
	return failed
}

// errNoResponse is the cause of the error for a node that did not respond. A node that responds that it cannot reach
// another cluster uses the same kind, api.Unreachable, but has no cause.
var errNoResponse = errors.New("no response")

func unreachable(address, why string) *api.Error {
	message := fmt.Sprintf("can't reach floe at %s: %s", address, why)
	return &api.Error{Kind: api.Unreachable, Message: message, Cause: errNoResponse}
}

// canFailOver reports whether err means that nothing was changed and that another node may succeed.
func canFailOver(err error) bool {
	var e *api.Error
	if !errors.As(err, &e) {
		return false
	}
	switch e.Kind {
	case api.Unreachable, api.NoQuorum, api.NotReady:
		return true
	}
	return e.Elsewhere
}

// combineErrors reduces the errors of the nodes that were tried to one. It prefers the first error response of a node,
// and otherwise joins the messages of the unreachable nodes.
func combineErrors(failed []error) error {
	var texts []string
	for _, err := range failed {
		if !errors.Is(err, errNoResponse) {
			return err
		}
		texts = append(texts, err.Error())
	}
	if len(texts) == 0 {
		return &api.Error{Kind: api.Unreachable, Message: "no address of a node given"}
	}
	return &api.Error{Kind: api.Unreachable, Message: strings.Join(texts, "; "), Cause: errors.Join(failed...)}
}

// errorf returns an API error of the given kind.
func errorf(kind api.Kind, format string, args ...any) error {
	return &api.Error{Kind: kind, Message: fmt.Sprintf(format, args...)}
}
