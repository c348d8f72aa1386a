package deploy

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// refusal returns the message with which the chart refuses to render, or "" if it does render.
func refusal(t *testing.T, flags ...string) string {
	t.Helper()
	_, err := helm(t, append([]string{"template", "floe", chart, "--namespace", "ricplt"}, flags...)...)
	_, stderr, _ := strings.Cut(fmt.Sprint(err), "\n") // the first line is the command
	return stderr
}

func TestChartWithoutTLSRefusesUntilClientNamespacesAreNamed(t *testing.T) {
	t.Parallel()
	const own, anywhere = "--set 'clientNamespaces={ricplt}'", "--set 'clientNamespaces={*}'"

	for flags, waysOn := range map[string][]string{
		"":                                 {own, anywhere, "--set 'clientNamespaces={apps,monitoring}'", "HTTP clients (7480)"},
		"--is-upgrade":                     {own, anywhere},
		"--set clientNamespaces=null":      {own, anywhere},
		"--set allowFrom={10.1.0.0/16}":    {own, anywhere},
		"-f " + chart + "/values-ric.yaml": {own, anywhere, "--set 'clientNamespaces={ricxapp,monitoring}'"},

		"--set clientNamespaces={*,apps}":  {anywhere},
		"--set clientNamespaces={Not_One}": {"clientNamespaces"},
		"--set clientNamespaces=apps":      {"clientNamespaces"},

		"--set clientNamespaces={apps},federation.serviceType=LoadBalancer,federation.sourceRanges={10.1.0.0/16}": {anywhere},
		"--set clientNamespaces={apps},federation.serviceType=NodePort," + withTLS:                                {anywhere},

		"--set clientNamespaces={apps} --kube-version 1.20.0": {"kubectl label namespace apps kubernetes.io/metadata.name=apps", anywhere},
	} {
		message := refusal(t, strings.Fields(flags)...)
		for _, want := range waysOn {
			wantText(t, "the error for "+flags, message, want)
		}
	}
}

func TestChartPolicyAdmitsItsNamespaceAndTheClientsOfListedOnes(t *testing.T) {
	t.Parallel()
	const iceAndRMR = " 10000/TCP 10000/UDP 4560/TCP 4561/TCP 4563/TCP"

	for _, test := range []struct {
		flags      string
		namespaces []string
		ports      string
	}{
		{flags: "--set clientNamespaces={ricplt}"},
		{flags: "--set clientNamespaces={ricplt} --kube-version 1.20.0"},
		{flags: "--set clientNamespaces={}"},
		{flags: "--set-json clientNamespaces=[]"},
		{flags: "--set-json clientNamespaces=[] --set " + withTLS},
		{"--set clientNamespaces={a,ricplt,b,a}", []string{"a", "b"}, "7481/TCP" + iceAndRMR},
		{`--set-json clientNamespaces=["123","no"]`, []string{"123", "no"}, "7481/TCP" + iceAndRMR},
		{"--set clientNamespaces={a},nats=true,ric.enabled=true", []string{"a"}, "7481/TCP" + iceAndRMR + " 4222/TCP"},
		{"--set clientNamespaces={a},natsWebSocket.enabled=true", []string{"a"}, "7481/TCP" + iceAndRMR + " 4223/TCP"},
		{"--set clientNamespaces={a}," + withTLS, []string{"a"}, "7481/TCP 7400/TCP 7480/TCP"},
		{"--set clientNamespaces={a},ric.enabled=true,allowFrom={10.1.0.0/16}," + withTLS,
			[]string{"a"}, "7481/TCP 7400/TCP 7480/TCP" + iceAndRMR},
	} {
		objects := renderOnly(t, strings.Fields(test.flags)...)
		policy := objects["NetworkPolicy/floe"].Spec

		want := []ingressRule{{From: []policyPeer{{PodSelector: &selector{}}}}}
		if test.namespaces != nil {
			byName := &selector{MatchExpressions: []expression{{"kubernetes.io/metadata.name", "In", test.namespaces}}}
			want = append(want, ingressRule{From: []policyPeer{{NamespaceSelector: byName}}, Ports: parsePorts(t, test.ports)})
		}
		if diff := cmp.Diff(want, policy.Ingress); diff != "" {
			t.Errorf("%s: rules (-want +got):\n%s", test.flags, diff)
		}

		if !slices.Equal(policy.PolicyTypes, []string{"Ingress"}) {
			t.Errorf("%s: types = %q, want only Ingress", test.flags, policy.PolicyTypes)
		}
		if diff := cmp.Diff(objects["PodDisruptionBudget/floe"].Metadata.Labels, policy.PodSelector.MatchLabels); diff != "" {
			t.Errorf("%s: the policy does not select the release's pods (-want +got):\n%s", test.flags, diff)
		}
	}
}

