package deploy

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/transport/http/api"
)

// namespace is a Kubernetes namespace for one release of the chart, with a pod for clients.
type namespace struct {
	// kubernetes has a kubeconfig whose context selects this namespace.
	kubernetes
	t    *testing.T
	name string
	// dir is where the page's commands run. It has a copy of the chart.
	dir string
	ice *iceStream
}

// patiently is like eventually, for checks that are too expensive to repeat quickly.
func patiently(t *testing.T, ok func() error) {
	t.Helper()
	floetest.Eventually(t, 5*time.Minute, func() error {
		err := ok()
		if err != nil {
			time.Sleep(2 * time.Second)
		}
		return err
	})
}

func (k *kubernetes) newNamespace(t *testing.T) *namespace {
	t.Helper()
	n := &namespace{kubernetes: *k, t: t, name: "floe-soak-" + randomName(), dir: t.TempDir()}
	config := n.must("config", "view", "--minify", "--flatten")
	n.kubeconfig = filepath.Join(n.dir, "kubeconfig")
	must(t, os.WriteFile(n.kubeconfig, []byte(config), 0o600))
	n.must("config", "set-context", "--current", "--namespace", n.name)
	n.must("create", "namespace", n.name)
	t.Cleanup(func() {
		if t.Failed() {
			n.logState()
		}
		n.must("delete", "namespace", n.name, "--wait=false")
	})
	n.enforce("restricted")
	n.copyChart(chart, "scripts/deploy/helm/floe")
	n.awaitCommand(t, "get", "serviceaccount", "default")
	n.apply(t, fmt.Sprintf(`apiVersion: v1
kind: Pod
metadata: {name: tools}
spec:
  automountServiceAccountToken: false
  enableServiceLinks: false
  terminationGracePeriodSeconds: 1
  securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: tools
      image: %s/tools:1
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
`, n.registry))
	n.must("wait", "--for=condition=Ready", "pod/tools", "--timeout=5m")
	return n
}

// copyChart lowers the requests and lengthens the election timeout, so that all releases fit on one small node.
func (n *namespace) copyChart(from, to string) {
	to = filepath.Join(n.dir, to)
	must(n.t, os.CopyFS(to, os.DirFS(from)))
	edits := strings.NewReplacer("cpu: 250m", "cpu: 20m", "memory: 512Mi", "memory: 64Mi",
		"extraArgs: []", "extraArgs: [--timing=wan]")
	write(n.t, to, "values.yaml", edits.Replace(read(n.t, to, "values.yaml")))
}

func (n *namespace) enforce(podSecurityLevel string) {
	n.t.Helper()
	n.must("label", "--overwrite", "namespace", n.name, "pod-security.kubernetes.io/enforce="+podSecurityLevel)
}

func (n *namespace) logState() {
	for _, args := range []string{
		"get pods,pvc,pdb -o wide", "get events --field-selector type=Warning",
		"logs -l app.kubernetes.io/instance=floe --all-containers --prefix --ignore-errors --tail=15 --max-log-requests=20",
	} {
		text, _ := n.kubectl(strings.Fields(args)...).CombinedOutput() // the output includes any error
		n.t.Logf("kubectl %s:\n%s", args, text)
	}
}

// step runs a subtest, and ends the parent if it fails, since later steps need a healthy release.
func (n *namespace) step(name string, test func(*testing.T, *namespace)) {
	n.t.Helper()
	if !n.t.Run(name, func(t *testing.T) {
		inner := *n
		inner.t = t
		test(t, &inner)
	}) {
		n.t.FailNow()
	}
}

func (n *namespace) try(args ...string) (string, error) { return output(n.kubectl(args...)) }

func (n *namespace) must(args ...string) string {
	n.t.Helper()
	stdout, err := n.try(args...)
	must(n.t, err)
	return stdout
}

func (n *namespace) floe(pod string, args ...string) (string, error) {
	return n.try(append([]string{"exec", pod, "-c", "floe", "--", "floe"}, args...)...)
}

func (n *namespace) mustFloe(pod string, args ...string) string {
	n.t.Helper()
	stdout, err := n.floe(pod, args...)
	must(n.t, err)
	return stdout
}

func (n *namespace) get(object, path string) string {
	n.t.Helper()
	return n.must("get", object, "-o", "jsonpath="+path)
}

// shellSetup returns the commands that point a shell at this namespace. They also end the page's endless loops.
func (n *namespace) shellSetup() string {
	helm, err := filepath.Abs("../../out/helm/bin")
	must(n.t, err)
	return fmt.Sprintf(`unset "${!HELM_KUBE@}" HELM_NAMESPACE
export KUBECONFIG='%s' NAMESPACE=%s REGISTRY='%s' PATH='%s':"$PATH":'%s'
sleep() { ((SECONDS < 300)) || exit 1; command sleep "$@"; }
`, n.kubeconfig, n.name, n.registry, kubernetesFiles("bin"), helm)
}

