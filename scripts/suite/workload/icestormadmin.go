package workload

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"floe/scripts/floetest/linux"
	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/ice"
)

// adminPace is how often an icestormadmin is started at each node.
const adminPace = 1500 * time.Millisecond

// adminWorker changes the graph through ZeroC's icestormadmin, with one process for each operation.
type adminWorker struct {
	graph   *Graph
	node    Node
	process string
	random  *rand.Rand
	topics  []string // topics whose creation was acknowledged
}

func (a *adminWorker) step() {
	switch roll := a.random.IntN(10); {
	case roll < 5 || len(a.topics) < 2:
		a.create()
	case roll < 6:
		a.destroy()
	default:
		a.link()
	}
}

func (a *adminWorker) create() {
	name := a.graph.pool.fresh("admin")
	if a.do("create", name, nil, "create "+a.node.Prefix+name) {
		a.topics = append(a.topics, name)
	}
}

func (a *adminWorker) destroy() {
	if name, ok := take(&a.topics, a.random); ok {
		a.do("destroy", name, nil, "destroy "+a.node.Prefix+name)
	}
}

func (a *adminWorker) link() {
	from, to := a.topics[a.random.IntN(len(a.topics))], a.topics[a.random.IntN(len(a.topics))]
	cost := int32(a.random.IntN(20) - 5)
	key := from + ">" + to
	if a.graph.pool.first(key) {
		command := fmt.Sprintf("link %s %s %d", a.node.Prefix+from, a.node.Prefix+to, cost)
		a.do("link", key, &history.Value{Cost: cost}, command)
	}
}

// do runs one command and records its outcome.
func (a *adminWorker) do(function, key string, v *history.Value, command string) bool {
	p := a.graph.Log.Invoke(a.process, a.node.Name, function, key, v)
	text, err := a.run(command)
	switch {
	case err == nil && text == "":
		p.OK(nil)
		return true
	case refusedByAdmin(text):
		p.Fail(text)
	default:
		p.Info(strings.TrimSpace(fmt.Sprintf("%s %v", text, err)))
	}
	return false
}

// run runs icestormadmin and returns its output, which is empty on success.
func (a *adminWorker) run(command string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), check.AdminLimit) // let an operation in flight outlive the run
	defer cancel()
	proxy := fmt.Sprintf(`%s/TopicManager:tcp -h "%s" -p %d`, cmp.Or(a.node.Instance, ice.Manager.Category),
		a.node.IceHost, a.node.IcePort)
	cmd := exec.CommandContext(ctx, a.graph.Admin, "--IceStormAdmin.TopicManager.Default="+proxy, "-e", command)
	cmd.SysProcAttr = linux.SignalWithParent(&syscall.SysProcAttr{}, syscall.SIGKILL)
	cmd.WaitDelay = check.AdminLimit
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// refusedByAdmin reports whether icestormadmin's output proves that the change had no effect. After "couldn't reach",
// it may have been applied, unless the connection was refused. icestormadmin first looks topics up in the node's local
// replica, so a refusal is no evidence about the current state.
func refusedByAdmin(text string) bool {
	if strings.Contains(text, "couldn't reach") {
		return strings.Contains(text, "ConnectionRefused")
	}
	return strings.HasPrefix(text, "error: ") || strings.HasPrefix(text, "warning: ")
}
