package cli

import (
	"context"
	"time"

	"floe/cmd/node/internal/icebox"
	"floe/cmd/node/internal/server"
	iceconfig "floe/transport/ice/config"
)

// launch is one node to run.
type launch struct{ *icebox.Launch }

// configure builds and validates the node's Config.
func (l launch) configure(std stdio) (err error) {
	l.Config, err = startConfig(l.Flags, std, l.Complete)
	return err
}

func (s *session) runLaunches(ctx context.Context, plan *iceconfig.Plan, launches []launch) error {
	var all []*icebox.Launch
	for _, l := range launches {
		all = append(all, l.Launch)
	}
	return icebox.Run(ctx, icebox.Host{
		Stdout: s.out, Stderr: s.err, Open: openNode, Notify: s.notifyState, Stopped: s.printStopped,
		Restarted: logListeners,
		Announce:  func(nodes []*server.Node) error { return s.announce(plan, launches, nodes) },
	}, plan, all)
}

// openNode creates a node, which listens but does not serve yet.
func openNode(ctx context.Context, l *icebox.Launch) (*server.Node, error) {
	settings := &liveSettings{flags: l.Flags}
	l.Config.Settings, l.Config.Flags = settings, settings.withoutSecrets
	loaded := make(chan error, 1)
	go func() {
		var err error
		settings.node, err = server.New(l.Config)
		loaded <- err
	}()
	// Loading a large data directory cannot be interrupted, but is safe to abandon.
	var late <-chan time.Time
	for stop := ctx.Done(); ; {
		select {
		case err := <-loaded:
			return settings.node, err
		case <-stop:
			stop, late = nil, time.After(l.Config.StopTimeout)
		case <-late:
			return nil, ctx.Err()
		}
	}
}

func (s *session) announce(plan *iceconfig.Plan, launches []launch, nodes []*server.Node) error {
	names, hints := unknownEnv(s.environ)
	for i, name := range names {
		nodes[0].Log().Warn(unknownEnvMessage+hints[i], "name", name)
	}
	icebox.LogVerdicts(nodes[0].Log(), plan)
	s.json = launches[0].Config.LogFormat == "json"
	for i, n := range nodes {
		logListeners(n.Log(), n.Info())
		st := startedOf(launches[i].Config, n.Info())
		for _, note := range st.Notes {
			n.Log().Info("access", "note", note)
		}
		if launches[i].InPlace && plan.Files != "" && len(nodes) == 1 && st.Status != "" && !n.Info().HTTPS {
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
