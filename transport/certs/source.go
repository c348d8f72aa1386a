// Package certs provides TLS identities: certificates that name a node or a role in one floe cluster, a small CA that
// issues them, and TLS configurations that reload their files when those change. Start with [Authority] and [Source].
//
// A certificate names its holder with one URI subject alternative name: floe://CLUSTER/node/ID or
// floe://CLUSTER/role/ROLE. CLUSTER is a name chosen when the CA is created, not the cluster's id. Every check includes
// it, so one CA can serve several clusters.
package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
)

// WarnBefore is the longest time before its expiry at which a certificate is reported; see [Lifetime.Due].
const WarnBefore = 14 * 24 * time.Hour

// pollEvery is the interval at which the files are checked for changes.
const pollEvery = 500 * time.Millisecond

// settleTime is how long invalid files must stay unchanged before they are reported.
const settleTime = 2 * time.Second

// Files holds the paths of the PEM files with a certificate, its key, and the cluster's CAs. Clusters is optional; it
// holds the CAs of other clusters that may list topics and link to them.
type Files struct{ Cert, Key, CA, Clusters string }

// Source provides the certificates from a set of files, and reloads them when the files change. Each connection uses
// the certificates that were current when it was made. It is safe for concurrent use.
type Source struct {
	files   Files
	ice     bool    // see OpenIce
	icessl  *IceSSL // see OpenIceSSL
	log     hclog.Logger
	current atomic.Pointer[bundle]
	view    atomic.Pointer[func() *fsm.View] // see UseState
	port    atomic.Pointer[Port]             // see UsePort

	node      *Source // see Follow
	needsName bool
	cluster   string // see SetCluster

	revocation ownRevocation

	seenMu     sync.Mutex // guards sightings
	*sightings            // a pointer keeps the type comparable

	mu        sync.Mutex // guards the fields below
	read      stamps     // file stamps at the last reload
	reloadErr error      // why the last reload failed, or nil
	pending   stamps     // file stamps at the last attempt, to detect a stable mismatch
	since     time.Time  // when pending last changed
}

// sightings holds the certificates that clients and peers have presented.
type sightings struct {
	holders  map[string]Holder
	nodes    map[string]Holder // by id
	lastSeen map[string]Holder // by node; a subset of nodes
	peers    map[weak.Pointer[Conn]]*openPeer
	inUse    sync.Map // the *Holder of each open connection; needs no lock
}

// bundle is an immutable snapshot of the files' contents.
type bundle struct {
	pair        tls.Certificate
	name        Name
	authorities []*x509.Certificate
	pool        *x509.CertPool
	foreign     *x509.CertPool       // CAs of other clusters; may be empty
	known       *x509.CertPool       // the union of pool and foreign
	trusted     map[string]time.Time // the expiry of each CA in pool, by authorityID
	// intermediates are the CAs in the certificate file that the certificate depends on.
	intermediates []*x509.Certificate
	// rejected is why the CAs do not accept a node's own certificate, apart from its expiry, or nil.
	rejected error
	replaced chan struct{} // closed when another bundle becomes current
}

// Open reads a node's certificate files. The certificate must name a node.
func Open(files Files, log hclog.Logger) (*Source, error) {
	s, err := open(&Source{files: files}, log)
	if err == nil && s.Name().Node == "" {
		return nil, fmt.Errorf("%s is for %s, but a node certificate is required", files.Cert, s.Name())
	}
	return s, err
}

func open(s *Source, log hclog.Logger) (*Source, error) {
	if log == nil {
		log = hclog.NewNullLogger()
	}
	s.log, s.read = log, s.files.stamps()
	s.sightings = &sightings{holders: map[string]Holder{}, nodes: map[string]Holder{}, lastSeen: map[string]Holder{},
		peers: map[weak.Pointer[Conn]]*openPeer{}}
	h, err := s.load()
	if err != nil {
		return nil, err
	}
	s.rememberOwn(h)
	s.current.Store(h)
	return s, nil
}