// page opens a section of kubernetes.md.
func (n *namespace) page(heading string) *manual {
	n.t.Helper()
	return n.section("kubernetes.md", heading)
}

func (n *namespace) section(page, heading string) *manual {
	n.t.Helper()
	m := openManual(n.t, page, heading, n.dir)
	m.exports = n.shellSetup()
	return m
}

func (n *namespace) shell(command string) (string, error) {
	cmd := exec.Command("bash", "-euo", "pipefail", "-c", n.shellSetup()+command)
	cmd.Dir = n.dir
	return output(cmd)
}

func (n *namespace) mustShell(command string) {
	n.t.Helper()
	_, err := n.shell(command)
	must(n.t, err)
}

func (n *namespace) upgrade(flags string) {
	n.t.Helper()
	n.mustShell("helm upgrade floe scripts/deploy/helm/floe --reuse-values " + flags)
}

// pods returns the name and UID of each floe pod, one per line.
func (n *namespace) pods() string {
	n.t.Helper()
	return n.must("get", "pods", "-l", "app.kubernetes.io/name=floe", "--no-headers",
		"-o", "custom-columns=:.metadata.name,:.metadata.uid,:.metadata.deletionTimestamp")
}

// wantPods fails if a pod of before, a result of pods, has been stopped or replaced. It ignores the pods in except.
func (n *namespace) wantPods(before string, except ...string) {
	n.t.Helper()
	now := strings.Join(strings.Fields(n.pods()), " ")
	for line := range strings.Lines(before) {
		if fields := strings.Fields(line); !slices.Contains(except, fields[0]) {
			wantText(n.t, "the list of running pods", now, strings.Join(fields, " "))
		}
	}
}

// awaitRollout waits until the pods are up to date and ready.
func (n *namespace) awaitRollout() {
	n.t.Helper()
	n.must("rollout", "status", "statefulset/floe", "--timeout=6m")
}

// awaitVoters waits until count pods are up to date, ready and the voters of a cluster that has no problem. It returns
// the cluster's id.
func (n *namespace) awaitVoters(count int) string {
	n.t.Helper()
	var s api.Status
	patiently(n.t, func() error {
		if pods := n.pods(); strings.Count(pods, "<none>") != count || strings.Count(pods, "\n") != count {
			return fmt.Errorf("want %d pods that are not terminating:\n%s", count, pods)
		}
		n.awaitRollout()
		text, err := n.floe("floe-0", "status", "--json")
		if err != nil {
			return err
		}
		s = api.Status{}
		must(n.t, json.Unmarshal([]byte(text), &s))
		if len(s.Members) != count || floetest.Voters(s) != count || len(s.Problems) > 0 {
			return fmt.Errorf("members are %v, want %d voters; problems: %q", floetest.Roles(s), count, s.Problems)
		}
		return nil
	})
	return s.ClusterID
}

func (n *namespace) awaitLog(pod, text string) {
	n.t.Helper()
	patiently(n.t, func() error {
		log, err := n.try("logs", pod, "-c", "floe")
		if err == nil && !strings.Contains(log, text) {
			return fmt.Errorf("%s has not logged %q", pod, text)
		}
		return err
	})
}

// wantTopic checks that a pod's replica has the topic that the Ice clients use.
func (n *namespace) wantTopic(pod string) {
	n.t.Helper()
	topics, err := n.floe(pod, "topics")
	must(n.t, err)
	wantText(n.t, "the topics of "+pod, "\n"+topics, "\nA\n")
}

// startIce creates the topic A and starts Ice clients in the pod tools.
func (n *namespace) startIce() {
	n.t.Helper()
	_, err := n.floe("floe-0", "create", "A")
	must(n.t, err)
	clients := n.iceClients("A")
	// The Service and the names of the pods work only some time after the pods are ready, and the clients try once.
	n.awaitCommand(n.t, "exec", "tools", "--", "icepeer", "admin", "subscribers", "A",
		"--manager", "IceStorm/TopicManager:"+clients.endpoints)
	n.ice = startIceStream(n.t, clients)
	wantText(n.t, "the publisher's proxy", n.ice.publisherProxy(), ".floe-peers."+n.name)
}

// startIceAt runs this namespace's Ice clients on a new topic of the release in another namespace.
func (n *namespace) startIceAt(release *namespace, topic string) {
	n.t.Helper()
	clients := n.iceClients(topic)
	clients.endpoints = release.iceClients(topic).endpoints
	release.mustFloe("floe-0", "create", topic)
	n.ice = startIceStream(n.t, clients)
}

