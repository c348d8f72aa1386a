package main

import (
	"context"
	"errors"
	"path/filepath"
	"regexp"
	"slices"
)

const ice38Suite = "ice38"

func init() {
	suites[ice38Suite] = suite{
		usage: `scripts/bench ice38: the headline rows of ice, ordered and outage, compared with IceStorm 3.8
  Needs Debian, whose packages it unpacks into out/ice38. The rows of outage need root.
`,
		rows:    ice38Rows,
		prepare: (*bench).prepareIce38,
	}
}

var headlineRows = regexp.MustCompile(`^(1 publisher, .*, (oneway|ordered), 256 B|idle without topics|leader (killed|cut off))$`)

func ice38Rows(o *options) []row {
	return slices.DeleteFunc(slices.Concat(iceRows(o.seconds), orderedRows(o.seconds), outageRows(o)), func(r row) bool {
		return !headlineRows.MatchString(r.name)
	})
}

// prepareIce38 unpacks Ice 3.8 for the servers. The clients are those of the other suites.
func (b *bench) prepareIce38(ctx context.Context) error {
	dir, err := filepath.Abs(filepath.Join("out", "ice38"))
	if err != nil {
		return err
	}
	if slices.ContainsFunc(b.selected(), func(r row) bool { return r.table == outageTable }) {
		err = b.prepareOutage(ctx)
	}
	err = errors.Join(err, b.prepareIce(ctx), b.runTool(ctx, "scripts/peers/get-ice38", dir))
	release := findStorm(filepath.Join(dir, "bin"))
	b.sides[1], b.peer = release.system("IceStorm 3.8"), "IceStorm "+release.version
	b.eventSides[1] = b.sides[1]
	return err
}
