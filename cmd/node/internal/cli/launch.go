package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/server"
	"floe/cmd/node/internal/server/iceimport"
	iceconfig "floe/transport/ice/config"
)

// launch describes one node to run: its flags, and the parts of an IceStorm service that flags cannot express.
type launch struct {
	flags       *pflag.FlagSet
	service     iceconfig.Service
	admin       *iceconfig.Admin
	icebox      bool   // floe runs in place of icebox
	moved       bool   // flags replace some of the service's endpoints
	peerAdapter string // see server.IceConfig
	olderData   bool   // see server.IceConfig
	// location is where IceStorm served, whatever flags override.
	location iceimport.Location

	config    server.Config
	temporary string // the data directory of a transient service
}

// configure builds and validates the node's Config.
func (l *launch) configure(std stdio) (err error) {
	l.config, err = startConfig(l.flags, std, func(c *server.Config) {
		c.IceService, c.IceAdmin, c.IcePeerAdapter = l.service, l.admin, l.peerAdapter
		c.IceBox, c.IceAnyHost, c.IceOlderData = l.icebox, l.anyHost(), l.olderData
	})
	if l.icebox && l.service.Transient == nil {
		l.config.IceImport = &iceimport.Source{
			Dir: l.service.Database, Instance: l.config.IceInstance, Location: l.location,
		}
	}
	return err
}

// readDatabase returns the import of the service's own database, or nil if there is none.
func (l *launch) readDatabase(ctx context.Context, log hclog.Logger) (*iceimport.Import, error) {
	contents, err := l.config.IceImport.Read(ctx)
	if contents == nil {
		return nil, err
	}
	planned, err := iceimport.Plan(ctx, contents, l.location, iceimport.Adapter{})
	if err != nil {
		return nil, fmt.Errorf("%w; %s", err, iceimport.PropertyRemedy)
	}
	planned.Log(log)
	return planned, nil
}

// open creates the node, which listens but does not serve yet.
func (l *launch) open(ctx context.Context) (*server.Node, error) {
	if err := l.config.FindReplicas(ctx); err != nil {
		return nil, err
	}
	if err := l.prepareData(); err != nil {
		return nil, err
	}
	settings := &liveSettings{flags: l.flags}
	l.config.Settings, l.config.Flags = settings, settings.withoutSecrets
	loaded := make(chan error, 1)
	go func() {
		var err error
		settings.node, err = server.New(l.config)
		loaded <- err
	}()
	// Loading a large data directory cannot be interrupted, but is safe to abandon.
	var late <-chan time.Time
	for stop := ctx.Done(); ; {
		select {
		case err := <-loaded:
			return settings.node, err
		case <-stop:
			stop, late = nil, time.After(l.config.StopTimeout)
		case <-late:
			return nil, ctx.Err()
		}
	}
}

func (s *session) announce(plan *iceconfig.Plan, launches []*launch, nodes []*server.Node) error {
	names, hints := unknownEnv(s.environ)
	for i, name := range names {
		nodes[0].Log().Warn(unknownEnvMessage+hints[i], "name", name)
	}
	logVerdicts(nodes[0].Log(), plan)
	s.json = launches[0].config.LogFormat == "json"
	for i, n := range nodes {
		logListeners(n.Log(), n.Info())
		st := startedOf(launches[i].config, n.Info())
		for _, note := range st.Notes {
			n.Log().Info("access", "note", note)
		}
		if launches[i].icebox && plan.Files != "" && len(nodes) == 1 && st.Status != "" && !n.Info().HTTPS {
			st.StatusByFile = "floe status --ice-config " + plan.Files
		}
		if err := s.printStarted(st); err != nil {
			return err
		}
		if len(plan.Ready) > 0 {
			n.AwaitRegistration()
		}
	}
	for _, name := range plan.Ready {
		fprintf(s.out, "%s ready\n", name)
	}
	return nil
}
