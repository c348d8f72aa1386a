package deploy

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"floe/scripts/floetest/linux"
	"floe/scripts/floetest/needs"
)

// Addresses of the single-node Kubernetes. They exist only inside the isolation.
const (
	clusterDNS   = "10.99.0.53"
	podRange     = "10.244.0.0/24"
	serviceRange = "10.96.0.0/16"
)

// kubernetes is the cluster under test.
type kubernetes struct {
	kubeconfig string
	// registry is the prefix of the test's images.
	registry string
	// local is true if the test runs on the cluster's only node, where it can reach pods and signal containers.
	local bool
}

// useKubernetes returns the cluster that the user has named, or else starts one. It returns nil in the outer run of an
// isolated test.
func useKubernetes(t *testing.T) *kubernetes {
	t.Helper()
	if kubeconfig := os.Getenv("FLOE_SOAK_KUBECONFIG"); kubeconfig != "" {
		registry := os.Getenv("FLOE_SOAK_REGISTRY")
		if registry == "" {
			t.Fatal("FLOE_SOAK_KUBECONFIG requires FLOE_SOAK_REGISTRY, a registry that the cluster can pull from")
		}
		if _, err := os.Stat(kubeconfig); err != nil || !filepath.IsAbs(kubeconfig) {
			t.Fatalf("FLOE_SOAK_KUBECONFIG is %q, want the absolute path of a kubeconfig", kubeconfig)
		}
		prepareKubernetesFiles(t)
		// Nodes cache images by name, so each run needs new names.
		k := &kubernetes{kubeconfig: kubeconfig, registry: registry + "/floe-soak/" + randomName()}
		for _, i := range testImages(t) {
			i.push(t, k.registry)
		}
		return k
	}
	isolated := inIsolation(t, func() {
		for _, name := range strings.Fields(`containerd ctr runc iptables conntrack etcd coredns kubeadm kubelet
			kube-apiserver kube-controller-manager kube-scheduler kube-proxy`) {
			needs.Tool(t, name)
		}
		prepareKubernetesFiles(t)
	})
	if !isolated {
		return nil
	}
	dir := scratch(t)
	t.Setenv("HOME", dir) // for the caches of kubectl and Helm
	k := &kubernetes{kubeconfig: dir + "/super-admin.conf", registry: "localhost", local: true}
	k.startControlPlane(t, dir)
	k.startNode(t, dir)
	k.addVolumes(t, dir)
	return k
}

func randomName() string { return strings.ToLower(rand.Text()[:6]) }

func (k *kubernetes) kubectl(args ...string) *exec.Cmd {
	return exec.Command("kubectl", append([]string{"--kubeconfig", k.kubeconfig}, args...)...)
}

func (k *kubernetes) apply(t *testing.T, manifest string) {
	t.Helper()
	cmd := k.kubectl("apply", "-f", "-")
	cmd.Stdin = strings.NewReader(manifest)
	_, err := output(cmd)
	must(t, err)
}

func (k *kubernetes) awaitCommand(t *testing.T, args ...string) {
	t.Helper()
	patiently(t, func() error {
		_, err := output(k.kubectl(args...))
		return err
	})
}

func ctr(t *testing.T, args ...string) {
	t.Helper()
	run(t, "ctr", append([]string{"--address", "/run/containerd/containerd.sock", "--namespace", "k8s.io"}, args...)...)
}

// startControlPlane runs its programs as plain processes, which all use the administrator's kubeconfig.
func (k *kubernetes) startControlPlane(t *testing.T, dir string) {
	t.Helper()
	pki := dir + "/pki"
	// Without a version, kubeadm would look up the latest one on the internet.
	version := strings.TrimSpace(run(t, "kubeadm", "version", "-o", "short"))
	common := []string{"--cert-dir", pki, "--kubernetes-version", version, "--apiserver-advertise-address", isolationIP}
	phase := func(args ...string) { run(t, "kubeadm", slices.Concat([]string{"init", "phase"}, args, common)...) }
	phase("certs", "all", "--service-cidr", serviceRange)
	phase("kubeconfig", "super-admin", "--kubeconfig-dir", dir)

	daemon(t, "etcd", "--data-dir", dir+"/etcd", "--unsafe-no-fsync")
	daemon(t, "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--advertise-address="+isolationIP,
		"--service-cluster-ip-range="+serviceRange, "--authorization-mode=RBAC", "--client-ca-file="+pki+"/ca.crt",
		"--tls-cert-file="+pki+"/apiserver.crt", "--tls-private-key-file="+pki+"/apiserver.key",
		"--kubelet-client-certificate="+pki+"/apiserver-kubelet-client.crt",
		"--kubelet-client-key="+pki+"/apiserver-kubelet-client.key", "--kubelet-preferred-address-types=InternalIP",
		"--service-account-issuer=https://kubernetes.default.svc", "--service-account-key-file="+pki+"/sa.pub",
		"--service-account-signing-key-file="+pki+"/sa.key")
	k.awaitCommand(t, "get", "--raw", "/readyz")
	// An overloaded machine must not make the only node count as lost.
	daemon(t, "kube-controller-manager", "--kubeconfig", k.kubeconfig, "--leader-elect=false", "--secure-port=0",
		"--node-monitor-grace-period=10m")
	daemon(t, "kube-scheduler", "--kubeconfig", k.kubeconfig, "--leader-elect=false", "--secure-port=0")
}

