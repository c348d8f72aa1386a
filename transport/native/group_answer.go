package native

import (
	"bytes"
	cryptorand "crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"floe/transport/delivery"
)

// Each event for a durable queue group has a reply subject of its own: answerPrefix, a token, a dot and an origin. Knowing
// the subject permits the answer.
const answerPrefix = "$FLOE.ACK."

// jetStreamPrefix precedes such a subject for clients, because nats.java sends no answer to any other. Nodes exchange the
// subject without it. The result has six tokens; from eight on, libraries read it as JetStream's metadata.
const jetStreamPrefix = "$JS.ACK."

// AppendClientReply appends a reply subject in the form that clients get.
func AppendClientReply(dst, reply []byte) []byte {
	if bytes.HasPrefix(reply, []byte(answerPrefix)) {
		dst = append(dst, jetStreamPrefix...)
	}
	return append(dst, reply...)
}

// NodeReply reverses [AppendClientReply]. A worker may pass its event's reply subject on, to a client at any node.
func NodeReply(reply []byte) []byte {
	if bytes.HasPrefix(reply, []byte(jetStreamPrefix+answerPrefix)) {
		return reply[len(jetStreamPrefix):]
	}
	return reply
}

// These hop counts mark the bundles of durable queue groups, which are never forwarded.
const (
	hopsEvent  = 0xff // each message is for one local member of the group
	hopsAnswer = 0xfe // each message has a token as its reply subject, and a verdict as its data; the subject is its detail
)

// token is 128 random bits in hexadecimal. It identifies one attempt to deliver an event.
type token [32]byte

// tokenSource makes tokens that cannot be guessed. It is not safe for concurrent use.
type tokenSource struct{ generator *rand.ChaCha8 }

func (s *tokenSource) next() (t token) {
	if s.generator == nil {
		var seed [32]byte
		cryptorand.Read(seed[:]) // never fails
		s.generator = rand.NewChaCha8(seed)
	}
	var random [len(t) / 2]byte
	_, _ = s.generator.Read(random[:]) // never fails
	hex.Encode(t[:], random[:])
	return t
}

// repeatMark replaces the first digit in the token of a repeat, so that the worker's node avoids workers that have failed.
const repeatMark = 'r'

func (t *token) markRepeat() { t[0] = repeatMark }

func (t *token) isRepeat() bool { return t[0] == repeatMark }

// originOf returns a node's id in the form that reply subjects carry.
func originOf(node string) string { return hex.EncodeToString([]byte(node)) }

func appendAnswerSubject(dst []byte, t token, origin string) []byte {
	dst = append(append(dst, answerPrefix...), t[:]...)
	return append(append(dst, '.'), origin...)
}

// parseAnswerSubject accepts the form of clients and that of nodes.
func parseAnswerSubject(name []byte) (t token, origin []byte, ok bool) {
	rest, ok := bytes.CutPrefix(NodeReply(name), []byte(answerPrefix))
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
	verdictLost       verdict = 'R' // the worker has disconnected
	verdictUnsent     verdict = 'G' // no member took the event
)

const (
	detailDraining = "draining" // of verdictWorking: the worker has the event, but is no longer a member
	// errorMark begins the detail of verdictFailed if the worker has answered with an error. It takes the place of the delay.
	errorMark = "-ERR"
	// unconvertedMark does the same if the worker's node cannot convert the event to JSON.
	unconvertedMark = "-JSON"
	// maxErrorText leaves room in a detail for the mark and the time that the worker took, in bytes.
	maxErrorText = 160
	// maxDetail limits the text that follows -NAK or +TERM, in bytes.
	maxDetail = 200
)

// headerServiceError carries the error of a NATS service, such as one of nats.go/micro.
const headerServiceError = "Nats-Service-Error"

// verdictOf interprets a worker's answer. Libraries differ in what they send, so anything else acknowledges. The detail
// of verdictFailed is not yet complete; see [failureDetail].
func verdictOf(answer Msg) (v verdict, detail []byte) {
	payload := answer.Data[answer.Header:]
	if rest, found := bytes.CutPrefix(payload, []byte("-NAK")); found {
		return verdictFailed, []byte(nakDelay(trimDetail(rest)).String())
	}
	if rest, found := bytes.CutPrefix(payload, []byte("+TERM")); found {
		return verdictTerminated, trimDetail(rest)
	}
	if text, found := errorOf(answer); found {
		return verdictFailed, markedDetail(errorMark, text)
	}
	if bytes.HasPrefix(payload, []byte("+WPI")) {
		return verdictWorking, nil
	}
	return verdictDone, nil
}

// errorOf returns the text of the error that an answer reports, if it reports one.
func errorOf(answer Msg) (text []byte, found bool) {
	if answer.Header > 0 {
		if text, found := serviceErrorIn(answer.Data[:answer.Header]); found {
			return text, true
		}
	}
	return bytes.CutPrefix(answer.Data[answer.Header:], []byte("-ERR"))
}

