package federation

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"floe/fsm"
)

const (
	// rpcTimeout limits a request to one address that must detect a frozen node. See ask for what distance adds.
	rpcTimeout = 2 * time.Second
	// queuedTimeout replaces it for the other requests, which wait behind the seconds of events that links keep in flight.
	queuedTimeout = 15 * time.Second
	// discoverTimeout replaces it for an unknown cluster, because that request is not repeated.
	discoverTimeout = 4 * time.Second
	// nextAfter is how long an unresponsive address delays the request to the next one.
	nextAfter = 250 * time.Millisecond
)

var errNoMember = errors.New("the node is not a member of a cluster")

// otherClusterError means that the node at an address belongs to an unexpected cluster.
type otherClusterError struct{ address, id string }

func (e *otherClusterError) Error() string { return "the node belongs to cluster " + e.id }

// addressError is the failure of a call to one address.
type addressError struct {
	address string
	err     error
}

func (e *addressError) Error() string { return e.address + ": " + e.err.Error() }
func (e *addressError) Unwrap() error { return e.err }

// joinFailures joins the errors of callAny in one line. The addresses that the operator gave come first, because the
// others may be private.
func joinFailures(failed []error, given []string) error {
	var first, others []error
	for _, err := range failed {
		if at, ok := errors.AsType[*addressError](err); ok && slices.Contains(given, at.address) {
			first = append(first, err)
		} else {
			others = append(others, err)
		}
	}
	sorted := slices.Concat(first, others)
	joined := sorted[0]
	for _, err := range sorted[1:] {
		joined = fmt.Errorf("%w; %w", joined, err)
	}
	return joined
}

// call sends a request to one address. It fails unless the node there is a member of the cluster with that id, or of
// any cluster if the id is empty.
func (f *Federation) call(ctx context.Context, address, clusterID, method string, request any) (r response, err error) {
	body, err := json.Marshal(request)
	if err != nil {
		return r, err
	}
	reply, expired, err := f.ask(ctx, address, method, body, replyTimeout(ctx, clusterID, method))
	if err == nil {
		err = json.Unmarshal(reply, &r)
	}
	switch {
	case err != nil:
		err = explainTrust(err)
	case r.ClusterID == "":
		err = errNoMember
	case clusterID != "" && r.ClusterID != clusterID:
		err = &otherClusterError{address, r.ClusterID}
	default:
		r.from = address
		return r, nil
	}
	shared := !slices.Contains(f.remote(clusterID).addresses, address) && clusterID != f.config.Cluster.View().ClusterID
	undecided := method == nodeMethod && !expired // a healthy node may not know yet whether another is down
	callerLeft := ctx.Err() != nil                // which says nothing about the connection
	if shared && !undecided && !callerLeft && f.config.Redial != nil {
		f.config.Redial(address) // a load balancer may choose a better node
	}
	return response{}, &addressError{address, err}
}

// replyTimeout returns how long a request waits for its reply. A caller with a deadline, such as a user's command, keeps
// enough time to report which addresses were silent.
func replyTimeout(ctx context.Context, clusterID, method string) time.Duration {
	deadline, limited := ctx.Deadline()
	switch {
	case clusterID == "":
		return discoverTimeout
	case method == nodeMethod:
		return rpcTimeout
	case limited:
		return min(max(time.Until(deadline)/3, rpcTimeout), queuedTimeout)
	}
	return queuedTimeout
}

