package deploy

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var everyOption = []string{"-f", chart + "/values-ric.yaml", "--set", "ric.config=x,routes=x,antiAffinity=required,storage.className=fast," +
	"secrets.tls=a,secrets.gossip=b,secrets.joinTokens=c,serviceMonitor.enabled=true,serviceMonitor.labels.team=ran," +
	"secrets.clustersCa=d,federation.serviceType=NodePort,federation.annotations.a=b,serviceMonitor.tokenSecret=e," +
	"nats=true,natsWebSocket.enabled=true,natsWebSocket.origins[0]=https://app.example.com,metricsFrom[0]=10.2.0.0/16," +
	"allowFrom[0]=10.1.0.0/16,podAnnotations.a=b,extraArgs[0]=--timing=wan,extraEnv[0].name=A,extraEnv[0].value=b"}

func TestChartLints(t *testing.T) {
	t.Parallel()
	for _, flags := range [][]string{
		{"--set", "clientNamespaces={apps}"}, {"-f", chart + "/values-ric.yaml", noPolicy}, everyOption,
	} {
		_, err := helm(t, append([]string{"lint", "--strict", chart}, flags...)...)
		must(t, err)
	}
}

func TestChartRefusesBadValues(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]string{
		"replicas=0": "replicas", "replicaCount=5": "replicaCount", "autoRemove=5s": "autoRemove",
		"secrets.tls=a": "requires secrets.gossip", "ric.config=x": "requires ric.enabled",
		"federation.serviceType=LoadBalancer": "requires secrets.tls", "secrets.clustersCa=a": "requires secrets.tls",
		"federation.serviceType=NodePort,federation.sourceRanges[0]=10.0.0.0/8": "requires secrets.tls",
		"stopWaitSeconds=-1": "stopWaitSeconds", "recover=floe-0": "helm template only",
		"restore=floe-0": "helm template only", "restore=other-0": "must name a pod",
		"recover=floe-1,survivors=floe-2": "must include", "recover=floe-1,survivors=floe-1 x": "must name a pod",
		"recover=floe-1,startOver=true,discardNewer=true": "either startOver or discardNewer",
		"recover=other-0": "must name a pod", "ric.standby=true": "requires ric.enabled",
		"natsWebSocket.origins[0]=app.example.com": "origins",
	} {
		upgrade := fmt.Sprint("--is-upgrade=", strings.HasSuffix(value, "=floe-0"))
		_, err := helm(t, "template", "floe", chart, noPolicy, upgrade, "--set", value)
		// The first line of the error is the command, which has the value's name.
		if _, stderr, _ := strings.Cut(fmt.Sprint(err), "\n"); !strings.Contains(stderr, want) {
			t.Errorf("%s: got %v, want an error with %q", value, err, want)
		}
	}
}

func TestServiceMonitorSendsATokenOnlyIfASecretIsNamed(t *testing.T) {
	t.Parallel()
	for secret, want := range map[string]map[string]map[string]string{
		"":        nil,
		"scraper": {"credentials": {"name": "scraper", "key": "token"}},
	} {
		objects := render(t, "--set", "serviceMonitor.enabled=true,serviceMonitor.tokenSecret="+secret)
		got := objects["ServiceMonitor/floe"].Spec.Endpoints[0].Authorization
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("authorization with the Secret %q (-want +got):\n%s", secret, diff)
		}
	}
}

