package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// spareTaint is the taint and the label of every machine but the first, so that a test can kill them.
const spareTaint = "spare"

// machine is a Kubernetes node in a zone of its own: a kubelet, a containerd and local volumes. All machines share the
// isolation's network.
type machine struct {
	name, dir, pods string
	kubelet         *exec.Cmd
}

func (k *kubernetes) startMachine(t *testing.T, number int) *machine {
	t.Helper()
	m := &machine{name: fmt.Sprint("machine-", number), pods: fmt.Sprintf(k.network.machinePods, number)}
	m.dir = k.engineDir + "/" + m.name
	m.startContainerd(t, k)
	config := write(t, m.dir, "kubelet.yaml", fmt.Sprintf(`
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {x509: {clientCAFile: %s/pki/ca.crt}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
containerRuntimeEndpoint: unix://%s/containerd.sock
podLogsDir: %[2]s/logs
port: %d
healthzPort: 0
cgroupDriver: cgroupfs
# Otherwise each kubelet would remove the cgroups of the others' pods.
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
failCgroupV1: false
oomScoreAdj: 0
maxOpenFiles: 20000
imageGCHighThresholdPercent: 100
evictionHard: {nodefs.available: 100Mi}
clusterDomain: cluster.local
clusterDNS: [%q]
`, k.engineDir, m.dir, 10300+number, k.network.dns))
	args := []string{"--kubeconfig", k.kubeconfig, "--config", config, "--node-ip", k.network.host,
		"--hostname-override", m.name, "--root-dir", m.dir + "/kubelet", "--cert-dir", m.dir + "/pki",
		"--node-labels=topology.kubernetes.io/zone=" + m.name,
		"--housekeeping-interval=1m"} // each kubelet measures the containers of all machines
	volumes := 150 // for all subtests together, because a released volume is not used again
	if number > 0 {
		args = append(args, "--node-labels="+spareTaint+"=", "--register-with-taints="+spareTaint+":NoSchedule")
		volumes = 6
	}
	m.kubelet = daemon(t, "kubelet", args...)
	m.addVolumes(t, k, volumes)
	k.awaitCommand(t, "wait", "--for=condition=Ready", "node/"+m.name)
	return m
}

func (m *machine) startContainerd(t *testing.T, k *kubernetes) {
	t.Helper()
	write(t, m.dir, "cni/pods.conflist", fmt.Sprintf(`{"cniVersion": "0.4.0", "name": %q, "plugins": [
		{"type": "ptp", "ipam": {"type": "host-local", "subnet": %q, "routes": [{"dst": %q}]}}]}`,
		m.name, m.pods, k.network.everywhere))
	daemon(t, "containerd", "--root", m.dir+"/containerd", "--state", "/run/"+m.name, "--address", m.dir+"/containerd.sock",
		"--config", write(t, m.dir, "containerd.toml", fmt.Sprintf(`version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "%s/tools:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {bin_dir = "/usr/lib/cni", conf_dir = "%s/cni"}
`, k.registry, m.dir)))
	eventually(t, func() error {
		_, err := os.Stat(m.dir + "/containerd.sock")
		return err
	})
	for _, i := range testImages(t) {
		i.load(t, m, k.registry)
	}
}

func (m *machine) addVolumes(t *testing.T, k *kubernetes, count int) {
	t.Helper()
	var manifest strings.Builder
	for i := range count {
		path := fmt.Sprint(m.dir, "/volume-", i)
		must(t, os.Mkdir(path, 0o755))
		fmt.Fprintf(&manifest, `---
apiVersion: v1
kind: PersistentVolume
metadata: {name: %s-%d}
spec:
  storageClassName: local
  capacity: {storage: 20Gi}
  accessModes: [ReadWriteOnce]
  local: {path: %s}
  nodeAffinity:
    required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [%[1]s]}]}]}
`, m.name, i, path)
	}
	k.apply(t, manifest.String())
}

func (m *machine) ctr(t *testing.T, args ...string) string {
	t.Helper()
	return run(t, "ctr", append([]string{"--address", m.dir + "/containerd.sock", "--namespace", "k8s.io"}, args...)...)
}

// powerOff silences the machine's pods, and kills them and the kubelet.
func (m *machine) powerOff(t *testing.T) {
	t.Helper()
	must(t, m.kubelet.Process.Kill())
	run(t, "iptables", "--wait", "--table", "raw", "--insert", "PREROUTING", "-s", m.pods, "-j", "DROP")
	for task := range strings.FieldsSeq(m.ctr(t, "tasks", "list", "--quiet")) {
		m.ctr(t, "tasks", "kill", "--signal", "SIGKILL", task)
	}
}