// ask waits for a connection, and then for the reply. The reply gets timeout plus the time that the connection took to
// open, so that the limit follows the line's round trip. expired reports whether the wait for the reply was ended.
func (f *Federation) ask(ctx context.Context, address, method string, body []byte, timeout time.Duration) (reply []byte, expired bool, err error) {
	if f.config.Connect != nil {
		opening, err := f.config.Connect(ctx, address)
		if err != nil {
			return nil, false, err
		}
		timeout += opening
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	reply, err = f.config.Cluster.Ask(ctx, address, method, body)
	return reply, ctx.Err() != nil, err
}

// callAny returns the first successful call, or else the errors of all addresses. It tries them in order, and moves on
// when one fails or is slow. A name may stand for several nodes, so if it fails, each of its IP addresses is tried too.
func (f *Federation) callAny(ctx context.Context, addresses []string, clusterID, method string, request any) (response, []error) {
	if len(addresses) == 0 {
		return response{}, []error{errors.New("no address is known")}
	}
	type attempt struct {
		response response
		err      error
		more     []string
	}
	var calls sync.WaitGroup
	defer calls.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results, returned := make(chan attempt), make(chan struct{})
	defer close(returned)

	var failed []error
	for started := 0; len(failed) < len(addresses); {
		if started < len(addresses) {
			address := addresses[started]
			started++
			calls.Go(func() {
				var a attempt
				a.response, a.err = f.call(ctx, address, clusterID, method, request)
				if entrance, _ := f.Entrance(clusterID); a.err != nil && address == entrance { // no other is likely to respond
					a.response, a.err = f.call(ctx, address, clusterID, method, request)
				}
				if a.err != nil {
					a.more = f.resolve(ctx, address)
				}
				select {
				case results <- a:
				case <-returned:
				}
			})
		}
		select {
		case a := <-results:
			if a.err == nil {
				return a.response, nil
			}
			failed, addresses = append(failed, a.err), merge(addresses, a.more)
		case <-time.After(nextAfter):
		}
	}
	return response{}, failed
}

// resolve returns the IP addresses, with the port, of an address that has a host name.
func (f *Federation) resolve(ctx context.Context, address string) (all []string) {
	host, port, err := net.SplitHostPort(address)
	if _, notIP := netip.ParseAddr(host); err != nil || notIP == nil || f.config.LookupHost == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, rpcTimeout)
	defer cancel()
	ips, _ := f.config.LookupHost(ctx, host) // the call to the name has reported any error
	for _, ip := range ips[:min(len(ips), maxAddresses)] {
		all = append(all, net.JoinHostPort(ip, port))
	}
	return all
}

// callCluster sends a request to any member of a registered cluster. It fails with ErrUnreachable or ErrOtherCluster.
func (f *Federation) callCluster(ctx context.Context, peer fsm.Peer, method string, request any) (response, error) {
	r, failed := f.callAny(ctx, f.addresses(peer), peer.ID, method, request)
	if failed != nil {
		return r, explainFailure(peer, failed)
	}
	f.update(peer.ID, func(known *remote) { known.responder = r.from })
	return r, nil
}

// addresses returns all known peer addresses of a cluster, the most promising first.
func (f *Federation) addresses(peer fsm.Peer) []string {
	r := f.remote(peer.ID)
	own := merge(r.addresses, peer.Gateways)
	// A given address comes early, because all the nodes' own may be private.
	return merge([]string{r.responder}, own[:min(1, len(own))], peer.Addresses[:min(1, len(peer.Addresses))], own, peer.Addresses)
}

// merge concatenates lists of addresses, without duplicates and empty strings.
func merge(lists ...[]string) (out []string) {
	for _, s := range slices.Concat(lists...) {
		if s != "" && !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	return out
}

// The TLS alerts for a certificate that is refused although its CA may be trusted.
const (
	alertBadCertificate     tls.AlertError = 42
	alertExpiredCertificate tls.AlertError = 45
)

// explainTrust replaces an error that means that either side has rejected the other's certificate with its cause and
// the remedy. It returns other errors unchanged.
func explainTrust(err error) error {
	if ours, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		if !errors.As(ours, new(x509.UnknownAuthorityError)) { // expired, or for another host
			return fmt.Errorf("its certificate is not valid: %w", ours.Err)
		}
		return fmt.Errorf("this node does not trust it (%w); add that cluster's CA to --clusters-ca here", ours.Err)
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" { // a TLS alert
		switch op.Err.Error() { // the type of a received alert is not exported
		case alertBadCertificate.Error():
			return fmt.Errorf("it refuses this node's certificate (%w), which is revoked there or names the wrong cluster; replace it", op.Err)
		case alertExpiredCertificate.Error():
			return fmt.Errorf("it refuses this node's certificate (%w); renew it", op.Err)
		}
		return fmt.Errorf("it does not trust this node (%w); add this cluster's CA to --clusters-ca there", op.Err)
	}
	return err
}
