package native

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"floe/topics/access"
	"floe/topics/subject"
)

// Requests and replies work without a pattern for them, and no node remembers a request. Instead, the reply subject
// carries what is needed, in one of two forms. Each is a prefix, a tag, a dot and the original subject.
const (
	// inboxPrefix starts the subjects on which NATS clients expect replies.
	inboxPrefix = "_INBOX."
	// privatePrefix starts a subject on which only one principal's subscriptions receive. The tag stands for it.
	privatePrefix = inboxPrefix + "_P"
	// signedPrefix starts a subject on which one principal may answer. The tag is an expiry and this node's signature.
	signedPrefix = inboxPrefix + "_R"
	// tagBytes is the length of a tag before it is written in hexadecimal.
	tagBytes = 16
)

// answerTime is how long a request may be answered on a subject that is neither an inbox nor in the responder's grant.
const answerTime = 2 * time.Minute

func isInbox(name []byte) bool { return bytes.HasPrefix(name, []byte(inboxPrefix)) }

// isAnyInbox also covers custom prefixes such as _INBOX_app.
func isAnyInbox(name []byte) bool { return bytes.HasPrefix(name, []byte("_INBOX")) }

// inboxOf returns the token that identifies the inbox of a subject or pattern, or "" if it is not within one inbox.
func inboxOf(pattern string) string {
	rest, ok := strings.CutPrefix(pattern, inboxPrefix)
	if token, _, _ := strings.Cut(rest, "."); ok && token != "*" && token != ">" {
		return token
	}
	return ""
}

// cutTag splits a subject of the form that prefix starts. For any other subject it returns nil and the subject.
func cutTag(name []byte, prefix string) (tag, original []byte) {
	end := len(prefix) + 2*tagBytes
	if len(name) <= end+1 || name[end] != '.' || string(name[:len(prefix)]) != prefix {
		return nil, name
	}
	return name[len(prefix):end], name[end+1:]
}

func privatePrefixOf(principal string) []byte {
	sum := sha256.Sum256([]byte(principal))
	return fmt.Appendf(nil, "%s%x.", privatePrefix, sum[:tagBytes])
}

// listsInbox reports whether the grant opens an inbox subject to the client. No pattern opens a private one. A principal
// that cannot publish makes no requests, so its > stands for all events, and only a pattern that names inboxes counts.
func (g *guard) listsInbox(name []byte) bool {
	if tag, _ := cutTag(name, privatePrefix); tag != nil {
		return false
	}
	grant := g.permissions.Grant()
	return slices.ContainsFunc(grant.Subscribe, func(pattern string) bool {
		counts := len(grant.Publish) > 0 || strings.HasPrefix(pattern, inboxPrefix)
		return counts && subject.Matches(pattern, name)
	})
}

// needsPrivateRoute reports whether [Client.ReplySubject] can make a subject private that the pattern matches.
// Even a principal without permissions gets its inbox, because nats.go does not subscribe to it again after a later grant.
func (g *guard) needsPrivateRoute(pattern string) bool {
	switch first, _, _ := strings.Cut(pattern, "."); {
	case g.permissions == nil:
		return false
	case inboxOf(pattern) != "":
		return !g.permissions.Covers(access.Subscribe, pattern)
	case !subject.Literal(first) || isAnyInbox([]byte(first)) || len(g.permissions.Grant().Publish) == 0:
		return false
	}
	return slices.ContainsFunc(g.permissions.Narrow(access.Subscribe, pattern), func(part string) bool {
		return !g.permissions.Covers(access.Publish, part)
	})
}

// open returns the subject under which the client receives a message, and whether it may.
func (g *guard) open(name []byte) (_ []byte, permitted bool) {
	name, own := bytes.CutPrefix(name, g.private)
	ownInbox := own && isInbox(name) && !g.permissions.None()
	return name, ownInbox || g.receives(name)
}

// publishes reports whether the grant lists a subject, or the original of a private one.
func (g *guard) publishes(name []byte) bool {
	tag, original := cutTag(name, privatePrefix)
	listsOriginal := tag != nil && g.permissions.AllowsSubject(access.Publish, original)
	return listsOriginal || g.permissions.AllowsSubject(access.Publish, name)
}

// Destination returns the subject to publish on when the client names one. It returns an *access.Denial unless the
// client's grant lists that, or the client is answering a request on a subject that names no topic.
func (c *Client) Destination(name []byte) ([]byte, error) {
	g := c.guard.Load()
	tag, to := cutTag(name, signedPrefix)
	switch {
	case g == nil, g.permissions.AllowsSubject(access.Publish, to):
		return to, nil
	case g.permissions.None(), c.native.namesTopic(to):
	case g.publishes(to), g.verify(tag, name, to):
		return to, nil
	}
	return nil, g.permissions.Deny(access.Publish, string(to))
}

