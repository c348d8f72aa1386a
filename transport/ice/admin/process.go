package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

var processType = newInterface("::Ice::Process", map[string]server.Operation[*Process]{
	"shutdown":     {Do: (*Process).shutdown},
	"writeMessage": {Do: (*Process).writeMessage},
})

var managerType = newInterface("::IceBox::ServiceManager", map[string]server.Operation[*Process]{
	"shutdown":          {Do: (*Process).shutdown},
	"startService":      {Do: (*Process).startService},
	"stopService":       {Do: (*Process).stopService},
	"isServiceRunning":  {Do: (*Process).isServiceRunning},
	"addObserver":       {Do: (*Process).addObserver},
	"getSliceChecksums": {Do: (*Process).getSliceChecksums, Mode: proto.ModeIdempotent},
})

func (p *Process) shutdown(_ context.Context, c *server.Call) error {
	if err := c.In.Finish(); err != nil {
		return err
	}
	p.Shutdown()
	return nil
}

func (p *Process) writeMessage(_ context.Context, c *server.Call) error {
	message, fd := c.In.String(), c.In.Int32()
	err := c.In.Finish()
	if w := map[int32]io.Writer{1: p.Stdout, 2: p.Stderr}[fd]; err == nil && w != nil {
		_, err = fmt.Fprintln(w, message)
	}
	return err
}

// ifRunning returns the given outcome if the call names a service of this process, and otherwise an exception.
func (p *Process) ifRunning(c *server.Call, outcome error) error {
	name := c.In.String()
	if err := c.In.Finish(); err != nil {
		return err
	}
	if p.Services[name] == nil {
		return &proto.UserException{TypeID: "::IceBox::NoSuchServiceException"}
	}
	return outcome
}

func (p *Process) startService(_ context.Context, c *server.Call) error {
	return p.ifRunning(c, &proto.UserException{TypeID: "::IceBox::AlreadyStartedException"})
}

func (p *Process) stopService(_ context.Context, c *server.Call) error {
	return p.ifRunning(c, errors.New("floe cannot stop a single service; shut the server down"))
}

func (p *Process) isServiceRunning(_ context.Context, c *server.Call) error {
	c.Out = proto.AppendBool(c.Out, true)
	return p.ifRunning(c, nil)
}

// addObserver tells the observer that the services have started. There are no later notifications, because services run
// for as long as the process does.
func (p *Process) addObserver(ctx context.Context, c *server.Call) error {
	observer := c.In.Proxy()
	if err := c.In.Finish(); err != nil || observer.IsNull() {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	params, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	params = proto.EndEncapsulation(proto.AppendStrings(params, slices.Sorted(maps.Keys(p.Services))), start)
	// Like IceBox, ignore an observer that fails.
	_, _ = p.Caller.Call(ctx, &observer, "servicesStarted", proto.ModeNormal, nil, params)
	return nil
}

func (p *Process) getSliceChecksums(_ context.Context, c *server.Call) error {
	c.Out = proto.AppendStringDict(c.Out, nil)
	return c.In.Finish()
}
