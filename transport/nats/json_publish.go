package nats

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"

	"floe/topics/subject"
	"floe/transport/native"
	"floe/transport/typed"
)

// maxEncoded is the size from which the encoded messages of one read are committed, so that their buffer can be reused.
const maxEncoded = 256 << 10

// maxPooled is the capacity of the largest buffers that are kept for later messages.
const maxPooled = 2 * maxEncoded

var (
	errJSONReply   = errors.New("a reply subject cannot have the prefix " + subject.JSONPrefix + " of JSON")
	errJSONSubject = errors.New("a subject must follow " + subject.JSONPrefix + ", and not one of floe's own")
	errJSONFailed  = errors.New("the message has the header " + native.HeaderError + ", so it reports a failure and is not a call")
)

func cutJSONPrefix(name []byte) ([]byte, bool) {
	if len(name) < len(subject.JSONPrefix) || string(name[:len(subject.JSONPrefix)]) != subject.JSONPrefix {
		return name, false
	}
	return name[len(subject.JSONPrefix):], true
}

// encodedMessages holds the messages that were published as JSON, until the client commits them. It is pooled, so an idle
// connection holds none.
type encodedMessages struct {
	data   []byte
	encaps []byte // of the latest
}

var encodedPool = sync.Pool{New: func() any { return new(encodedMessages) }}

// encodeJSON replaces the JSON of a message by Ice's encoding. name is the subject without the prefix.
func (c *conn) encodeJSON(name []byte, m *native.Msg) (err error) {
	if _, twice := cutJSONPrefix(name); twice || len(name) == 0 || native.IsAnswer(name) {
		return errJSONSubject
	}

	call := m.Call()
	if call.Failed { // its empty payload would be valid if all parameters are optional
		return errJSONFailed
	}

	// The conversion may wait for other publishers, and should hold no large buffers meanwhile.
	if c.encoded != nil && len(c.encoded.data) >= maxEncoded {
		c.client.Commit()
		c.releaseEncoded()
	}
	if c.encoded == nil {
		c.encoded = encodedPool.Get().(*encodedMessages)
	}

	e, limit := c.encoded, c.server.config.MaxPayload
	var mode byte
	e.encaps, mode, err = c.fromJSON.AppendEncapsulation(e.encaps[:0], name, call.Operation, call.Payload, limit)
	if errors.Is(err, typed.ErrNoOperation) {
		return fmt.Errorf("%w; name it in the header Floe-Operation", err)
	}
	if err != nil {
		return err
	}

	start := len(e.data)
	e.data, m.Header = call.AppendEncoded(e.data, mode, e.encaps)
	m.Data = e.data[start:]
	if len(m.Data) > limit || !c.client.Fits(name, m) {
		return fmt.Errorf("the event takes %d bytes in Ice's encoding, which is over the size limit", len(m.Data))
	}
	return nil
}

// releaseEncoded follows a commit.
func (c *conn) releaseEncoded() {
	e := c.encoded
	c.encoded = nil
	if e != nil && max(cap(e.data), cap(e.encaps)) <= maxPooled {
		e.data = e.data[:0]
		encodedPool.Put(e)
	}
}

// refuseJSON tells the client why its message was not published: in the response to a request, and otherwise in an error
// that keeps the connection. written is the subject with the prefix.
func (c *conn) refuseJSON(written, reply []byte, cause error) {
	if len(reply) > 0 && c.client.Answer(reply, native.ErrorMsg(cause, jetStreamError(cause))) {
		c.acknowledge()
		return
	}
	c.reply(explainedViolation("Publish to", string(written), cause))
}

// jetStreamError has the form of JetStream's "bad request", which its libraries return as an error.
func jetStreamError(cause error) []byte {
	description, _ := json.Marshal(cause.Error()) // a string cannot fail
	return bytes.Join([][]byte{[]byte(`{"error":{"code":400,"err_code":10003,"description":`), description, []byte("}}")}, nil)
}

// explainedViolation is like violation, with a cause.
func explainedViolation(what, name string, cause error) string {
	text := fmt.Sprintf("Permissions Violation for %s %q: %.1000s", what, name, cause)
	return protocolError(strings.NewReplacer("\r", " ", "\n", " ").Replace(text)).line()
}
