package admin

import (
	"context"
	"fmt"
	"io"

	"floe/transport/ice/server"
)

var processType = newInterface("::Ice::Process", map[string]server.Operation[*Process]{
	"shutdown":     {Do: (*Process).shutdown},
	"writeMessage": {Do: (*Process).writeMessage},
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
