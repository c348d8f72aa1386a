package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/pflag"

	"floe/transport/http/api"
	"floe/transport/ice/icestorm"
)

const iceStormExportHelp = `

With --icestorm, instead write the topics, links and subscribers for icestormdb
--import of Ice 3.7 or 3.8, and list what IceStorm cannot hold. Links contain the
service's addresses: floe's own, unless --manager-at and --publish-at give others.
A FILE that ends in .mdb is written as the database itself, and needs no import.`

func iceStormExportFlags(f *pflag.FlagSet) {
	f.Var(newText(""), "icestorm", "write `FILE` for icestormdb --import, or the database itself if it ends in .mdb")
	f.Var(newText(""), "manager-at", "`ENDPOINTS` or @ADAPTER of IceStorm's TopicManager adapter")
	f.Var(newText(""), "publish-at", "`ENDPOINTS` or @ADAPTER of IceStorm's Publish adapter")
}

func (s *session) exportIceStorm(ctx context.Context, c *call) error {
	path := c.text("icestorm")
	asDatabase := filepath.Ext(path) == ".mdb"
	if info, err := os.Stat(path); path == "-" || err == nil && !info.Mode().IsRegular() {
		return usagef("--icestorm: %s is not a regular file", path)
	} else if err == nil && asDatabase {
		return usagef("--icestorm: %s exists, and may be a database in use: choose another name", path)
	}
	export, err := s.client.ExportIceStorm(ctx, c.text("manager-at"), c.text("publish-at"))
	if isOlderNode(err) {
		return errors.New("this node's release cannot export to IceStorm: upgrade it, or use another node")
	} else if err != nil {
		return err
	}
	s.meter.stop()
	if asDatabase {
		if export.File, err = icestorm.Database(export.File); err != nil {
			return err
		}
	} else if export.NeedsSortingImport {
		export.Notes = append(export.Notes, "icestormdb before 3.8.3 sorts these names wrongly, and IceStorm then loses "+
			"later changes; --icestorm data.mdb writes a database that needs no import")
	}
	if err := writeAtomically(path, func(w io.Writer) error {
		_, err := w.Write(export.File)
		return err
	}); err != nil {
		return err
	}
	for _, what := range export.Left {
		fprintf(s.err, "not exported: %s\n", what)
	}
	s.printWarnings(export.Notes)
	s.linef("wrote %s, %s and %s to %s; queued events are not included", api.Plural(export.Topics, "topic"),
		api.Plural(export.Links, "link"), api.Plural(export.Subscribers, "subscriber"), path)
	return nil
}
