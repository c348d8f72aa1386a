package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/textfile"
	"floe/transport/http/api"
	"floe/transport/nbi"
	"floe/transport/resolve"
)

func importCommands() []*command {
	return []*command{
		{name: "import", short: "migrate state from IceStorm or rtmgr",
			long:    "Migrate state from IceStorm or rtmgr. With --check nothing is changed.",
			example: "floe import icestorm --check /etc/icestorm/config\nfloe import rtmgr http://rtmgr:3800"},
		{parent: "import", name: "icestorm", args: "[DIR|FILE...]", max: -1, hasJSON: true, slow: true,
			short: "import IceStorm's topics, links and subscribers",
			long: `Import IceStorm's topics, links with costs, and subscribers with their QoS
atomically. Existing state is kept, and a repeated import changes nothing. DIR is
the database (LMDB.Path), which may be in use and is read with icestormdb. FILE is
the output of icestormdb --export, or the service's properties file. --from
queries a running service, which reports topics and links but not the subscribers'
proxies. The cluster must have IceStorm's instance name: bootstrap it with
--ice-instance.

Give the databases of all replicas to import the latest. A link may lead to
another server with the same instance name, so the import needs the service's own
addresses: from its properties file, from --from, or from --service-at.`,
			flags: func(f *pflag.FlagSet) {
				f.Bool("check", false, "only report what would be imported and what cannot be")
				f.Var(newText(""), "instance", "instance `NAME`, if the database has several")
				f.Var(newText(""), "from", "topic manager `PROXY` of a running service to query")
				f.Var(addingUp(newText(""), ","), "service-at",
					"`HOST:PORT[,...]` or @ADAPTER of the service's own topic manager in its links, or none")
				f.Bool("leave-out", false, "skip what cannot be imported")
				f.Bool("parts", false, "allow several changes if the import exceeds one log entry")
			},
			example: "floe import icestorm --check /etc/icestorm/config\n" +
				"floe import icestorm --from 'IceStorm/TopicManager:tcp -h 10.0.0.5 -p 10000' --leave-out",
			run: runImportIceStorm},
		{parent: "import", name: "bridge", args: "PROXY [TOPIC...]", min: 1, max: -1, hasJSON: true, slow: true,
			short: "link topics both ways with a running IceStorm during a migration",
			long: `Link topics both ways with those of the same name in the IceStorm whose topic
manager is PROXY: all common topics, or those named. Events then reach the
subscribers of both services. --undo removes the links; if IceStorm is down, only
floe's are removed. An event crosses at most one link, so other links are not
followed across the bridge.`,
			flags: func(f *pflag.FlagSet) { f.Bool("undo", false, "remove the links") },
			example: "floe import bridge 'IceStorm/TopicManager:tcp -h 10.0.0.5 -p 10000'\n" +
				"floe import bridge --undo 'IceStorm/TopicManager:tcp -h 10.0.0.5 -p 10000'",
			run: runBridge},
		{parent: "import", name: "rtmgr", args: "FILE|URL...", min: 1, max: 2, hasJSON: true, slow: true,
			short: "import rtmgr's configuration and state",
			long: `Import from rtmgr's configuration file, from a running rtmgr (URL; its
getdebuginfo is called), from a FILE with that response, or from both
configuration and response. Components, platform routes, xApps, E2 terminations
with their RANs, and subscriptions replace the current ones. Other routes are
added as manual routes.`,
			flags: func(f *pflag.FlagSet) {
				f.Bool("check", false, "only report what would be done")
			},
			example: "floe import rtmgr --check rtmgr-config.yaml http://rtmgr:3800\n" +
				"floe import rtmgr rtmgr-config.yaml http://rtmgr:3800",
			run: runImportRouteManager},
	}
}

func runImportRouteManager(ctx context.Context, s *session, c *call) error {
	req := api.ImportRouteManager{Check: c.bool("check")}
	for _, from := range c.args {
		text, err := s.readRtmgr(ctx, from)
		if err != nil {
			return err
		}
		if err := nbi.Recognize(text); err != nil {
			return fmt.Errorf("%s is %w", from, err)
		}
		req.Texts = append(req.Texts, text)
	}
	done, err := s.client.ImportRouteManager(ctx, req)
	if err != nil {
		return err
	}
	for _, n := range done.Notes {
		fprintf(s.err, "note: %s\n", n)
	}
	return s.print(done, func() {
		s.printEach("found %s", done.Facts)
		s.printRouteDiff(done.Removed, done.Added, "")
		switch {
		case !done.Changed:
			s.linef("no change")
		case !done.Applied:
			s.linef("nothing was changed")
		default:
			s.linef("imported, version %d", done.Version)
		}
	})
}

// readRtmgr returns the contents of a file or, for a URL, the getdebuginfo response of a running rtmgr.
func (s *session) readRtmgr(ctx context.Context, from string) (string, error) {
	if !strings.HasPrefix(from, "http://") && !strings.HasPrefix(from, "https://") {
		text, err := s.file(from, importLimit)
		return string(textfile.Printable([]byte(text))), err
	}
	at, err := url.Parse(from)
	if err != nil {
		return "", usagef("%v", err)
	}
	if strings.Trim(at.Path, "/") == "" {
		at.Path = "/ric/v1/getdebuginfo"
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, at.String(), nil)
	if err != nil {
		return "", err
	}
	response, err := resolve.HTTPClient().Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	b, err := io.ReadAll(io.LimitReader(response.Body, importLimit+1))
	switch {
	case err != nil:
		return "", fmt.Errorf("%s: %w", at, err)
	case response.StatusCode != http.StatusOK:
		return "", fmt.Errorf("%s responded with %s", at, response.Status)
	case len(b) > importLimit:
		return "", fmt.Errorf("%s: more than %d bytes", at, importLimit)
	}
	return string(b), nil
}

// importLimit is the size limit of an rtmgr configuration or response, in bytes.
const importLimit = 16 << 20

var errNotImportable = errors.New("nothing was imported, because some items cannot be; --leave-out imports the rest")
