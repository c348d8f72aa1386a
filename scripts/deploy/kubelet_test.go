package deploy

import (
	"crypto/tls"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

const serviceDomain = "ricplt.svc.cluster.local"

// kube simulates the StatefulSet controller, the kubelet and cluster DNS. A Service has no cluster IP; its name
// resolves to its pods. A pod that exits is not restarted, so a crash fails the test.
type kube struct {
	*engine
	objects map[string]object
	secrets map[string]map[string]string
	pods    map[int]*container
	ready   map[*container]bool
	cluster string
}

func newKube(t *testing.T) *kube {
	t.Helper()
	return &kube{engine: newEngine(t, serviceDomain+" svc.cluster.local cluster.local"), pods: map[int]*container{}, ready: map[*container]bool{}}
}

func (k *kube) set() object         { return k.objects["StatefulSet/floe"] }
func (k *kube) spec() containerSpec { return k.set().Spec.Template.Spec.Containers[0] }

// upgrade acts like helm upgrade --install --wait: it scales, then replaces outdated pods from the last to the first.
func (k *kube) upgrade(flags ...string) {
	k.t.Helper()
	old := k.set().Spec
	k.objects = render(k.t, flags...)
	now := k.set().Spec
	for i := now.Replicas; i < old.Replicas; i++ {
		k.stop(i, syscall.SIGTERM)
	}
	k.reconcile()
	if reflect.DeepEqual(old.Template, now.Template) {
		return
	}
	for i := min(old.Replicas, now.Replicas) - 1; i >= 0; i-- {
		k.stop(i, syscall.SIGTERM)
		k.reconcile()
	}
}

// reconcile starts the missing pods and waits until all pass their probes.
func (k *kube) reconcile() {
	k.t.Helper()
	for i := range k.set().Spec.Replicas {
		if k.pods[i] == nil {
			k.start(i)
		}
		if k.set().Spec.PodManagementPolicy != "Parallel" {
			k.awaitProbes(k.pods[i])
		}
	}
	for _, pod := range k.pods {
		k.awaitProbes(pod)
	}
}

func (k *kube) awaitCluster() {
	k.t.Helper()
	k.cluster = awaitCluster(k.t, k.cluster, slices.Collect(maps.Values(k.pods))...)
}

func (k *kube) start(ordinal int) {
	k.t.Helper()
	spec, security := k.spec(), k.set().Spec.Template.Spec.SecurityContext
	c := k.create(fmt.Sprint("floe-", ordinal), spec.Image)
	c.user, c.readOnly = fmt.Sprint(security.RunAsUser, ":", security.RunAsGroup), spec.SecurityContext.ReadOnlyRootFilesystem
	for _, from := range spec.EnvFrom {
		for name, value := range k.objects["ConfigMap/"+from.ConfigMapRef.Name].Data {
			c.env = append(c.env, name+"="+value)
		}
	}
	fields := map[string]string{"metadata.name": c.name, "status.podIP": c.ip}
	var references []string
	for _, v := range spec.Env {
		value := strings.NewReplacer(references...).Replace(v.Value) + fields[v.ValueFrom.FieldRef.FieldPath]
		c.env, references = append(c.env, v.Name+"="+value), append(references, "$("+v.Name+")", value)
	}
	for _, arg := range spec.Args {
		c.args = append(c.args, strings.NewReplacer(references...).Replace(arg))
	}
	for _, m := range spec.VolumeMounts {
		c.mounts = append(c.mounts, k.podVolume(c.name, m.Name, m.MountPath))
	}
	c.start()
	k.pods[ordinal] = c
	k.publish()
}

func (k *kube) podVolume(pod, name, at string) mount {
	t, spec := k.t, k.set().Spec.Template.Spec
	share := func(path string, mode uint32) {
		must(t, os.Chown(path, 0, spec.SecurityContext.FSGroup))
		must(t, syscall.Chmod(path, mode))
	}
	if name == k.set().Spec.VolumeClaimTemplates[0].Metadata.Name {
		return mount{to: at, from: k.volume(name+"-"+pod, func(dir string) {
			must(t, os.Mkdir(filepath.Join(dir, "lost+found"), 0o700))
			share(dir, 0o2775)
		})}
	}
	v := spec.Volumes[slices.IndexFunc(spec.Volumes, func(v volumeSpec) bool { return v.Name == name })]
	dir, data := scratch(t), k.objects["ConfigMap/"+v.ConfigMap.Name].Data
	switch {
	case v.EmptyDir != nil:
		return k.temporary(at)
	case v.Secret != nil:
		for key, text := range k.secrets[v.Secret.SecretName] {
			share(write(t, dir, key, text), v.Secret.DefaultMode)
		}
	case v.ConfigMap.Items != nil:
		for _, item := range v.ConfigMap.Items {
			write(t, dir, item.Path, data[item.Key])
		}
	default:
		for key, text := range data {
			write(t, dir, key, text)
		}
	}
	return mount{from: dir, to: at, readOnly: true}
}

func (k *kube) stop(ordinal int, signal syscall.Signal) {
	k.t.Helper()
	k.pods[ordinal].stop(signal)
	delete(k.pods, ordinal)
	k.publish()
}

// publish updates DNS from the Services and pods.
func (k *kube) publish() {
	z := zone{"service-ricplt-e2mgr-rmr." + serviceDomain: {listenerIP}}
	for _, o := range k.objects {
		if o.Kind != "Service" || !o.selects(k.set().Spec.Template.Metadata.Labels) {
			continue
		}
		name := o.Metadata.Name + "." + serviceDomain
		for _, pod := range k.pods {
			if !k.ready[pod] && !o.Spec.PublishNotReadyAddresses {
				continue
			}
			z[name] = append(z[name], pod.ip)
			if o.Spec.ClusterIP == "None" && o.Metadata.Name == k.set().Spec.ServiceName {
				z[pod.name+"."+name] = []string{pod.ip}
			}
		}
	}
	k.names.Store(&z)
}

func (k *kube) awaitProbes(pod *container) {
	k.t.Helper()
	eventually(k.t, func() error { return k.probe(pod, k.spec().LivenessProbe.HTTPGet) })
	eventually(k.t, func() error { return k.probe(pod, k.spec().ReadinessProbe.HTTPGet) })
	k.ready[pod] = true
	k.publish()
}

func (k *kube) probe(pod *container, p httpGet) error {
	return succeeded(web.Get(fmt.Sprintf("%s://%s:%d%s", p.Scheme, pod.ip, k.spec().port(p.Port).ContainerPort, p.Path)))
}

// web is an HTTP client that, like the kubelet, does not verify certificates.
var web = &http.Client{
	Timeout:   15 * time.Second,
	Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}},
}

func succeeded(r *http.Response, err error) error {
	if err != nil {
		return err
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if r.StatusCode/100 != 2 {
		return fmt.Errorf("%s: %s: %s", r.Request.URL, r.Status, body)
	}
	return err
}
