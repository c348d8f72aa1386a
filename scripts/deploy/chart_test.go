package deploy

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/floetest/needs"
)

var everyOption = []string{"-f", chart + "/values-ric.yaml", "--set", "ric.config=x,routes=x,antiAffinity=required,storage.className=fast," +
	"secrets.tls=a,secrets.gossip=b,secrets.joinTokens=c,serviceMonitor.enabled=true,serviceMonitor.labels.team=ran," +
	"podAnnotations.a=b,extraArgs[0]=--timing=wan,extraEnv[0].name=A,extraEnv[0].value=b"}

func TestChartLints(t *testing.T) {
	needs.Soak(t, "chart")
	for _, flags := range [][]string{nil, {"-f", chart + "/values-ric.yaml"}, everyOption} {
		run(t, "../helm", append([]string{"lint", "--strict", chart}, flags...)...)
	}
}

func TestChartRefusesBadValues(t *testing.T) {
	needs.Soak(t, "chart")
	for value, want := range map[string]string{
		"replicas=0": "replicas", "replicaCount=5": "replicaCount", "autoRemove=5s": "autoRemove",
		"secrets.tls=a": "requires secrets.gossip", "ric.config=x": "requires ric.enabled",
	} {
		out, err := exec.Command("../helm", "template", chart, "--set", value).CombinedOutput()
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: got %v, want an error with %q:\n%s", value, err, want, out)
		}
	}
}

func TestChartSelectorsAndPortsMatchPods(t *testing.T) {
	needs.Soak(t, "chart")
	objects := render(t, everyOption...)
	pod, monitor := objects["StatefulSet/floe"].Spec.Template, objects["ServiceMonitor/floe"]
	var scraped []int
	for name, o := range objects {
		if o.Kind != "ConfigMap" && o.Kind != "ServiceMonitor" && !o.selects(pod.Metadata.Labels) {
			t.Errorf("%s does not select the pods", name)
		}
		for _, p := range o.Spec.Ports {
			if target := pod.Spec.Containers[0].port(p.TargetPort); target.ContainerPort != p.Port || target.Protocol != p.Protocol {
				t.Errorf("%s: service port %+v does not match container port %+v", name, p, target)
			}
			if monitor.selects(o.Metadata.Labels) && p.Name == monitor.Spec.Endpoints[0].Port {
				scraped = append(scraped, p.Port)
			}
		}
	}
	if !slices.Equal(scraped, []int{7481}) {
		t.Errorf("the ServiceMonitor scrapes ports %v, want [7481]", scraped)
	}
	for name, want := range map[string][]port{
		"service-ricplt-rtmgr-http": {{Name: "http", TargetPort: "http", Port: 3800}},
		"service-ricplt-rtmgr-rmr":  {{Name: "rmrroute", TargetPort: "rmrroute", Port: 4561}, {Name: "rmrdata", TargetPort: "rmrdata", Port: 4560}},
	} {
		if diff := cmp.Diff(want, objects["Service/"+name].Spec.Ports); diff != "" {
			t.Errorf("%s differs from rtmgr's (-want +got):\n%s", name, diff)
		}
	}
}

func TestScalingAndNewRoutesRestartNoPod(t *testing.T) {
	needs.Soak(t, "chart")
	before := render(t, "--set", "replicas=5,routes=a")["StatefulSet/floe"]
	after := render(t, "--set", "replicas=3,routes=b")["StatefulSet/floe"]
	if diff := cmp.Diff(before.Spec.Template, after.Spec.Template); diff != "" {
		t.Errorf("the pod template changes:\n%s", diff)
	}
}
