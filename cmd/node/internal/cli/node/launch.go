package node

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"

	"al.essio.dev/pkg/shellescape"
	"github.com/hashicorp/go-hclog"
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/icebox"
	"floe/cmd/node/internal/server"
	iceconfig "floe/transport/ice/config"
)

// launch is one node to run.
type launch struct{ *icebox.Launch }

// configure builds and validates the node's Config.
func (l launch) configure(std command.Process) (err error) {
	l.Config, err = startConfig(l.Flags, std, l.Complete)
	return err
}

func runLaunches(ctx context.Context, s *command.Session, given *pflag.FlagSet, plan *iceconfig.Plan, launches []launch) error {
	var all []*icebox.Launch
	for _, l := range launches {
		all = append(all, l.Launch)
	}
	hangups := make(chan os.Signal, 1)
	if launches[0].InPlace && !plan.IgnoreHangup { // Ice.Nohup=0 asks for a clean stop, as from icebox
		var release context.CancelFunc
		ctx, release = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer release()
	} else {
		signal.Notify(hangups, syscall.SIGHUP)
		defer signal.Stop(hangups)
	}

	// The helpers run until the nodes have stopped, which may be long after ctx is done.
	var helpers sync.WaitGroup
	defer helpers.Wait()
	running, stopped := context.WithCancel(context.WithoutCancel(ctx))
	defer stopped()
	stopping, beginStop := context.WithCancel(ctx)
	defer beginStop()
	helpers.Go(func() { extendStop(running, s, stopping.Done()) })
	reloader := newReloader(s.Process, given, plan, launches)
	var page string
	var reminder sync.WaitGroup
	defer reminder.Wait()

	return icebox.Run(ctx, icebox.Host{
		Stdout: s.Out, Stderr: s.Err, Restarted: logListeners,
		Stopped: func(left server.Undelivered) {
			reminder.Wait()
			printStopped(s, left)
		},
		Open: func(ctx context.Context, l *icebox.Launch) (*server.Node, error) {
			settings := &liveSettings{flags: l.Flags}
			node, err := openNode(ctx, l, settings)
			if err == nil {
				reloader.attach(l, settings)
			}
			return node, err
		},
		Announce: func(nodes []*server.Node) {
			announce(s, given, plan, launches, nodes)
			page = startedOf(launches[0].Config, nodes[0].Info()).Page
		},
		Notify: func(ctx context.Context, log hclog.Logger, awaitStarted func() bool, status func() string) {
			context.AfterFunc(ctx, beginStop) // a stop may also begin without a signal
			helpers.Go(func() { reloader.run(running, log, hangups) })
			if page != "" && sharesTerminal(s) {
				reminder.Go(func() { repeatPage(s, page, awaitStarted) })
			}
			notifyState(ctx, s, log, awaitStarted, status)
		},
	}, plan, all)
}

// openNode creates a node, which listens but does not serve yet.
func openNode(ctx context.Context, l *icebox.Launch, settings *liveSettings) (*server.Node, error) {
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

func announce(s *command.Session, given *pflag.FlagSet, plan *iceconfig.Plan, launches []launch, nodes []*server.Node) {
	names, hints := unknownEnv(s.Process)
	for i, name := range names {
		nodes[0].Log().Warn(unknownEnvMessage+hints[i], "name", name)
	}
	icebox.LogVerdicts(nodes[0].Log(), plan)
	s.JSON = launches[0].Config.LogFormat == "json"
	for i, n := range nodes {
		if !sharesTerminal(s) { // the summary below lists them too
			logListeners(n.Log(), n.Info())
		}
		st := startedOf(launches[i].Config, n.Info())
		for _, note := range st.Notes {
			n.Log().Info("access", "note", note)
		}
		if launches[i].InPlace && plan.Files != "" && len(nodes) == 1 && st.Status != "" && !n.Info().HTTPS {
			st.StatusByFile = "floe status --ice-config " + shellescape.Quote(plan.Files)
		}
		st.Warnings = slices.Concat(st.Warnings, ignoredKeyWarnings(given))
		printStarted(s, st)
		if len(plan.Ready) > 0 {
			n.AwaitRegistration()
		}
	}
	for _, name := range plan.Ready {
		console.Fprintf(s.Out, "%s ready\n", name)
	}
}