func TestChartSelectorsAndPortsMatchPods(t *testing.T) {
	t.Parallel()
	objects := render(t, everyOption...)
	pod, monitor := objects["StatefulSet/floe"].Spec.Template, objects["ServiceMonitor/floe"]
	var scraped []int
	for name, o := range objects {
		if o.Kind != "ConfigMap" && o.Kind != "Job" && o.Kind != "ServiceMonitor" && !o.selects(pod.Metadata.Labels) {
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

func TestChartExposesThePeerPortOnlyOnRequest(t *testing.T) {
	t.Parallel()
	if _, exposed := render(t, "--set-json", "federation=null")["Service/floe-links"]; exposed {
		t.Error("the port is exposed without the value")
	}
	text, err := helm(t, "template", chart, "--set", "secrets.tls=a,secrets.gossip=b,secrets.clustersCa=c,"+
		"federation.serviceType=LoadBalancer,federation.sourceRanges[0]=10.1.0.0/16")
	must(t, err)
	for _, want := range []string{"type: LoadBalancer", `loadBalancerSourceRanges: ["10.1.0.0/16"]`,
		"--clusters-ca=/secrets/clusters-ca/ca.crt", "mountPath: /secrets/clusters-ca,"} {
		if !strings.Contains(text, want) {
			t.Errorf("the manifests lack %q", want)
		}
	}
}

func TestChartScalingAndNewRoutesRestartNoPod(t *testing.T) {
	t.Parallel()
	before := render(t, "--set", "replicas=5,routes=a")["StatefulSet/floe"]
	after := render(t, "--set", "replicas=3,routes=b")["StatefulSet/floe"]
	if diff := cmp.Diff(before.Spec.Template, after.Spec.Template); diff != "" {
		t.Errorf("the pod template changes:\n%s", diff)
	}
}

func TestChartGracePeriodOutlastsTheStopWait(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		value, wait string
		grace       int
	}{
		{"null", "3600s", 3630}, // absent, as after --reuse-values from chart 0.1.0
		{"0", "off", 30},
		{"2592000", "2592000s", 2592030},
	} {
		pod := render(t, "--set-json", "stopWaitSeconds="+test.value)["StatefulSet/floe"].Spec.Template.Spec
		if env := pod.Containers[0].Env; !slices.Contains(env, variable{"FLOE_STOP_WAIT", test.wait}) {
			t.Errorf("%s: environment = %v, want FLOE_STOP_WAIT=%s", test.value, env, test.wait)
		}
		if got := pod.TerminationGracePeriodSeconds; got != test.grace {
			t.Errorf("%s: grace period = %d, want %d", test.value, got, test.grace)
		}
	}
}

func TestChartKeepsJobsOutOfServicesAndTheBudget(t *testing.T) {
	t.Parallel()
	objects := render(t, "-f", chart+"/values-ric.yaml", "--set", "recover=floe-1")
	labels := objects["Job/floe-recover"].Spec.Template.Metadata.Labels
	if len(labels) == 0 {
		t.Fatal("the chart renders no Job with labels")
	}
	for name, o := range objects {
		if o.selects(labels) {
			t.Errorf("%s selects the Job's pod", name)
		}
	}
}

func TestChartInStandbyTakesNoNameOfRtmgr(t *testing.T) {
	t.Parallel()
	text, err := helm(t, "template", chart, noPolicy, "-f", chart+"/values-ric.yaml", "--set", "ric.config=x,ric.standby=true,ric.knownOnly=true")
	must(t, err)
	for part, want := range map[string]int{
		"- --rtg-standby\n": 1, "- --rtg-known-only\n": 1, "service-ricplt-rtmgr": 0, "configmap-ricplt-rtmgr-rtmgrcfg-standby": 2,
	} {
		if got := strings.Count(text, part); got != want {
			t.Errorf("%q appears %d times, want %d", part, got, want)
		}
	}
}

func TestChartRestoresIntoTheDataDirectoryOfOnePod(t *testing.T) {
	t.Parallel()
	objects := render(t, "--set", "restore=floe-1")
	pod := objects["Pod/floe-restore"]
	if volumes := fmt.Sprint(pod.Spec.Volumes); !strings.Contains(volumes, "claimName:data-floe-1") {
		t.Fatalf("volumes = %s", volumes)
	}
	_, rest, _ := strings.Cut(read(t, ".", "Dockerfile"), "FLOE_DATA=")
	if args := pod.Spec.Containers[0].Args; !slices.Contains(args, "--data="+strings.Fields(rest)[0]) {
		t.Errorf("args = %q, want the image's data directory", args)
	}
	for name, o := range objects {
		if o.selects(pod.Metadata.Labels) {
			t.Errorf("%s selects the pod", name)
		}
	}
}

func TestChartRecoversWithAllSurvivorsAndPreviewsWithoutConsent(t *testing.T) {
	t.Parallel()
	const domain = ".floe-peers.ricplt.svc.cluster.local:7400"
	for values, want := range map[string]string{
		"recover=floe-1": "--members=floe-1=floe-1" + domain + " --yes",
		"recover=floe-1,survivors=floe-4 floe-1,preview=true": "--members=floe-4=floe-4" + domain + ",floe-1=floe-1" + domain,
		"recover=floe-1,startOver=true":                       "--members=floe-1=floe-1" + domain + " --start-over --yes",
		"recover=floe-1,discardNewer=true":                    "--discard-newer --yes",
		"recover=floe-1,discardNewer=true,preview=true":       "--discard-newer",
	} {
		job := render(t, "--set", values+",secrets.tls=a,secrets.gossip=b")["Job/floe-recover"]
		container := job.Spec.Template.Spec.Containers[0]
		if got := strings.Join(container.Args, " "); got != "recover "+want {
			t.Errorf("%s: args = %s, want recover %s", values, got, want)
		}
		if !slices.Contains(container.Env, variable{"FLOE_TLS_CERT", "/secrets/tls/floe-1.crt"}) {
			t.Errorf("%s: environment = %v, want the pod's certificate", values, container.Env)
		}
	}
}

func TestChartPassesSchedulingValuesToThePodsThatTheyConcern(t *testing.T) {
	t.Parallel()
	text, err := helm(t, "template", "floe", chart, noPolicy, "--set", "recover=floe-1,priorityClassName=urgent,"+
		"affinity.nodeAffinity.a=everyPod,affinity.podAntiAffinity.a=onlyNodes,"+
		"topologySpreadConstraints[0].maxSkew=1,topologySpreadConstraints[1].labelSelector.matchLabels.a=b")
	must(t, err)
	for part, want := range map[string]int{
		"urgent": 3, "everyPod": 3, "onlyNodes": 1, "podAntiAffinity": 1,
		`{"matchLabels":{"a":"b"}}`: 1, `"app.kubernetes.io/name":"floe"}},"maxSkew":1`: 1,
	} {
		if got := strings.Count(text, part); got != want {
			t.Errorf("%q appears %d times, want %d", part, got, want)
		}
	}
}

func TestChartKeepsTheAdminTokenOutOfTheNodes(t *testing.T) {
	t.Parallel()
	with := render(t, "--set", "secrets.adminToken=a")["StatefulSet/floe"]
	if diff := cmp.Diff(render(t)["StatefulSet/floe"].Spec.Template, with.Spec.Template); diff != "" {
		t.Errorf("the pod template changes:\n%s", diff)
	}
}

func TestChartRestoresInStandbyOnlyOnRequest(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]bool{"restore=floe-1": false, "restore=floe-1,restoreStandby=true": true} {
		args := render(t, "--set", values)["Pod/floe-restore"].Spec.Containers[0].Args
		if slices.Contains(args, "--standby") != want {
			t.Errorf("%s: args = %q", values, args)
		}
	}
}

func TestChartLeavesARestoresChoicesToTheOperator(t *testing.T) {
	t.Parallel()
	for values, want := range map[string][]string{
		"restore=floe-1": nil, "restore=floe-1,restoreArgs={--take-over,--with-access=false}": {"--take-over", "--with-access=false"},
	} {
		args := render(t, "--set", values)["Pod/floe-restore"].Spec.Containers[0].Args
		at := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--flags-in=") })
		if at != len(args)-len(want)-1 || !strings.Contains(args[at], "restoreArgs") || !slices.Equal(args[at+1:], want) {
			t.Errorf("%s: args = %q", values, args)
		}
		if slices.Contains(args[:at], "--with-access") || slices.Contains(args[:at], "--take-over") {
			t.Errorf("%s: the chart chooses: %q", values, args)
		}
	}
}

func TestChartLeavesTheUserToThePlatformOnlyOnRequest(t *testing.T) {
	t.Parallel()
	const pods = 3 // the nodes, the hook and the restore
	for value, want := range map[string]int{"null": pods, "false": pods, "true": 0} {
		text, err := helm(t, "template", "floe", chart, noPolicy, "--set", "restore=floe-1,platformUser="+value)
		must(t, err)
		for field, want := range map[string]int{"runAsUser:": want, "runAsGroup:": want, "fsGroup:": want, "runAsNonRoot: true": pods} {
			if got := strings.Count(text, field); got != want {
				t.Errorf("platformUser=%s: %q appears %d times, want %d", value, field, got, want)
			}
		}
	}
}

func TestChartWithoutAClusterRendersAScaleDownHookNamedAfterTheValues(t *testing.T) {
	t.Parallel()
	names := map[string]bool{}
	for replicas, upgrade := range map[string]string{"1": "false", "3": "true"} {
		for name, job := range render(t, "--set", "replicas="+replicas, "--is-upgrade="+upgrade) {
			if job.Metadata.Annotations["helm.sh/hook"] != "pre-rollback,pre-upgrade" {
				continue
			}
			names[name] = true
			wantText(t, "the command", strings.Join(job.Spec.Template.Spec.Containers[0].Args, " "), "scale-down floe "+replicas)
		}
	}
	if len(names) != 2 {
		t.Errorf("hooks = %v, want two names", names)
	}
}

func TestChartScaleDownHookWaitsForNoSecretOrSidecarAndCanBeOmitted(t *testing.T) {
	t.Parallel()
	for omit, want := range map[string]int{"null": 1, "false": 1, "true": 0} {
		hooks := 0
		for _, job := range render(t, "--set", "secrets.tls=a,secrets.gossip=b,omitScaleHook="+omit) {
			if job.Metadata.Annotations["helm.sh/hook"] == "" {
				continue
			}
			hooks++
			pod := job.Spec.Template
			wantText(t, "the volume", fmt.Sprint(pod.Spec.Volumes), "optional:true")
			wantText(t, "Linkerd's injection", pod.Metadata.Annotations["linkerd.io/inject"], "disabled")
		}
		if hooks != want {
			t.Errorf("omitScaleHook=%s: %d hooks, want %d", omit, hooks, want)
		}
	}
}
