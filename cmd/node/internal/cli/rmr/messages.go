package cli

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"net"
	"time"

	"github.com/spf13/pflag"

	"floe/routing"
	"floe/transport/http/api"
	"floe/transport/rmr"
	"floe/transport/rmr/proto"
)

func messageCommands() []*command {
	return []*command{
		{name: "send", args: "[DATA|-]", max: 1, hasJSON: true, local: true,
			short: "send an RMR message to an endpoint",
			long: `Send an RMR message directly to the endpoint in --to, without a node or a route
table. DATA (- for stdin) is the payload, empty by default. With --call, wait for
the reply and print it as floe recv does. RMR has no acknowledgements, so a sent
message may not have been received.`,
			flags: func(f *pflag.FlagSet) {
				addWithoutDefault(f, newMessageType(), "mtype", "message type, by number or name (required)")
				f.Var(newEndpoint(), "to", "`HOST:PORT` of the endpoint (required); routes are not looked up")
				f.Var(newNumber(proto.NoSubID, math.MinInt32, math.MaxInt32), "subid", "subscription id, -1 for none")
				f.Var(newMEID(), "meid", "the message's `MEID`")
				f.Bool("call", false, "wait for a reply and print it")
				f.Var(newDuration(5*time.Second), "timeout", "time limit; --call lowers the default to 1s")
			},
			example: "floe send --mtype 1000 --to 10.0.1.1:4560 hello\n" +
				"floe send --mtype 1002 --meid gnb_001_001_0000019b --call --to 10.0.2.1:38000 -",
			run: runSend},
		{name: "recv", hasJSON: true, local: true,
			short: "receive and print RMR messages",
			long: `Listen as an RMR application and print each message: type, subscription id, MEID,
source and payload, separated by tabs, or with --json one object per line. --reply
replies to every message. On exit, dropped messages and connections closed for bad
input are counted on stderr.`,
			flags: func(f *pflag.FlagSet) {
				f.Var(newOwnListener(), "listen",
					"`HOST:PORT` or :PORT to listen on (required); port 0 picks a free port and prints it on stderr")
				f.Var(newNumber(0, 0, math.MaxInt32), "count", "exit after this many messages; 0: never")
				f.Var(newText(""), "reply", "reply to each message with `DATA`")
				addWithoutDefault(f, newMessageType(), "reply-mtype",
					"message type of the replies, if not that of the request")
			},
			example: "floe recv --listen :4560\nfloe recv --listen 127.0.0.1:4570 --count 1 --reply pong",
			run:     runRecv},
	}
}

func newEndpoint() *value {
	return &value{kind: "endpoint", check: func(s string) (string, error) { return s, checkAddress(s) }}
}

func newMEID() *value {
	return &value{kind: "MEID", check: func(s string) (string, error) { return s, routing.CheckMEID(s) }}
}

// newOwnListener returns a flag value that accepts a single listen address, and not "off".
func newOwnListener() *value {
	return &value{kind: "listener", check: func(s string) (string, error) {
		if s == "off" || checkListener(s) != nil {
			return "", fmt.Errorf("%q is not HOST:PORT or :PORT, where HOST is an IP address of this machine", s)
		}
		return s, nil
	}}
}

func runSend(ctx context.Context, s *session, c *call) error {
	if err := c.needFlags("send", "mtype", "to"); err != nil {
		return err
	}
	if err := s.resolveType(ctx, c, "mtype"); err != nil {
		return err
	}
	m := proto.Message{Type: c.int32("mtype"), SubID: c.int32("subid"), MEID: []byte(c.text("meid"))}
	if len(c.args) == 1 {
		var err error
		if m.Payload, err = s.payload(c.args[0]); err != nil {
			return err
		}
	}
	wait := c.duration("timeout")
	if c.bool("call") && !c.flags.Changed("timeout") {
		wait = rmr.CallTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	return messageError(s.sendMessage(ctx, c.text("to"), m, c.bool("call"), wait))
}

func (s *session) sendMessage(ctx context.Context, to string, m proto.Message, isCall bool, wait time.Duration) error {
	app := rmr.New(rmr.Config{Timeout: wait})
	defer app.Close()
	if !isCall {
		return app.Send(ctx, to, m)
	}
	reply, err := app.Call(ctx, to, m)
	if err != nil {
		return err
	}
	return s.printMessage(reply)
}

// messageError converts errors of package rmr to API errors, which determine the exit code.
func messageError(err error) error {
	switch {
	case errors.Is(err, context.Canceled):
		return &api.Error{Kind: api.Cancelled, Message: "cancelled"}
	case errors.As(err, new(*rmr.Unreachable)):
		return &api.Error{Kind: api.Unreachable, Message: err.Error()}
	case errors.As(err, new(*rmr.NoAnswer)):
		return &api.Error{Kind: api.Timeout, Message: err.Error()}
	}
	return err
}

func runRecv(ctx context.Context, s *session, c *call) error {
	if err := c.needFlags("recv", "listen"); err != nil {
		return err
	}
	if c.flags.Changed("reply-mtype") && !c.flags.Changed("reply") {
		return usagef("--reply-mtype needs --reply")
	}
	if err := s.resolveType(ctx, c, "reply-mtype"); err != nil {
		return err
	}
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", c.text("listen"))
	if err != nil {
		return err
	}
	app := rmr.New(rmr.Config{Listener: l})
	defer s.printDrops(app)
	defer app.Close()
	fprintf(s.err, "listening on %s\n", l.Addr())
	limit := int(c.number("count"))
	for n := 0; limit == 0 || n < limit; n++ {
		r, err := app.Receive(ctx)
		if err != nil {
			return nil // stopped by the user
		}
		if err := s.printMessage(r); err != nil {
			return err
		}
		if c.flags.Changed("reply") {
			s.reply(ctx, app, r, c)
		}
	}
	return nil
}

// reply replies to a message. A failure is only a warning.
func (s *session) reply(ctx context.Context, app *rmr.App, r *rmr.Received, c *call) {
	mtype := r.Type
	if c.flags.Changed("reply-mtype") {
		mtype = c.int32("reply-mtype")
	}
	if err := app.Reply(ctx, r, mtype, []byte(c.text("reply"))); err != nil {
		s.warn("warning", err)
	}
}

func (s *session) printDrops(app *rmr.App) {
	got := app.Stats()
	if got.Dropped > 0 {
		fprintf(s.err, "dropped %d messages: they arrived faster than they could be printed\n", got.Dropped)
	}
	if got.Refused > 0 {
		fprintf(s.err, "closed %d connections for bad input\n", got.Refused)
	}
}

// message is the JSON form of an RMR message.
type message struct {
	MType         int32  `json:"mtype"`
	SubID         int32  `json:"subid"`
	MEID          string `json:"meid"`
	Source        string `json:"source"`
	SourceAddress string `json:"source_address"`
	// XID is the transaction id, 32 bytes in hexadecimal.
	XID  string `json:"xid"`
	Call bool   `json:"call"`
	Data []byte `json:"data"`
}

func (s *session) printMessage(r *rmr.Received) error {
	if s.json {
		return s.printJSONLine(message{
			MType: r.Type, SubID: r.SubID, MEID: string(r.MEID), Source: string(r.Src), SourceAddress: string(r.SrcIP),
			XID: hex.EncodeToString(r.XID[:]), Call: r.IsCall(), Data: r.Payload,
		})
	}
	_, err := fprintf(s.out, "%d\t%d\t%s\t%s\t%s\n",
		r.Type, r.SubID, lineText(r.MEID), lineText(r.Src), s.data(lineText(r.Payload)))
	return err
}
