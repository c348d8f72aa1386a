package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/wake"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

const (
	// keptMessages is the length of the log that the Logger facet shows: Ice's 100 traces and 100 other messages.
	keptMessages = 200
	// maxMessage limits the text of one message, in bytes, so that the log fits in a client's default limit of 1 MiB.
	maxMessage = 4 << 10
	logPrefix  = "floe"
)

// These are the values of Ice::LogMessageType that floe uses.
const (
	traceMessage = iota + 1
	warningMessage
	errorMessage
)

type logMessage struct {
	number         uint64 // counts from 1
	kind           int
	time           time.Time
	category, text string
}

// Log keeps the latest log messages for the Logger facet. It is an hclog.SinkAdapter, and safe for concurrent use. The
// zero value is an empty log.
type Log struct {
	added   wake.Broadcast
	sending sync.WaitGroup

	mu       sync.Mutex
	messages []logMessage
	last     uint64
	attached map[proto.Identity]context.CancelFunc // the remote loggers
	closed   bool
}

// Accept implements hclog.SinkAdapter. Messages below the level warn become traces.
func (l *Log) Accept(name string, level hclog.Level, message string, pairs ...any) {
	for i := 0; i+1 < len(pairs); i += 2 {
		value := fmt.Sprint(pairs[i+1])
		if f, is := pairs[i+1].(hclog.Format); is && len(f) > 0 {
			value = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
		message += fmt.Sprintf(" %v=%q", pairs[i], value)
	}
	m := logMessage{kind: traceMessage, time: time.Now(), category: name,
		text: strings.ToValidUTF8(message[:min(len(message), maxMessage)], "")}
	if level >= hclog.Error {
		m.kind = errorMessage
	} else if level == hclog.Warn {
		m.kind = warningMessage
	}
	l.mu.Lock()
	l.last++
	m.number = l.last
	l.messages = append(l.messages[max(0, len(l.messages)+1-keptMessages):], m)
	l.mu.Unlock()
	l.added.Fire()
}

// Close detaches the remote loggers and waits for the calls to them.
func (l *Log) Close() {
	l.mu.Lock()
	l.closed = true
	for _, detach := range l.attached {
		detach()
	}
	l.mu.Unlock()
	l.sending.Wait()
}

// logFilter selects messages. An empty list selects all, and so does a negative limit.
type logFilter struct {
	kinds      []int
	categories []string // of traces
	limit      int32
}

func readFilter(d *proto.Decoder) (f logFilter) {
	for range d.SeqSize(1) {
		f.kinds = append(f.kinds, d.Enum(errorMessage))
	}
	for range d.SeqSize(1) {
		f.categories = append(f.categories, d.String())
	}
	f.limit = d.Int32()
	return f
}

// after returns the selected messages that follow the given number, and the number of the latest message.
func (l *Log) after(number uint64, f logFilter) (found []logMessage, last uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range l.messages {
		if m.number > number && (len(f.kinds) == 0 || slices.Contains(f.kinds, m.kind)) &&
			(m.kind != traceMessage || len(f.categories) == 0 || slices.Contains(f.categories, m.category)) {
			found = append(found, m)
		}
	}
	if f.limit >= 0 {
		found = found[max(0, len(found)-int(f.limit)):]
	}
	return found, l.last
}

// appendMessage encodes an Ice::LogMessage, which is the same in both encodings.
func appendMessage(dst []byte, m logMessage) []byte {
	dst = proto.AppendInt64(append(dst, byte(m.kind)), m.time.UnixMicro())
	return proto.AppendString(proto.AppendString(dst, m.category), m.text)
}

func appendMessages(dst []byte, all []logMessage) []byte {
	dst = proto.AppendSize(dst, len(all))
	for _, m := range all {
		dst = appendMessage(dst, m)
	}
	return dst
}

var loggerType = newInterface("::Ice::LoggerAdmin", map[string]server.Operation[*Process]{
	"getLog":             {Do: (*Process).getLog},
	"attachRemoteLogger": {Do: (*Process).attachRemoteLogger},
	"detachRemoteLogger": {Do: (*Process).detachRemoteLogger},
})

func (p *Process) getLog(_ context.Context, c *server.Call) error {
	messages, _ := p.Log.after(0, readFilter(&c.In))
	c.Out = appendMessages(proto.AppendString(c.Out, logPrefix), messages)
	return c.In.Finish()
}

func (p *Process) attachRemoteLogger(_ context.Context, c *server.Call) error {
	remote, filter := c.In.Proxy(), readFilter(&c.In)
	if err := c.In.Finish(); err != nil || remote.IsNull() {
		return err
	}
	l := p.Log
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.attached[remote.Identity] != nil:
		return &proto.UserException{TypeID: "::Ice::RemoteLoggerAlreadyAttachedException"}
	case l.closed:
		return context.Canceled
	case len(l.attached) >= maxCallbacks:
		return errTooManyCallbacks
	case l.attached == nil:
		l.attached = map[proto.Identity]context.CancelFunc{}
	}
	ctx, detach := context.WithCancel(context.Background())
	l.attached[remote.Identity] = detach
	l.sending.Go(func() {
		if err := p.sendLog(ctx, &remote, filter); err != nil && ctx.Err() == nil {
			l.detach(remote.Identity)
		}
	})
	return nil
}

// sendLog sends the log and then each new message, until a call fails. A slow logger misses the messages that the log
// no longer keeps.
func (p *Process) sendLog(ctx context.Context, remote *proto.Proxy, filter logFilter) error {
	added := p.Log.added.Next()
	messages, last := p.Log.after(0, filter)
	err := p.callBack(ctx, remote, "init", appendMessages(proto.AppendString(nil, logPrefix), messages))
	for filter.limit = -1; err == nil && wake.On(ctx, added); {
		added = p.Log.added.Next()
		for messages, last = p.Log.after(last, filter); len(messages) > 0 && err == nil; messages = messages[1:] {
			err = p.callBack(ctx, remote, "log", appendMessage(nil, messages[0]))
		}
	}
	return err
}

func (p *Process) detachRemoteLogger(_ context.Context, c *server.Call) error {
	remote := c.In.Proxy()
	if err := c.In.Finish(); err != nil {
		return err
	}
	c.Out = proto.AppendBool(c.Out, p.Log.detach(remote.Identity))
	return nil
}

// detach reports whether the remote logger was attached.
func (l *Log) detach(id proto.Identity) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	cancel := l.attached[id]
	if cancel != nil {
		cancel()
	}
	delete(l.attached, id)
	return cancel != nil
}