func (k *kubernetes) startNode(t *testing.T, dir string) {
	t.Helper()
	run(t, "ip", "address", "add", clusterDNS+"/24", "dev", "host0")
	run(t, "ip", "route", "add", serviceRange, "dev", "host0")
	write(t, dir, "cni/pods.conflist", fmt.Sprintf(`{"cniVersion": "0.4.0", "name": "pods", "plugins": [
		{"type": "ptp", "ipam": {"type": "host-local", "subnet": %q, "routes": [{"dst": "0.0.0.0/0"}]}}]}`, podRange))
	daemon(t, "containerd", "--config", write(t, dir, "containerd.toml", fmt.Sprintf(`version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "%s/tools:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {bin_dir = "/usr/lib/cni", conf_dir = "%s/cni"}
`, k.registry, dir)))
	eventually(t, func() error {
		_, err := os.Stat("/run/containerd/containerd.sock")
		return err
	})
	for _, i := range testImages(t) {
		i.load(t, k.registry)
	}

	// The kubelet sets these for the whole machine unless they already have its values. Show it private files instead.
	settings := map[string]string{"vm/overcommit_memory": "1", "kernel/panic": "10", "kernel/panic_on_oops": "1"}
	for name, value := range settings {
		must(t, linux.Bind(write(t, dir, "sys/"+name, value+"\n"), "/proc/sys/"+name))
	}
	daemon(t, "kubelet", "--kubeconfig", k.kubeconfig, "--node-ip", isolationIP, "--config",
		write(t, dir, "kubelet.yaml", fmt.Sprintf(`
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {x509: {clientCAFile: %s/pki/ca.crt}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupDriver: cgroupfs
failSwapOn: false
failCgroupV1: false
oomScoreAdj: 0
maxOpenFiles: 20000
imageGCHighThresholdPercent: 100
evictionHard: {nodefs.available: 100Mi}
clusterDomain: cluster.local
clusterDNS: [%s]
`, dir, clusterDNS)))
	daemon(t, "kube-proxy", "--kubeconfig", k.kubeconfig, "--cluster-cidr", podRange, "--oom-score-adj=0",
		"--conntrack-max-per-core=0", "--conntrack-tcp-timeout-established=0", "--conntrack-tcp-timeout-close-wait=0")
	// The 30 s are kubeadm's defaults, with which a new cluster's pods wait for their names.
	daemon(t, "coredns", "-conf", write(t, dir, "Corefile", fmt.Sprintf(`.:53 {
	bind %s
	kubernetes cluster.local {
		kubeconfig %s kubernetes-super-admin@kubernetes
		ttl 30
	}
	forward . %s
	cache 30
}
`, clusterDNS, k.kubeconfig, isolationIP)))
	k.awaitCommand(t, "wait", "--for=condition=Ready", "node/isolated")
}

// addVolumes adds a default storage class with enough local volumes. It admits larger claims, but nothing grows.
func (k *kubernetes) addVolumes(t *testing.T, dir string) {
	t.Helper()
	var manifest strings.Builder
	manifest.WriteString(`apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
`)
	for i := range 40 {
		path := fmt.Sprint(dir, "/volume-", i)
		must(t, os.Mkdir(path, 0o755))
		fmt.Fprintf(&manifest, `---
apiVersion: v1
kind: PersistentVolume
metadata: {name: %s}
spec:
  storageClassName: local
  capacity: {storage: 20Gi}
  accessModes: [ReadWriteOnce]
  local: {path: %s}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
`, filepath.Base(path), path)
	}
	k.apply(t, manifest.String())
}
