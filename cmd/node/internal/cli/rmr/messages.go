package rmr

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"net"
	"time"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/routing"
	"floe/transport/http/api"
	"floe/transport/rmr"
	"floe/transport/rmr/proto"
)

// MessageCommands returns floe send and floe recv.
func MessageCommands() []*command.Spec {
	return []*command.Spec{
		{Name: "send", Args: "[DATA|-]", Max: 1, HasJSON: true, Local: true,
			Short: "send an RMR message to an endpoint",
			Long: `Send an RMR message to the endpoint in --to. If that is a node's --rmr listener,
the node routes the message by its type and MEID. Other endpoints need no node.
DATA (- for stdin) is the payload, empty by default. With --call, wait for the
reply and print it as floe recv does. RMR has no acknowledgements, so a sent
message may not have been received.`,
			Flags: func(f *pflag.FlagSet) {
				flagvalue.AddWithoutDefault(f, newMessageType(), "mtype", "message type, by number or name (required)")
				f.Var(newEndpoint(), "to", "`HOST:PORT` of an application, or of a node that routes the message (required)")
				f.Var(flagvalue.Number(proto.NoSubID, math.MinInt32, math.MaxInt32), "subid", "subscription id, -1 for none")
				f.Var(newMEID(), "meid", "the message's `MEID`")
				f.Bool("call", false, "wait for a reply and print it")
				f.Var(flagvalue.Duration(5*time.Second), "timeout", "time limit; --call lowers the default to 1s")
			},
			Example: "floe send --mtype 1000 --to 10.0.1.1:4560 hello\n" +
				"floe send --mtype 1002 --meid gnb_001_001_0000019b --call --to 10.0.2.1:38000 -",
			Run: runSend},
		{Name: "recv", HasJSON: true, Local: true,
			Short: "receive and print RMR messages",
			Long: `Listen as an RMR application and print each message: type, subscription id, MEID,
source and payload, separated by tabs, or with --json one object per line. --reply
replies to every message. On exit, dropped messages and connections closed for bad
input are counted on stderr.`,
			Flags: func(f *pflag.FlagSet) {
				f.Var(newOwnListener(), "listen",
					"`HOST:PORT` or :PORT to listen on (required); port 0 picks a free port and prints it on stderr")
				f.Var(flagvalue.Number(0, 0, math.MaxInt32), "count", "exit after this many messages; 0: never")
				f.Var(flagvalue.Text(""), "reply", "reply to each message with `DATA`")
				flagvalue.AddWithoutDefault(f, newMessageType(), "reply-mtype",
					"message type of the replies, if not that of the request")
			},
			Example: "floe recv --listen :4560\nfloe recv --listen 127.0.0.1:4570 --count 1 --reply pong",
			Run:     runRecv},
	}
}

func newEndpoint() *flagvalue.Checked {
	return &flagvalue.Checked{Kind: "endpoint", Check: func(s string) (string, error) { return s, flagvalue.CheckAddress(s) }}
}

func newMEID() *flagvalue.Checked {
	return &flagvalue.Checked{Kind: "MEID", Check: func(s string) (string, error) { return s, routing.CheckMEID(s) }}
}

// newOwnListener returns a flag value that accepts a single listen address, and not "off".
func newOwnListener() *flagvalue.Checked {
	return &flagvalue.Checked{Kind: "listener", Check: func(s string) (string, error) {
		if s == "off" || flagvalue.CheckListener(s) != nil {
			return "", fmt.Errorf("%q is not HOST:PORT or :PORT, where HOST is an IP address of this machine", s)
		}
		return s, nil
	}}
}

func runSend(ctx context.Context, s *command.Session, c *command.Call) error {
	if err := c.NeedFlags("send", "mtype", "to"); err != nil {
		return err
	}
	if err := ResolveType(ctx, s, c, "mtype"); err != nil {
		return err
	}
	m := proto.Message{Type: c.Int32("mtype"), SubID: c.Int32("subid"), MEID: []byte(c.Text("meid"))}
	if len(c.Args) == 1 {
		var err error
		if m.Payload, err = s.ReadPayload(c.Args[0]); err != nil {
			return err
		}
	}
	wait := c.Duration("timeout")
	if c.Bool("call") && !c.Flags.Changed("timeout") {
		wait = rmr.CallTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	return messageError(sendMessage(ctx, s, c.Text("to"), m, c.Bool("call"), wait))
}

func sendMessage(ctx context.Context, s *command.Session, to string, m proto.Message, isCall bool, wait time.Duration) error {
	app := rmr.New(rmr.Config{Timeout: wait})
	defer app.Close()
	if !isCall {
		return app.Send(ctx, to, m)
	}
	reply, err := app.Call(ctx, to, m)
	if err != nil {
		return err
	}
	return printMessage(s, reply)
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

func runRecv(ctx context.Context, s *command.Session, c *command.Call) error {
	if err := c.NeedFlags("recv", "listen"); err != nil {
		return err
	}
	if c.Flags.Changed("reply-mtype") && !c.Flags.Changed("reply") {
		return command.Usagef("--reply-mtype needs --reply")
	}
	if err := ResolveType(ctx, s, c, "reply-mtype"); err != nil {
		return err
	}
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", c.Text("listen"))
	if err != nil {
		return err
	}
	app := rmr.New(rmr.Config{Listener: l})
	defer printDrops(s, app)
	defer app.Close()
	console.Fprintf(s.Err, "listening on %s\n", l.Addr())
	limit := int(c.Number("count"))
	for n := 0; limit == 0 || n < limit; n++ {
		r, err := app.Receive(ctx)
		if err != nil {
			return nil // stopped by the user
		}
		if err := printMessage(s, r); err != nil {
			return err
		}
		if c.Flags.Changed("reply") {
			reply(ctx, s, app, r, c)
		}
	}
	return nil
}

// reply replies to a message. A failure is only a warning.
func reply(ctx context.Context, s *command.Session, app *rmr.App, r *rmr.Received, c *command.Call) {
	mtype := r.Type
	if c.Flags.Changed("reply-mtype") {
		mtype = c.Int32("reply-mtype")
	}
	if err := app.Reply(ctx, r, mtype, []byte(c.Text("reply"))); err != nil {
		s.Warn("warning", err)
	}
}

func printDrops(s *command.Session, app *rmr.App) {
	got := app.Stats()
	if got.Dropped > 0 {
		console.Fprintf(s.Err, "dropped %d messages: they arrived faster than they could be printed\n", got.Dropped)
	}
	if got.Refused > 0 {
		console.Fprintf(s.Err, "closed %d connections for bad input\n", got.Refused)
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

func printMessage(s *command.Session, r *rmr.Received) error {
	if s.JSON {
		return s.PrintJSONLine(message{
			MType: r.Type, SubID: r.SubID, MEID: string(r.MEID), Source: string(r.Src), SourceAddress: string(r.SrcIP),
			XID: hex.EncodeToString(r.XID[:]), Call: r.IsCall(), Data: r.Payload,
		})
	}
	_, err := console.Fprintf(s.Out, "%d\t%d\t%s\t%s\t%s\n",
		r.Type, r.SubID, console.LineText(r.MEID), console.LineText(r.Src), s.Data(console.LineText(r.Payload)))
	return err
}
