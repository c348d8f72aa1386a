package server

import (
	"context"

	"floe/cmd/node/internal/server/iceexport"
	"floe/fsm"
	"floe/transport/http/api"
)

// exportIceStorm implements http.Config.ExportIceStorm.
func (n *Node) exportIceStorm(ctx context.Context, v *fsm.View, manager, publish string) (none api.IceStormExport, err error) {
	to := iceexport.Target{LinkObject: n.sender.LinkProxy}
	to.Manager, to.Publish = n.ice.Proxies(v)
	if err := to.SetAddresses(manager, publish); err != nil {
		return none, &api.Error{Kind: api.BadRequest, Message: err.Error()}
	}
	return iceexport.Export(ctx, v, to), nil
}
