package auth

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"net/netip"
	"sync"
	"sync/atomic"

	"floe/topics/access"
	"floe/transport/certs"
)

// Session holds the credentials of one connection or request, and the last decision about them. Only one goroutine at a
// time may call CheckPublish and MayPublishSubject; the other methods are safe for concurrent use.
type Session struct {
	authorizer  *Authorizer
	credentials Credentials
	invalid     error // why the certificate was not accepted

	deciding sync.Mutex // keeps an older decision from replacing a newer one
	last     atomic.Pointer[Decision]

	permitted permitted
}

// permitted remembers where a decision lets the client publish, so that an event costs a few comparisons.
type permitted struct {
	by      *Decision
	subject []byte
	topic   string // the latest of topics, if there are any
	topics  map[string]bool
}

// maxPermitted limits permitted.topics, which is cleared when it is full.
const maxPermitted = 256

// Open returns the session of a client. If state has a certificate, it becomes part of the credentials. The caller must
// have verified it, unless the authorizer has Certificates.
func (a *Authorizer) Open(c Credentials, state *tls.ConnectionState) *Session {
	s := &Session{authorizer: a, credentials: c}
	switch {
	case state == nil || len(state.PeerCertificates) == 0:
	case a.Certificates == nil:
		s.credentials.Certificate = new(certs.HolderOf(state.PeerCertificates[0], state.VerifiedChains))
	default:
		h, err := a.Certificates.Identify(state, c.Addr)
		s.credentials.Certificate, s.invalid = &h, err
	}
	s.decide()
	return s
}

// Anonymous returns the session of a client without credentials. That is last, which may be nil, if it has the address.
func (a *Authorizer) Anonymous(last *Session, from netip.Addr) *Session {
	if last != nil && last.credentials.Addr == from {
		return last
	}
	return a.Open(Credentials{Addr: from}, nil)
}

// Current returns the client's access. The pointer stays the same while nothing that it depends on changes.
func (s *Session) Current() *Decision {
	if a, d := s.authorizer, s.last.Load(); d.basis == a.basis(a.Cluster.View()) && !d.expired() {
		return d
	}
	return s.decide()
}

func (s *Session) decide() *Decision {
	s.deciding.Lock()
	defer s.deciding.Unlock()
	d := s.authorizer.Decide(s.authorizer.Cluster.View(), s.credentials)
	if s.invalid != nil {
		d = d.refuse(s.invalid)
	}
	s.last.Store(d)
	return d
}

// CheckPublish returns an error unless the client may publish on a topic. It follows the grants and revocations, but
// notices an expiry or a lost CA only if the session is watched, because it does not read the clock.
func (s *Session) CheckPublish(topic string) error {
	d, known := s.last.Load(), &s.permitted
	if d.basis.grants != s.authorizer.Cluster.View().Grants {
		d = s.decide()
	}
	if d.Permissions == nil {
		return nil
	}
	if known.by == d && known.topics != nil && (topic == known.topic || known.topics[topic]) {
		return nil
	}
	if err := cmp.Or(d.Err, d.Permissions.Check(access.Publish, topic)); err != nil {
		return err
	}
	if known.by != d || known.topics == nil || len(known.topics) == maxPermitted {
		*known = permitted{by: d, topics: map[string]bool{}}
	}
	known.topic, known.topics[topic] = topic, true
	return nil
}

// MayPublishSubject reports whether the permissions of the last decision cover a subject, which must not be empty.
func (s *Session) MayPublishSubject(name []byte) bool {
	d, known := s.last.Load(), &s.permitted
	if d.Permissions == nil {
		return true
	}
	if known.by == d && bytes.Equal(name, known.subject) {
		return true
	}
	if !d.Permissions.AllowsSubject(access.Publish, name) {
		return false
	}
	*known = permitted{by: d, subject: append(known.subject[:0], name...)}
	return true
}