// load reads the files. Only an Ice source may omit files or use a certificate without a floe URI.
func (s *Source) load() (*bundle, error) {
	h, f := &bundle{pool: x509.NewCertPool(), foreign: x509.NewCertPool(), known: x509.NewCertPool()}, s.files
	h.trusted, h.replaced = map[string]time.Time{}, make(chan struct{})
	var err error
	if f.Cert != "" || !s.ice {
		if h.pair, err = readKeyPair(f.Cert, f.Key, s.icessl.password()); err != nil {
			return nil, fmt.Errorf("%s, %s: %w", f.Cert, f.Key, err)
		}
	}
	if !s.ice {
		if h.name, err = NameOf(h.pair.Leaf); err != nil {
			return nil, fmt.Errorf("%s: %w", f.Cert, err)
		}
	}
	if f.CA != "" || !s.ice {
		if h.authorities, err = readAuthorities(f.CA); err != nil {
			return nil, err
		}
	}
	if s.usesPlatformCAs() {
		if h.pool, err = x509.SystemCertPool(); err != nil {
			return nil, err
		}
		h.known = h.pool.Clone()
	}
	for _, cert := range h.authorities {
		h.pool.AddCert(cert)
		h.known.AddCert(cert)
		if id := authorityID(cert); cert.NotAfter.After(h.trusted[id]) {
			h.trusted[id] = cert.NotAfter
		}
	}
	h.intermediates = h.neededIntermediates()
	if !s.ice {
		h.rejected = h.checkOwn(f)
	}
	if f.Clusters == "" {
		return h, nil
	}
	foreign, err := ReadCertificates(f.Clusters)
	if err != nil {
		return nil, err
	}
	for _, cert := range foreign {
		h.foreign.AddCert(cert)
		h.known.AddCert(cert)
	}
	return h, nil
}

// checkOwn returns an error if a node with the same CAs would reject the bundle's certificate before it expires.
func (h *bundle) checkOwn(f Files) error {
	chain, err := x509.ParseCertificates(slices.Concat(h.pair.Certificate...))
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		if err == nil {
			_, err = chainsWhileValid(h.pool, chain, usage)
		}
	}
	if err != nil {
		return fmt.Errorf("the CAs in %s do not accept %s: %w", f.CA, f.Cert, err)
	}
	return nil
}

// Name returns the certificate's holder.
func (s *Source) Name() Name { return s.current.Load().name }

// Ends returns the expiry times of the certificate and of the CA that expires first, in the CA file or in the
// certificate's chain. A time is zero if the source has no such certificate.
func (s *Source) Ends() (cert, authority time.Time) {
	return s.firstEnds(func(*x509.Certificate) bool { return true })
}

func (s *Source) firstEnds(counts func(*x509.Certificate) bool) (cert, authority time.Time) {
	h := s.current.Load()
	for _, a := range slices.Concat(h.authorities, h.intermediates) {
		if isFirst := authority.IsZero() || a.NotAfter.Before(authority); isFirst && counts(a) {
			authority = a.NotAfter
		}
	}
	if h.pair.Leaf != nil && counts(h.pair.Leaf) {
		cert = h.pair.Leaf.NotAfter
	}
	return cert, authority
}

// Problems describes expired and expiring certificates, and a failed reload.
func (s *Source) Problems(now time.Time) []string {
	out := s.expiryWarnings(now)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reloadErr != nil {
		out = append(out, fmt.Sprintf("the new certificate files can't be used, the old ones stay in use: %v", s.reloadErr))
	}
	return out
}

// expiryWarnings describes the certificates that have expired or need a renewal, and one that the node
// started with although peers refuse it.
func (s *Source) expiryWarnings(now time.Time) (out []string) {
	err := s.checkRevoked(s.current.Load().pair.Leaf, false)
	if h := s.current.Load(); h.rejected != nil {
		err = h.checkOwn(s.files) // it may have become valid
	}
	if err != nil {
		out = append(out, fmt.Sprintf("other nodes cannot connect to this one: %v", err))
	}
	cert, authority := s.EndsIfDue(now)
	authorityFile := s.files.CA
	if slices.ContainsFunc(s.current.Load().intermediates, func(c *x509.Certificate) bool { return c.NotAfter.Equal(authority) }) {
		authorityFile = s.files.Cert
	}
	for _, x := range []struct {
		what string
		end  time.Time
	}{{"the certificate " + s.files.Cert, cert}, {"a CA in " + authorityFile, authority}} {
		switch left := x.end.Sub(now); {
		case x.end.IsZero():
		case left <= 0:
			out = append(out, fmt.Sprintf("%s expired %s; renew it", x.what, x.end.UTC().Format(time.RFC3339)))
		default:
			out = append(out, fmt.Sprintf("%s expires %s; renew it before then", x.what, x.end.UTC().Format(time.RFC3339)))
		}
	}
	return out
}

// Run reloads changed files twice a second, and immediately on a signal from again, until ctx is done. It logs
// certificates that have expired or are about to, and closes the peer connections that have lost their validity.
func (s *Source) Run(ctx context.Context, again <-chan os.Signal) {
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	var asking sync.WaitGroup
	defer asking.Wait()
	var logged []string
	for {
		warnings := s.expiryWarnings(time.Now())
		for _, text := range warnings {
			if !slices.Contains(logged, text) {
				s.log.Error("certificate", "what", text)
			}
		}
		logged = warnings
		s.closeLapsedPeers(ctx, &asking)
		select {
		case <-ctx.Done():
			return
		case <-again:
			s.reloadIfChanged(true)
		case <-tick.C:
			s.reloadIfChanged(false)
		}
	}
}

