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

// network holds the addresses of a Kubernetes. They exist only inside the isolation.
type network struct {
	host, dns, services, pods, everywhere string
	// machinePods is the format of one machine's part of pods.
	machinePods string
}

var (
	ipv4 = network{host: isolationIP, dns: "10.99.0.53", services: "10.96.0.0/16",
		pods: "10.244.0.0/16", machinePods: "10.244.%d.0/24", everywhere: "0.0.0.0/0"}
	ipv6 = network{host: "fd00:99::1", dns: "fd00:99::53", services: "fd00:96::/112",
		pods: "fd00:244::/48", machinePods: "fd00:244:0:%d::/64", everywhere: "::/0"}
)

// kubernetes is the cluster under test.
type kubernetes struct {
	kubeconfig string
	// registry is the prefix of the test's images.
	registry string
	// local is true if the test runs on the cluster's host, where it can reach pods and signal containers.
	local bool
	// A local cluster has its files in engineDir. Pods run on its first machine unless they tolerate spareTaint.
	engineDir string
	network   network
	first     *machine
}

// useKubernetes returns the cluster that the user has named, or else starts one. It returns nil in the outer run of an
// isolated test.
func useKubernetes(t *testing.T, addresses network) *kubernetes {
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
			kube-apiserver kube-controller-manager kube-scheduler kube-proxy kube-router ipset`) {
			needs.Tool(t, name)
		}
		prepareKubernetesFiles(t)
	})
	if !isolated {
		return nil
	}
	dir := scratch(t)
	t.Setenv("HOME", dir) // for the caches of kubectl and Helm
	k := &kubernetes{kubeconfig: dir + "/super-admin.conf", registry: "localhost", local: true,
		engineDir: dir, network: addresses}
	for _, address := range []string{addresses.host, addresses.dns} {
		run(t, "ip", "address", "add", address, "dev", "lo")
	}
	run(t, "ip", "route", "add", addresses.services, "dev", "host0")
	k.startControlPlane(t, dir)
	k.startServices(t, dir)
	hideKernelSettings(t, dir)
	k.apply(t, storageClass)
	k.first = k.startMachine(t, 0)
	return k
}

// ownKubernetes is useKubernetes for a test that cannot run on the user's cluster.
func ownKubernetes(t *testing.T, addresses network) *kubernetes {
	t.Helper()
	needs.Soak(t, "kubernetes")
	if os.Getenv("FLOE_SOAK_KUBECONFIG") != "" {
		t.Skip("needs its own cluster")
	}
	return useKubernetes(t, addresses)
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

// startControlPlane runs its programs as plain processes, which all use the administrator's kubeconfig.
func (k *kubernetes) startControlPlane(t *testing.T, dir string) {
	t.Helper()
	pki := dir + "/pki"
	// Without a version, kubeadm would look up the latest one on the internet.
	version := strings.TrimSpace(run(t, "kubeadm", "version", "-o", "short"))
	common := []string{"--cert-dir", pki, "--kubernetes-version", version, "--apiserver-advertise-address", k.network.host}
	phase := func(args ...string) { run(t, "kubeadm", slices.Concat([]string{"init", "phase"}, args, common)...) }
	phase("certs", "all", "--service-cidr", k.network.services)
	phase("kubeconfig", "super-admin", "--kubeconfig-dir", dir)

	daemon(t, "etcd", "--data-dir", dir+"/etcd", "--unsafe-no-fsync")
	daemon(t, "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--advertise-address="+k.network.host,
		"--service-cluster-ip-range="+k.network.services, "--authorization-mode=RBAC", "--client-ca-file="+pki+"/ca.crt",
		"--tls-cert-file="+pki+"/apiserver.crt", "--tls-private-key-file="+pki+"/apiserver.key",
		"--kubelet-client-certificate="+pki+"/apiserver-kubelet-client.crt",
		"--kubelet-client-key="+pki+"/apiserver-kubelet-client.key", "--kubelet-preferred-address-types=InternalIP",
		"--service-account-issuer=https://kubernetes.default.svc", "--service-account-key-file="+pki+"/sa.pub",
		"--service-account-signing-key-file="+pki+"/sa.key")
	k.awaitCommand(t, "get", "--raw", "/readyz")
	// Long enough that an overloaded machine does not count as dead.
	daemon(t, "kube-controller-manager", "--kubeconfig", k.kubeconfig, "--leader-elect=false", "--secure-port=0",
		"--node-monitor-grace-period=60s")
	daemon(t, "kube-scheduler", "--kubeconfig", k.kubeconfig, "--leader-elect=false", "--secure-port=0")
}

// hideKernelSettings shows the kubelets private files in place of settings that they would change for the whole host.
func hideKernelSettings(t *testing.T, dir string) {
	t.Helper()
	settings := map[string]string{"vm/overcommit_memory": "1", "kernel/panic": "10", "kernel/panic_on_oops": "1"}
	for name, value := range settings {
		must(t, linux.Bind(write(t, dir, "sys/"+name, value+"\n"), "/proc/sys/"+name))
	}
}

// startServices starts the proxy and the name server, which all machines share.
func (k *kubernetes) startServices(t *testing.T, dir string) {
	t.Helper()
	daemon(t, "kube-proxy", "--kubeconfig", k.kubeconfig, "--cluster-cidr", k.network.pods, "--oom-score-adj=0",
		"--hostname-override=machine-0", "--bind-address", k.network.host,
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
`, k.network.dns, k.kubeconfig, isolationIP)))
}

// enforcePolicies makes the network of a local cluster enforce NetworkPolicies, which it ignores until then. One
// controller serves all machines, because they have the same address.
func (k *kubernetes) enforcePolicies(t *testing.T) {
	t.Helper()
	if !k.local {
		return
	}

	onIPv6 := k.network == ipv6
	daemon(t, "kube-router", "--kubeconfig", k.kubeconfig, "--hostname-override", k.first.name,
		"--run-router=false", "--run-service-proxy=false", "--service-cluster-ip-range", k.network.services,
		fmt.Sprint("--enable-ipv4=", !onIPv6), fmt.Sprint("--enable-ipv6=", onIPv6))

	tables := "iptables"
	if onIPv6 {
		tables = "ip6tables"
	}
	eventually(t, func() error { return try(tables, "--wait", "--list-rules", "KUBE-ROUTER-FORWARD") })
}

// storageClass is the default class. It admits larger claims, but nothing grows.
const storageClass = `apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
`