// parsePorts reads words such as 4222/TCP.
func parsePorts(t *testing.T, text string) (ports []port) {
	t.Helper()
	for word := range strings.FieldsSeq(text) {
		var p port
		_, err := fmt.Sscanf(word, "%d/%s", &p.Port, &p.Protocol)
		must(t, err)
		ports = append(ports, p)
	}
	return ports
}

func TestChartOmitsThePolicyOnlyOnRequestOrWithTLS(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		values string
		policy bool
		note   string
	}{
		{"clientNamespaces={a}", true, "--addr floe-0.floe-peers.default.svc.cluster.local:7480"},
		{"clientNamespaces={a}," + withTLS, true, "--addr floe-0.floe-peers.default.svc.cluster.local:7481"},
		{"clientNamespaces={*}", false, "neither TLS nor a NetworkPolicy"},
		{"clientNamespaces={*},federation.serviceType=LoadBalancer,federation.sourceRanges={10.1.0.0/16}", false, "neither TLS"},
		{withTLS, false, "list its range in metricsFrom"},
	} {
		text, err := helm(t, "install", "floe", chart, "--dry-run=client", "--set", test.values)
		must(t, err)
		manifests, notes, _ := strings.Cut(text, "\nNOTES:")

		if got := strings.Contains(manifests, "kind: NetworkPolicy"); got != test.policy {
			t.Errorf("%s: has a policy = %t, want %t", test.values, got, test.policy)
		}
		if got := checkInNotes.MatchString(notes); got != test.policy {
			t.Errorf("%s: the notes check a policy = %t, want %t", test.values, got, test.policy)
		}
		wantText(t, "the notes for "+test.values, notes, test.note)
	}
}

func TestChartClientNamespacesRestartNoPod(t *testing.T) {
	t.Parallel()
	with := render(t, "--set", "clientNamespaces={a}")["StatefulSet/floe"]
	if diff := cmp.Diff(render(t)["StatefulSet/floe"].Spec.Template, with.Spec.Template); diff != "" {
		t.Errorf("the pod template changes:\n%s", diff)
	}
}

func TestChartRendersRepairsWithTheValuesOfAnEarlierChart(t *testing.T) {
	t.Parallel()
	for repair, name := range map[string]string{"recover=floe-1": "Job/floe-recover", "restore=floe-1": "Pod/floe-restore"} {
		objects := renderOnly(t, "--set", repair)
		if _, ok := objects[name]; !ok {
			t.Errorf("%s: the chart renders no %s", repair, name)
		}
		// Otherwise the value would be a way around the refusal.
		if rules := objects["NetworkPolicy/floe"].Spec.Ingress; len(rules) != 1 {
			t.Errorf("%s: rules = %+v, want one for the release's namespace", repair, rules)
		}

		for _, values := range []string{
			withTLS + ",serviceMonitor.enabled=true", "federation.serviceType=LoadBalancer,federation.sourceRanges={10.1.0.0/16}",
		} {
			if message := refusal(t, "--set", repair+","+values); message != "" {
				t.Errorf("%s,%s: %s", repair, values, message)
			}
		}
	}
}

func TestChartHookWaitsUntilTheNetworkAdmitsIt(t *testing.T) {
	t.Parallel()
	var waits []string
	for _, o := range render(t) {
		if o.Kind == "Job" && slices.Contains(o.Spec.Template.Spec.Containers[0].Env, variable{"FLOE_CONNECT_WAIT", "30s"}) {
			waits = append(waits, o.Metadata.Name)
		}
	}
	if len(waits) != 1 {
		t.Errorf("Jobs that wait = %q, want the hook that scales down", waits)
	}
}