// serviceErrorIn is not part of errorOf, where its loop would cost every answer an allocation.
func serviceErrorIn(header []byte) (text []byte, found bool) {
	for name, value := range headersOf(header) {
		if strings.EqualFold(name, headerServiceError) {
			return []byte(value), true
		}
	}
	return nil, false
}

// markedDetail encodes a mark and the text of an error as one word, with tabs for its spaces.
func markedDetail(mark string, text []byte) []byte {
	words := bytes.Fields(text[:min(len(text), maxErrorText)])
	return append([]byte(mark), bytes.Join(words, []byte("\t"))...)
}

func trimDetail(text []byte) []byte {
	text = bytes.TrimSpace(text)
	return text[:min(len(text), maxDetail)]
}

// endingOf interprets a verdict other than verdictDone and verdictWorking.
func endingOf(v verdict, detail []byte) ending {
	switch {
	case v == verdictFailed:
		return failureEnding(detail)
	case v == verdictTerminated && len(detail) > 0:
		return ending{kind: terminated, cause: fmt.Errorf("%w: %q", errTerminated, detail)}
	case v == verdictTerminated:
		return ending{kind: terminated, cause: errTerminated}
	case v == verdictUnsent:
		return ending{kind: unsent}
	}
	return ending{kind: lost}
}

// nakDelay reads the forms that JetStream accepts: {"delay": NANOSECONDS}, or a duration such as 3s. It returns 0 for
// anything else.
func nakDelay(detail []byte) time.Duration {
	var options struct{ Delay float64 }
	if json.Unmarshal(detail, &options) == nil {
		return time.Duration(min(max(options.Delay, 0), float64(maxNakDelay)))
	}
	delay, _ := time.ParseDuration(string(detail))
	return min(max(delay, 0), maxNakDelay)
}

// failureDetail completes the detail of verdictFailed with the time that the worker took.
func failureDetail(detail []byte, took time.Duration) []byte {
	return fmt.Appendf(detail, " %v", took)
}

// failureEnding reads what failureDetail returns.
func failureEnding(detail []byte) ending {
	first, second, _ := strings.Cut(string(detail), " ")
	took, _ := time.ParseDuration(second)
	if text, found := strings.CutPrefix(first, errorMark); found {
		cause := fmt.Errorf("%w: %q", errAnswered, strings.ReplaceAll(text, "\t", " "))
		return ending{kind: endedByError, took: took, cause: cause}
	}
	if text, found := strings.CutPrefix(first, unconvertedMark); found {
		text = strings.ToValidUTF8(strings.ReplaceAll(text, "\t", " "), "") // it may end within a character
		return ending{kind: endedByNak, cause: fmt.Errorf("%w: %s", delivery.ErrUnconverted, text)}
	}

	delay, _ := time.ParseDuration(first)
	return ending{kind: endedByNak, delay: delay, took: took}
}

// attempts finds this node's attempts by token. It is safe for concurrent use, and its lock comes after all others.
type attempts struct {
	mu      sync.Mutex
	byToken map[token]*attempt
}

func (all *attempts) add(a *attempt) {
	all.mu.Lock()
	defer all.mu.Unlock()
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
	var cut []*attempt
	all.mu.Lock()
	for _, a := range all.byToken {
		if a.via != nil && broken(a.via) {
			cut = append(cut, a)
		}
	}
	all.mu.Unlock()
	for _, a := range cut {
		a.flight.cutOff(a)
	}
}

// answer passes a verdict to the node that made the attempt. If there is no stream to that node, the attempt has ended
// there. b may be nil.
func (n *Native) answer(origin []byte, t token, v verdict, detail []byte, b *delivery.Burst) {
	if string(origin) == n.origin {
		n.applyAnswer(t, v, detail, b)
		return
	}
	o := n.wants.outletOf(origin)
	if o == nil {
		return
	}
	bundle := envelope{subject: detail, hops: hopsAnswer}.bundle([]Msg{{Reply: t[:], Data: []byte{byte(v)}}})
	o.put(item{0, bundle}, n.budget.Now(), b)
	n.budget.Enforce(bundle)
	bundle.Release()
}

func (n *Native) applyAnswer(t token, v verdict, detail []byte, b *delivery.Burst) {
	if a := n.attempts.find(t); a != nil {
		a.flight.apply(a, v, detail, b)
	}
}

// receiveAnswer handles one message of a bundle with hopsAnswer.
func (r *router) receiveAnswer(m *Msg) error {
	if len(m.Reply) != len(token{}) || len(m.Data) != 1 {
		return errFrame
	}
	r.native.applyAnswer(token(m.Reply), verdict(m.Data[0]), trimDetail(r.subject), r.burst)
	return nil
}
