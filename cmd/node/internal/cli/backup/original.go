package backup

import (
	"context"

	"floe/cluster"
	"floe/cmd/node/internal/cli/command"
	"floe/transport/certs"
	"floe/transport/wire"
)

// findOriginal runs a search from this process. It uses TLS if the --tls-* flags name a node's certificate; a peer port
// accepts no other.
func findOriginal(ctx context.Context, c *command.Call, search cluster.Search) (string, error) {
	var options wire.Options
	search.Node = "floe-command"
	files := certs.Files{Cert: c.Text("tls-cert"), Key: c.Text("tls-key"), CA: c.Text("tls-ca")}
	if files.Cert != "" && files.CA != "" {
		if source, err := certs.Open(files, nil); err == nil {
			options.WrapDialled = source.Dialled
			search.Node = source.Name().Node
		}
	}
	caller := wire.NewClient(options)
	defer caller.Close()
	search.Caller = caller
	evidence := search.Run(ctx)
	return evidence, ctx.Err()
}