// reloadIfChanged reloads the files if they have changed or force is set. Certificate and key are replaced one after
// the other, so a failure is reported only if the files stay the same for settleTime, or if force is set. Files that
// failed are tried again, because a certificate may not have been valid yet.
func (s *Source) reloadIfChanged(force bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.files.stamps()
	if now == s.read && !force && s.reloadErr == nil {
		return
	}
	if now != s.pending {
		s.pending, s.since = now, time.Now()
	}
	err := s.reload()
	switch {
	case err == nil:
		s.read, s.reloadErr = now, nil
		cert, _ := s.Ends()
		s.log.Info("certificate files reloaded", "certificate", s.files.Cert, "authorities", s.files.CA,
			"ends", cert.UTC().Format(time.RFC3339))
	case force, now != s.read && time.Since(s.since) >= settleTime:
		s.read, s.reloadErr = now, err
		s.log.Error("new certificate files can't be used, the old ones stay in use", "error", err)
	}
}

// reload makes the files current if they are usable.
func (s *Source) reload() error {
	if n := s.node; n != nil && (n.files.Cert == s.files.Cert || n.files.CA == s.files.CA) {
		if _, err := n.loadNext(); err != nil {
			return err
		}
	}
	h, err := s.loadNext()
	if err != nil {
		return err
	}
	old := s.current.Swap(h)
	close(old.replaced)
	s.rememberOwn(h)
	if !h.pair.Leaf.Equal(old.pair.Leaf) {
		s.forgetRevocation()
	}
	return nil
}

// loadNext loads the files, and returns an error if they name another node or cluster, or peers would refuse them.
func (s *Source) loadNext() (*bundle, error) {
	h, err := s.load()
	if err != nil {
		return nil, err
	}
	switch old, leaf := s.current.Load(), h.pair.Leaf; {
	case h.name.Cluster != old.name.Cluster || h.name.Node != old.name.Node:
		return nil, fmt.Errorf("%s is for %s of cluster %s, this is %s of cluster %s",
			s.files.Cert, h.name, h.name.Cluster, old.name, old.name.Cluster)
	case h.rejected != nil && old.rejected == nil:
		return nil, h.rejected
	case leaf.Equal(old.pair.Leaf):
		return h, nil
	case time.Now().After(leaf.NotAfter) || time.Now().Before(leaf.NotBefore):
		return nil, fmt.Errorf("%s is valid only from %s to %s", s.files.Cert,
			leaf.NotBefore.UTC().Format(time.RFC3339), leaf.NotAfter.UTC().Format(time.RFC3339))
	}
	return h, s.checkRevoked(h.pair.Leaf, false)
}

// stamps holds the modification times and sizes of the four files, to detect changes.
type stamps [4]struct {
	changed, size int64
	missing       bool
}

func (f Files) stamps() stamps {
	var out stamps
	for i, name := range []string{f.Cert, f.Key, f.CA, f.Clusters} {
		if name == "" {
			continue
		}
		info, err := os.Stat(name)
		if err != nil {
			out[i].missing = true
			continue
		}
		out[i].changed, out[i].size = info.ModTime().UnixNano(), info.Size()
	}
	return out
}

// verify checks that chain leads to one of this cluster's CAs and permits usage.
func (h *bundle) verify(chain []*x509.Certificate, usage x509.ExtKeyUsage) error {
	return verify(h.pool, chain, usage)
}

func verify(roots *x509.CertPool, chain []*x509.Certificate, usage x509.ExtKeyUsage) error {
	_, err := verifiedChains(roots, chain, usage)
	return err
}

func verifiedChains(roots *x509.CertPool, chain []*x509.Certificate,
	usage x509.ExtKeyUsage) ([][]*x509.Certificate, error) {
	return chainsAt(time.Now(), roots, chain, usage)
}

// chainsWhileValid is like verifiedChains, but verifies an expired certificate as of its last moment.
func chainsWhileValid(roots *x509.CertPool, chain []*x509.Certificate, usage x509.ExtKeyUsage) ([][]*x509.Certificate, error) {
	at := time.Now()
	if len(chain) > 0 && at.After(chain[0].NotAfter) {
		at = chain[0].NotAfter
	}
	return chainsAt(at, roots, chain, usage)
}

func chainsAt(at time.Time, roots *x509.CertPool, chain []*x509.Certificate, usage x509.ExtKeyUsage) ([][]*x509.Certificate, error) {
	if len(chain) == 0 {
		return nil, errors.New("no certificate was sent")
	}
	intermediates := x509.NewCertPool()
	for _, cert := range chain[1:] {
		intermediates.AddCert(cert)
	}
	options := x509.VerifyOptions{Roots: roots, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{usage}}
	options.CurrentTime = at
	return chain[0].Verify(options)
}
