package backup

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/pflag"

	"floe/cluster"
	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/cli/node"
	"floe/cmd/node/internal/cli/outfile"
	"floe/cmd/node/internal/icebox"
	"floe/cmd/node/internal/server"
	"floe/cmd/node/internal/server/iceexport"
	"floe/fsm"
	"floe/transport/http/api"
	"floe/transport/ice/icestorm"
	"floe/transport/ice/proto"
)

// IceStormExportHelp is the part of the help of floe export that describes --icestorm.
const IceStormExportHelp = `

With --icestorm, instead write the topics, links and subscribers for icestormdb
--import of Ice 3.7 or 3.8, and list what IceStorm cannot hold. Links contain the
service's addresses: floe's own, unless --manager-at and --publish-at give others.
A FILE that ends in .mdb is written as the database itself, and needs no import.
With --data, read a backup or a stopped node's data directory and contact no node;
--ice-config then supplies the addresses.`

// AddIceStormExportFlags adds the flags that ExportIceStorm reads.
func AddIceStormExportFlags(f *pflag.FlagSet) {
	f.Var(flagvalue.Text(""), "icestorm", "write `FILE` for icestormdb --import, or the database itself if it ends in .mdb")
	command.AddDataDirFlag(f, "export the backup or the stopped node's data directory at `PATH`")
	f.Var(flagvalue.Text(""), "manager-at", "`ENDPOINTS` or @ADAPTER of IceStorm's TopicManager adapter")
	f.Var(flagvalue.Text(""), "publish-at", "`ENDPOINTS` or @ADAPTER of IceStorm's Publish adapter")
}

// ExportIceStorm runs floe export --icestorm.
func ExportIceStorm(ctx context.Context, s *command.Session, c *command.Call) error {
	path := c.Text("icestorm")
	asDatabase := filepath.Ext(path) == ".mdb"
	if info, err := os.Stat(path); path == "-" || err == nil && !info.Mode().IsRegular() {
		return command.Usagef("--icestorm: %s is not a regular file", path)
	} else if err == nil && asDatabase {
		return command.Usagef("--icestorm: %s exists, and may be a database in use: choose another name", path)
	} else if source, _ := os.Stat(c.Text("data")); os.SameFile(info, source) {
		return command.Usagef("--icestorm and --data name the same file")
	}
	read := exportRunning
	if c.Text("data") != "" {
		read = exportStored
	}
	export, err := read(ctx, s, c)
	if err != nil {
		return err
	}
	s.Meter.Stop()
	if asDatabase {
		if export.File, err = icestorm.Database(export.File); err != nil {
			return err
		}
	} else if export.NeedsSortingImport {
		export.Notes = append(export.Notes, "icestormdb before 3.8.3 sorts these names wrongly, and IceStorm then loses "+
			"later changes; --icestorm data.mdb writes a database that needs no import")
	}
	if err := outfile.Replace(path, func(w io.Writer) error {
		_, err := w.Write(export.File)
		return err
	}); err != nil {
		return err
	}
	for _, what := range export.Left {
		console.Fprintf(s.Err, "not exported: %s\n", what)
	}
	s.PrintWarnings(export.Notes)
	s.Linef("wrote %s, %s and %s to %s; queued events are not included", api.Plural(export.Topics, "topic"),
		api.Plural(export.Links, "link"), api.Plural(export.Subscribers, "subscriber"), path)
	return nil
}

func exportRunning(ctx context.Context, s *command.Session, c *command.Call) (api.IceStormExport, error) {
	return s.Client.ExportIceStorm(ctx, c.Text("manager-at"), c.Text("publish-at"))
}

// exportStored makes the export without a node.
func exportStored(ctx context.Context, s *command.Session, c *command.Call) (none api.IceStormExport, err error) {
	state, err := readStoredState(ctx, s, c.Text("data"))
	if err != nil {
		return none, err
	}
	var to iceexport.Target
	var config server.Config
	if files := c.Text("ice-config"); files != "" {
		launches, err := node.IceBoxLaunches(ctx, s.Process, files)
		if err != nil {
			return none, err
		}
		instance := state.Graph.Instance()
		i := slices.IndexFunc(launches, func(l *icebox.Launch) bool {
			return node.ConfigOf(l.Flags).IceInstance == instance
		})
		if i < 0 {
			return none, command.Usagef("--ice-config: %s has no service with the instance name %q", files, instance)
		}
		config = node.ConfigOf(launches[i].Flags)
		launches[i].Complete(&config)
		to.Manager, to.Publish = launches[i].AdapterProxies()
	}
	if err := to.SetAddresses(c.Text("manager-at"), c.Text("publish-at")); err != nil {
		return none, command.Usagef("%v", err)
	}
	if to.LacksAddress(state) {
		return none, command.Usagef("links contain IceStorm's addresses: give --manager-at and --publish-at, " +
			"or an --ice-config with fixed ports or adapter ids")
	}
	locator, _ := proto.ParseProxy(config.IceLocator) // the export lists the links that it cannot resolve
	caller, err := config.NewIceClient(locator)
	if err != nil {
		return none, err
	}
	defer caller.Close(ctx)
	to.LinkObject = caller.LinkProxy
	return iceexport.Export(ctx, state, to), nil
}

// readStoredState reads a backup, or the data directory of a stopped node.
func readStoredState(ctx context.Context, s *command.Session, path string) (*fsm.View, error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		state, err := cluster.ReadState(path)
		if err == nil && len(state.Servers) > 1 {
			s.PrintWarnings([]string{path + " lacks any change that the other nodes made after this one stopped"})
		}
		return state, withStopHint(err)
	}
	file, err := readBackup(ctx, s, path)
	if err != nil {
		return nil, err
	}
	return file.state()
}
