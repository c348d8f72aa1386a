package native

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"sync"

	"floe/transport/delivery"
)

// Each event for a durable queue group has a reply subject of its own: answerPrefix, a token, a dot and an origin. Knowing
// the subject permits the answer.
const answerPrefix = "$FLOE.ACK."

// These hop counts mark the bundles of durable queue groups, which are never forwarded. They need cluster version 10.
const (
	hopsEvent  = 0xff // each message is for one local member of the group
	hopsAnswer = 0xfe // each message has a token as its reply subject, and a verdict as its data
)

// token is 128 random bits in hexadecimal. It identifies one attempt to deliver an event.
type token [32]byte

func newToken() (t token) {
	var random [len(t) / 2]byte
	rand.Read(random[:]) // never fails
	hex.Encode(t[:], random[:])
	return t
}

// originOf returns a node's id in the form that reply subjects carry.
func originOf(node string) string { return hex.EncodeToString([]byte(node)) }

func appendAnswerSubject(dst []byte, t token, origin string) []byte {
	dst = append(append(dst, answerPrefix...), t[:]...)
	return append(append(dst, '.'), origin...)
}

func parseAnswerSubject(name []byte) (t token, origin []byte, ok bool) {
	rest, ok := bytes.CutPrefix(name, []byte(answerPrefix))
	if !ok || len(rest) <= len(t)+1 || rest[len(t)] != '.' {
		return t, nil, false
	}
	return token(rest), rest[len(t)+1:], true
}

// IsAnswer reports whether a subject is the reply subject of a durable queue group's event. Pass a message to it to
// [Client.Acknowledge] instead of publishing it.
func IsAnswer(name []byte) bool {
	_, _, ok := parseAnswerSubject(name)
	return ok
}

// verdict is the outcome of an attempt. The values are sent between nodes.
type verdict byte

const (
	verdictDone       verdict = 'A'
	verdictFailed     verdict = 'N'
	verdictTerminated verdict = 'T'
	verdictWorking    verdict = 'W' // the event's time starts again
	verdictGone       verdict = 'G' // the worker has disconnected, or no member took the event
	verdictReturned   verdict = 'R' // no answer can come, but the event is not the likely cause
)

// verdictOf interprets a worker's answer. Libraries differ in what they send, so anything else acknowledges.
func verdictOf(payload []byte) verdict {
	switch {
	case bytes.HasPrefix(payload, []byte("-NAK")):
		return verdictFailed
	case bytes.HasPrefix(payload, []byte("+TERM")):
		return verdictTerminated
	case bytes.HasPrefix(payload, []byte("+WPI")):
		return verdictWorking
	}
	return verdictDone
}

// attempts finds this node's attempts by token. It is safe for concurrent use, and its lock comes after all others.
type attempts struct {
	mu      sync.Mutex
	byToken map[token]*attempt
}

func (all *attempts) add(a *attempt) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byToken == nil {
		all.byToken = map[token]*attempt{}
	}
	all.byToken[a.token] = a
}

func (all *attempts) find(t token) *attempt {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.byToken[t]
}

func (all *attempts) remove(a *attempt) {
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.byToken, a.token)
}

// returnVia ends the attempts at other nodes that can get no answer any more. Native.mu must not be held.
func (all *attempts) returnVia(broken func(*outlet) bool) {
	var lost []*attempt
	all.mu.Lock()
	for _, a := range all.byToken {
		if a.via != nil && broken(a.via) {
			lost = append(lost, a)
		}
	}
	all.mu.Unlock()
	for _, a := range lost {
		a.sender.conclude(a, verdictReturned, nil)
	}
}

// answer passes a verdict to the node that made the attempt. If there is no stream to that node, the attempt has ended
// there. b may be nil.
func (n *Native) answer(origin []byte, t token, v verdict, b *delivery.Burst) {
	if string(origin) == n.origin {
		n.applyAnswer(t, v, b)
		return
	}
	o := n.wants.Load().byOrigin[string(origin)]
	if o == nil {
		return
	}
	bundle := envelope{hops: hopsAnswer}.bundle([]Msg{{Reply: t[:], Data: []byte{byte(v)}}})
	o.put(item{0, bundle}, n.budget.Now(), b)
	n.budget.Enforce(bundle)
	bundle.Release()
}

func (n *Native) applyAnswer(t token, v verdict, b *delivery.Burst) {
	if a := n.attempts.find(t); a != nil {
		a.sender.conclude(a, v, b)
	}
}

// receiveAnswer handles one message of a bundle with hopsAnswer.
func (r *router) receiveAnswer(m *Msg) error {
	if len(m.Reply) != len(token{}) || len(m.Data) != 1 {
		return errFrame
	}
	r.native.applyAnswer(token(m.Reply), verdict(m.Data[0]), r.burst)
	return nil
}
