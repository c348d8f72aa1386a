package monitor

import (
	"encoding/json"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/transport/http/api"
)

func TestCommandsEscapeUserText(t *testing.T) {
	const name, shown = "x\nB\x1b[31m\u009b\u202e", `x\nB\u001b[31m\u009b\u202e`
	_, address := clitest.StartNode(t)
	floe := func(args ...string) string {
		_, stdout, stderr := clitest.RunAt(address, append(args, "--timeout", "60s")...)
		return stdout + stderr
	}
	floe("create", "A", name)
	floe("link", "A", name)
	floe("meid", "set", "a:1", "m\u202e")
	for _, args := range [][]string{
		{"topics"}, {"topics", "--wide"}, {"links"}, {"history"}, {"subscribers"}, {"subscribers", name}, {"trace", "topic", "A"}, {"meid", "list"},
		{"graph"}, {"graph", "--format", "dot"}, {"graph", "--format", "mermaid"}, {"create", name}, {"meid", "owner", "n\u202e"},
	} {
		if got := floe(args...); strings.ContainsAny(got, "\x1b\u009b\u202e") || strings.Contains(got, "x\nB") || !strings.Contains(got, "u202e") {
			t.Errorf("%q: %q", args, got)
		}
	}
	if got := floe("topics"); got != "A\n"+shown+"\n" {
		t.Errorf("topics: %q", got)
	}
	var exact []api.Topic
	if err := json.Unmarshal([]byte(floe("topics", "--json")), &exact); err != nil || exact[1].Name != name {
		t.Errorf("JSON: %v, %v", exact, err)
	}
	top := topRates{Problems: []string{name}, Topics: []topicRate{{Name: name}}, Links: []linkRate{{From: name, To: name}}, Endpoints: []endpointRate{{Name: name}}}
	if got := top.text(); strings.Count(got, shown) != 5 {
		t.Errorf("top: %q", got)
	}
}
