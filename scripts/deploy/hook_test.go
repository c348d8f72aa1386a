package deploy

import (
	"slices"
	"strings"
	"testing"

	"floe/scripts/floetest"
)

// prepareFailureRun builds the failure suite, and so downloads its modules.
func prepareFailureRun(t *testing.T) {
	t.Helper()
	run(t, "../jepsen", "--help")
}

// failureRun runs the failure suite through a hook in scripts/hooks, and keeps its report in out.
func failureRun(t *testing.T, name string, nodes httpNodes, args ...string) {
	t.Helper()
	t.Log(run(t, "../jepsen", append([]string{
		"run", "--addr", strings.Join(nodes, ","), "--hook", "../hooks/" + name, "--report", "../../out/soak-" + name,
	}, args...)...))
	nodes.await(t)
}

// checkHook checks that each fault of a hook in scripts/hooks takes effect and is undone. The ids of the three
// nodes are prefix and a number.
func checkHook(t *testing.T, name string, nodes httpNodes, prefix string) {
	t.Helper()
	hook, first, second, third := "../hooks/"+name, prefix+"1", prefix+"2", prefix+"3"
	verbs := strings.Fields(run(t, hook, "list"))
	for _, fault := range []struct {
		do, undo []string
		// answers is whether the third node still answers this machine.
		answers bool
	}{
		{do: []string{"kill", third}, undo: []string{"start", third}},
		{do: []string{"stop", third}, undo: []string{"heal"}},
		{do: []string{"power", third}, undo: []string{"start", third}},
		{do: []string{"pause", third}, undo: []string{"resume", third}},
		{do: []string{"partition", third}, undo: []string{"heal"}, answers: true},
		{do: []string{"oneway", third, first + "," + second}, undo: []string{"heal"}, answers: true},
	} {
		if !slices.Contains(verbs, fault.do[0]) {
			t.Logf("%s does not offer %s here", hook, fault.do[0])
			continue
		}
		address := run(t, hook, "address", third)
		run(t, hook, fault.do...)
		awaitUnreachable(t, nodes[0], third)
		if code, body := floetest.Get(nodes[2], "/healthz"); (code != 0) != fault.answers {
			t.Errorf("after %q, /healthz of %s: %d %s", fault.do, third, code, body)
		}
		run(t, hook, fault.undo...)
		nodes.await(t)
		if got := run(t, hook, "address", third); got != address {
			t.Errorf("after %q, the address of %s is %s, want %s", fault.undo, third, got, address)
		}
	}
	if err := try(hook, "kill", "nobody"); err == nil || !strings.Contains(err.Error(), "unknown node") {
		t.Errorf("kill nobody: %v, want an error about an unknown node", err)
	}
}
