package cli

import (
	"context"

	"github.com/spf13/pflag"

	"floe/cluster"
	"floe/transport/certs"
	"floe/transport/wire"
)

// addDataDirFlag lets a command work on a data directory instead of calling the API. Only the command line selects that,
// because a node's file and environment set data too.
func addDataDirFlag(f *pflag.FlagSet, help string) {
	f.Var(newText(""), "data", help)
	markNotInherited(f, "data")
}

// usesDataDir reports whether the flag of addDataDirFlag is given.
func usesDataDir(flags *pflag.FlagSet) bool {
	f := flags.Lookup("data")
	return f != nil && f.Changed && f.Annotations[notInherited] != nil
}

// findOriginal runs a search from this process. It uses TLS if the --tls-* flags name a node's certificate; a peer port
// accepts no other.
func findOriginal(ctx context.Context, c *call, search cluster.Search) (string, error) {
	var options wire.Options
	search.Node = "floe-command"
	files := certs.Files{Cert: c.text("tls-cert"), Key: c.text("tls-key"), CA: c.text("tls-ca")}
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
