package cli

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/spf13/pflag"

	"floe/transport/http/api"
)

const iceStormExportHelp = `

With --icestorm, instead write the topics, links and subscribers for icestormdb
--import of Ice 3.7 or 3.8, and list what IceStorm cannot hold. Links contain the
service's addresses: floe's own, unless --manager-at and --publish-at give others.`

func iceStormExportFlags(f *pflag.FlagSet) {
	f.Var(newText(""), "icestorm", "write `FILE` for icestormdb --import")
	f.Var(newText(""), "manager-at", "`ENDPOINTS` or @ADAPTER of IceStorm's TopicManager adapter")
	f.Var(newText(""), "publish-at", "`ENDPOINTS` or @ADAPTER of IceStorm's Publish adapter")
}

func (s *session) exportIceStorm(ctx context.Context, c *call) error {
	path := c.text("icestorm")
	if info, err := os.Stat(path); path == "-" || err == nil && !info.Mode().IsRegular() {
		return usagef("--icestorm: %s is not a regular file", path)
	}
	export, err := s.client.ExportIceStorm(ctx, c.text("manager-at"), c.text("publish-at"))
	if isOlderNode(err) {
		return errors.New("this node's release cannot export to IceStorm: upgrade it, or use another node")
	} else if err != nil {
		return err
	}
	s.meter.stop()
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
