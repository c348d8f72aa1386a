package certs

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"slices"
	"sync/atomic"

	"floe/cluster/atomicfile"
	"floe/cluster/helddir"
	"floe/fsm"
)

// A node that was away when its certificate was revoked cannot learn that from the log, because the members refuse it.
// Their TLS alert is no proof: crypto/tls sends the same alert for other faults. So a member completes the handshake,
// which authenticates it, and responds to the first bytes with revokedNotice. It passes none of those bytes on.
const (
	// noticeProtocol is offered by ALPN, and never selected. It shows that the dialer understands the notice.
	noticeProtocol = "floe-revocation"
	// revokedNotice is as long as the preamble that the dialer expects, so it arrives in one read.
	revokedNotice = "revoked\n"

	alertCertificateRevoked = tls.AlertError(44)
)

// notices is a connection's part in that exchange.
type notices struct {
	// understood is set if the peer has dialed, and offered noticeProtocol.
	understood atomic.Bool
	// refusal is set if the peer is to get the notice.
	refusal atomic.Pointer[error]
	// received handles a notice. It is set from dialing until the first bytes arrive.
	received atomic.Pointer[func()]
}

// readOffer implements tls.Config.GetConfigForClient, and keeps the configuration.
func (n *notices) readOffer(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	n.understood.Store(slices.Contains(hello.SupportedProtos, noticeProtocol))
	return nil, nil
}

// refuseRevoked returns cause, to end the handshake, unless the peer can be sent the notice instead.
func (c *Conn) refuseRevoked(cause error) error {
	if !c.notices.understood.Load() || c.Abroad() {
		return cause
	}
	c.notices.refusal.Store(&cause)
	return nil
}

// readUnlessRevoked reads from the TLS connection, and fails if either side's certificate proves to be revoked.
func (c *Conn) readUnlessRevoked(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if refusal := c.notices.refusal.Load(); refusal != nil {
		_, _ = io.WriteString(c.Conn, revokedNotice) // the peer is refused in any case
		return 0, *refusal
	}
	received := c.notices.received.Load()
	if received == nil || n == 0 {
		return n, err
	}
	c.notices.received.Store(nil)
	if string(b[:n]) != revokedNotice {
		return n, err
	}
	(*received)()
	return 0, &net.OpError{Op: "remote error", Err: alertCertificateRevoked}
}

// expectNotice prepares a connection that presents the certificate of h to address.
func (s *Source) expectNotice(c *Conn, h *bundle, address string) {
	received := func() {
		if member, ok := s.verifiedMember(c, address); ok && h.pair.Leaf != nil {
			s.learnRevocation(ID(h.pair.Leaf), member.ID)
		}
	}
	c.notices.received.Store(&received)
}

// verifiedMember returns the member of this cluster that has completed the handshake of c. The certificates of IceSSL
// have no node id, so the dialed address identifies the member.
func (s *Source) verifiedMember(c *Conn, address string) (fsm.Member, bool) {
	if s.icessl == nil {
		member, ok := s.state().Member(c.name.Load().Node)
		return member, ok && !c.Abroad()
	}
	for _, member := range s.state().Members {
		if member.Address("peer") == address {
			return member, s.icessl.VerifyPeer != 0
		}
	}
	return fsm.Member{}, false
}

// ownRevocation is what a source knows about the revocation of its current certificate. Changes need Source.mu.
type ownRevocation struct {
	err     atomic.Pointer[error]
	watcher *revocationWatcher // nil until WatchRevocation
}

type revocationWatcher struct {
	file    string
	changed func()
}

// revocationFormat is the content of the watcher's file: the ids of the certificate and of the member.
const revocationFormat = "%s %s\n"

// WatchRevocation turns on [Source.Revoked], and calls changed whenever its result changes. The file exists while the
// certificate is revoked, so that the result outlasts a restart. changed must not block.
func (s *Source) WatchRevocation(file string, changed func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.revocation.watcher = &revocationWatcher{file, changed}
	var id, member string
	text, _ := os.ReadFile(file) // it is normally missing
	if _, err := fmt.Sscanf(string(text), revocationFormat, &id, &member); err == nil && id == s.ID() {
		s.becomeRevoked(id, member)
		return
	}
	s.forgetRevocation()
}

// Revoked returns an error if a verified member of this cluster has stated that the current certificate is revoked. The
// node then receives no changes, so it must not admit clients by its state. Revoked does not block, and s may be nil.
func (s *Source) Revoked() error {
	if s == nil {
		return nil
	}
	if err := s.revocation.err.Load(); err != nil {
		return *err
	}
	return nil
}

// learnRevocation records a member's statement, unless the certificate has been replaced since it was presented.
func (s *Source) learnRevocation(id, member string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.revocation.watcher == nil || id != s.ID() || s.Revoked() != nil {
		return
	}
	s.becomeRevoked(id, member)
	err := atomicfile.Write(s.revocation.watcher.file, fmt.Appendf(nil, revocationFormat, id, member))
	if err != nil {
		s.log.Warn("cannot record the revocation of the certificate for a restart", "error", err)
	}
}

func (s *Source) becomeRevoked(id, member string) {
	err := fmt.Errorf("this node sends its clients away, because member %s states that its certificate %s is revoked; "+
		"use another node, and stop this one or give it a new certificate; it cannot check credentials, "+
		"so status and debug work only on its machine, with its own --tls-cert", member, id)
	s.log.Error("certificate", "what", err)
	s.revocation.err.Store(&err)
	s.revocation.watcher.changed()
}

// forgetRevocation is called when another certificate has become current.
func (s *Source) forgetRevocation() {
	watcher := s.revocation.watcher
	if watcher == nil {
		return
	}
	if err := helddir.Remove(watcher.file); err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.log.Warn("cannot delete the record of a former certificate's revocation", "error", err)
	}
	if s.Revoked() != nil {
		s.revocation.err.Store(nil)
		watcher.changed()
	}
}