// ReplySubject returns the reply subject to send in a request when the client names one. It returns an *access.Denial if
// that would only make the responder publish where the client may not.
func (c *Client) ReplySubject(reply []byte) ([]byte, error) {
	if tag, original := cutTag(reply, signedPrefix); tag != nil { // the client passes a request on
		if nested, _ := cutTag(original, signedPrefix); nested != nil { // the responder's node would unwrap it
			return c.ReplySubject(original)
		}
		return c.Destination(reply)
	}
	g := c.guard.Load()
	if g == nil || g.permissions == nil {
		return reply, nil
	}
	inbox, receives := isInbox(reply), g.receives(reply)
	if receives && isAnyInbox(reply) && !c.native.namesTopic(reply) {
		return reply, nil
	}
	private := slices.Concat(g.private, reply)
	switch publishes := g.publishes(reply); {
	case publishes && (!inbox || !c.awaits(g, private)):
		return reply, nil
	case inbox, receives && c.awaits(g, private):
		return private, nil
	}
	return nil, g.permissions.Deny(access.Publish, string(reply))
}

// awaits reports whether a client of the same principal, on any node, subscribes to a private subject.
func (c *Client) awaits(g *guard, private []byte) bool {
	return slices.ContainsFunc(c.native.subjects.Match(nil, private), func(s *subscription) bool {
		return strings.HasPrefix(s.Pattern, string(g.private))
	})
}

func (n *Native) namesTopic(name []byte) bool {
	topic, ok := subject.TopicName(name)
	return ok && n.config.Cluster.View().Graph.ID(topic) != 0
}

// awaitsReplies reports whether s is within one inbox or under a custom inbox prefix, unlike an observer of everything.
func (s *subscription) awaitsReplies() bool {
	name := []byte(s.Pattern)
	return inboxOf(s.Pattern) != "" || isAnyInbox(name) && !isInbox(name)
}

// AwaitsOnlyReplies reports whether the client subscribes to nothing but inboxes, and holds no event of a queue group.
func (c *Client) AwaitsOnlyReplies() bool {
	c.jobs.mu.Lock()
	working := len(c.jobs.list) > 0
	c.jobs.mu.Unlock()
	c.native.mu.Lock()
	defer c.native.mu.Unlock()
	for _, s := range c.subs {
		if !s.awaitsReplies() {
			return false
		}
	}
	return !working
}

// UnclaimedReplies returns the number of messages to inboxes that no subscription to their inbox received.
func (n *Native) UnclaimedReplies() uint64 { return n.unclaimed.Load() }

// signer holds the HMACs with which a node signs reply subjects. Their key lasts as long as the process.
type signer struct{ sync.Pool }

func newSigner() *signer {
	key := []byte(rand.Text())
	return &signer{sync.Pool{New: func() any { return hmac.New(sha256.New, key) }}}
}

// answerable returns the reply subject of a request in a form on which the client may publish.
func (g *guard) answerable(reply []byte) []byte {
	if IsAnswer(reply) || g.publishes(reply) {
		return reply
	}
	until := uint32(math.MaxUint32)
	if !isAnyInbox(reply) {
		until = uint32(time.Now().Add(answerTime).Unix())
	}
	return g.sign(until, reply)
}

// sign returns the signed form of a subject, which is valid before the Unix time until.
func (g *guard) sign(until uint32, original []byte) []byte {
	mac := g.signer.Get().(hash.Hash)
	defer g.signer.Put(mac)
	mac.Reset()
	tag := binary.BigEndian.AppendUint32(make([]byte, 0, 4+sha256.Size), until)
	mac.Write(tag)
	mac.Write(g.private)
	mac.Write(original)
	signed := append(make([]byte, 0, len(signedPrefix)+2*tagBytes+1+len(original)), signedPrefix...)
	return append(append(hex.AppendEncode(signed, mac.Sum(tag)[:tagBytes]), '.'), original...)
}

// verify reports whether signed, which cutTag splits into tag and original, is a result of sign that is still valid.
func (g *guard) verify(tag, signed, original []byte) bool {
	var raw [tagBytes]byte
	_, _ = hex.Decode(raw[:], tag) // a missing or malformed tag fails the comparison
	until := binary.BigEndian.Uint32(raw[:])
	return time.Now().Unix() < int64(until) && hmac.Equal(signed, g.sign(until, original))
}
