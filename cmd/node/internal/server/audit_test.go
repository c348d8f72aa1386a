package server

import (
	"errors"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest"
	"floe/scripts/floetest/syncbuf"
	"floe/transport/http/transient"
	iceconfig "floe/transport/ice/config"
)

func TestRegistrationThatKeepsAnEarlierProcessIsAudited(t *testing.T) {
	var log syncbuf.Buffer
	config := singleNodeConfig(t, map[string]string{"peer": ":0"})
	config.LogOutput = &log
	n := runConfiguredNode(t, config)

	registration := fsm.UpdateApps{Register: []fsm.RegisterApp{{Name: "kpi:4560@earlier:4561"}, {Name: "kpi:4560"}}}
	for _, op := range []fsm.Op{fsm.UpdateApps{}, registration} {
		floetest.Eventually(t, floetest.Patience, func() error {
			_, err := n.audited().Propose(t.Context(), op, "rtg client")
			return err
		})
	}

	var lines []string
	for line := range strings.Lines(log.String()) {
		if strings.Contains(line, `from="rtg client"`) {
			lines = append(lines, line)
		}
	}
	if len(lines) != 1 || !strings.Contains(lines[0], "register app") || strings.Contains(lines[0], "earlier") {
		t.Errorf("audit lines = %q, want one of the application that has requested", lines)
	}
}

func TestTransientNodeRefusesAndAuditsWhatItWouldForget(t *testing.T) {
	var log syncbuf.Buffer
	config := singleNodeConfig(t, map[string]string{"peer": ":0"})
	config.LogOutput = &log
	config.IceService.Transient = &iceconfig.Entry{}
	n := runConfiguredNode(t, config)

	_, err := n.audited().Propose(t.Context(), fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}}, "client")
	if !errors.Is(err, transient.ErrTransient) || !strings.Contains(log.String(), "outcome=refused") {
		t.Errorf("got %v, with the log:\n%s", err, log.String())
	}
}
