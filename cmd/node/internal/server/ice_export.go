package server

import (
	"context"
	"fmt"

	"floe/cmd/node/internal/server/iceexport"
	"floe/fsm"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

// exportIceStorm implements http.Config.ExportIceStorm.
func (n *Node) exportIceStorm(ctx context.Context, v *fsm.View, manager, publish string) (none api.IceStormExport, err error) {
	to := iceexport.Target{LinkObject: n.sender.LinkProxy}
	to.Manager, to.Publish = n.ice.Proxies(v)
	for p, text := range map[*proto.Proxy]string{&to.Manager: manager, &to.Publish: publish} {
		if text == "" {
			continue
		}
		if *p, err = iceexport.ParseAddress(text); err != nil {
			return none, &api.Error{Kind: api.BadRequest,
				Message: fmt.Sprintf("%q is neither a list of endpoints nor @ADAPTER: %v", text, err)}
		}
	}
	return iceexport.Export(ctx, v, to), nil
}