func (n *namespace) iceClients(topic string) iceClients {
	return iceClients{
		topic: topic, endpoints: "tcp -p 10000 -h floe." + n.name, subscriberHost: n.get("pod/tools", "{.status.podIP}"),
		command: func(_ string, argv []string) *exec.Cmd {
			// Calls that time out before the connection does would keep a connection to a dead machine open.
			argv = append(argv, "--timeout", "30000", "--Ice.Default.EndpointSelection=Ordered")
			return n.kubectl(append([]string{"exec", "-i", "tools", "--", "icepeer"}, argv[1:]...)...)
		},
	}
}

// podEndpoint returns the Ice endpoint of one pod. A publisher that starts there stays there, because a pod names itself
// first in the proxies that it returns.
func (n *namespace) podEndpoint(pod string) string {
	return fmt.Sprintf("tcp -p 10000 -h %q", n.get("pod/"+pod, "{.status.podIP}"))
}

// cutOff drops the traffic between a pod and the other nodes. Its probes and clients still reach it.
func (n *namespace) cutOff(pod string) {
	n.t.Helper()
	n.nft(pod, `add table inet cut; add chain inet cut in { type filter hook input priority 0; }; `+
		`add rule inet cut in meta l4proto { 6, 17 } th dport 7400 drop; `+
		`add rule inet cut in meta l4proto { 6, 17 } th sport 7400 drop`)
	patiently(n.t, func() error {
		if _, err := n.floe(pod, "ready"); err == nil {
			return errors.New(pod + " still has a leader")
		}
		return nil
	})
}

func (n *namespace) reconnect(pod string) {
	n.t.Helper()
	n.nft(pod, "delete table inet cut")
}

// nft changes the firewall of a pod's own network from a debug container.
func (n *namespace) nft(pod, rules string) {
	n.t.Helper()
	name := "nft-" + randomName()
	asRoot := write(n.t, n.dir, "root.json", `{"securityContext": {"runAsUser": 0, "runAsNonRoot": false}}`)
	n.enforce("privileged")
	n.must("debug", pod, "--container", name, "--image", n.registry+"/tools:1", "--profile=netadmin",
		"--custom", asRoot, "--", "nft", rules)
	n.enforce("restricted")
	exitCode := fmt.Sprintf(`{.status.ephemeralContainerStatuses[?(@.name=="%s")].state.terminated.exitCode}`, name)
	n.must("wait", "pod/"+pod, "--for=jsonpath="+exitCode, "--timeout=3m")
	if code := n.get("pod/"+pod, exitCode); code != "0" {
		n.t.Fatalf("nft exited with %s: %s", code, n.must("logs", pod, "-c", name))
	}
}

// changeLoop creates a topic every second from the pod tools.
type changeLoop struct {
	t    *testing.T
	mu   sync.Mutex
	done int
	// refused holds the errors that show a lost majority. unreached counts the calls that reached no node.
	refused   []string
	unreached int
}

// startChanges starts a changeLoop that calls host. At the end of the test, no change must have lacked a quorum.
func (n *namespace) startChanges(host string, flags ...string) *changeLoop {
	n.t.Helper()
	const script = `while read -t 1; (($? > 128)); do text=$(floe create "t$SRANDOM" "$@" 2>&1); echo $? $text; done`
	cmd := n.kubectl(append([]string{"exec", "-i", "tools", "--", "bash", "-c", script, "-", "--addr", host + ":7480"},
		flags...)...)
	stdin, err := cmd.StdinPipe()
	must(n.t, err)
	stdout, err := cmd.StdoutPipe()
	must(n.t, err)
	must(n.t, cmd.Start())
	c := &changeLoop{t: n.t}
	var reading sync.WaitGroup
	reading.Go(func() {
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			c.record(lines.Text())
		}
	})
	n.t.Cleanup(func() {
		stdin.Close()
		reading.Wait()
		must(n.t, cmd.Wait())
		n.t.Logf("changes: %d done, %d refused, %d reached no node", c.done, len(c.refused), c.unreached)
		if len(c.refused) > 0 {
			n.t.Errorf("changes failed:\n%s", strings.Join(c.refused, "\n"))
		}
	})
	c.await(1)
	return c
}

func (c *changeLoop) record(line string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	code, text, _ := strings.Cut(line, " ")
	switch exit, _ := strconv.Atoi(code); {
	case code == "0":
		c.done++
	case exit == api.ExitUnreachable && !strings.Contains(text, "quorum"): // a Service lags behind its pods
		c.unreached++
	default:
		c.refused = append(c.refused, time.Now().Format(time.TimeOnly)+" "+line)
	}
}

// await waits until count more changes have succeeded.
func (c *changeLoop) await(count int) {
	c.t.Helper()
	c.mu.Lock()
	want := c.done + count
	c.mu.Unlock()
	eventually(c.t, func() error {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.done < want {
			return fmt.Errorf("changes done = %d, want %d; %d reached no node; refused: %q",
				c.done, want, c.unreached, c.refused)
		}
		return nil
	})
}
