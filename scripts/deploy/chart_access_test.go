package deploy

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const (
	withTLS       = "secrets.tls=a,secrets.gossip=b"
	privateIPv4   = "10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,100.64.0.0/10"
	privateRanges = privateIPv4 + ",fc00::/7"
)

func TestChartWithTLSServesIceAndRMROnlyToNamedRanges(t *testing.T) {
	t.Parallel()
	allPorts := []string{"api", "ice", "rmrdata", "rmrroute", "rmrtopics"}
	closed := []string{"--ice=off", "--rmr=off", "--rtg=off", "--rmr-topics=off", "--allow-from=metrics=127.0.0.1/32"}

	for _, test := range []struct {
		values      string
		args, ports []string
	}{
		{values: "replicas=3", args: []string{"--allow-from=" + privateRanges}, ports: allPorts},
		{values: "allowFrom={" + privateRanges + "}", args: []string{"--allow-from=" + privateRanges}, ports: allPorts},
		{values: withTLS, args: closed, ports: []string{"api"}},
		{values: withTLS + ",allowFrom=null,nats=true", args: closed, ports: []string{"api", "nats"}},
		{values: withTLS + ",routes=x,allowFrom={10.0.0.0/8}", args: []string{"--allow-from=10.0.0.0/8"}, ports: allPorts},
	} {
		objects := render(t, "--set", test.values)

		args := slices.DeleteFunc(objects["StatefulSet/floe"].Spec.Template.Spec.Containers[0].Args, func(arg string) bool {
			return !strings.HasPrefix(arg, "--allow-from=") && !strings.HasSuffix(arg, "=off")
		})
		if diff := cmp.Diff(test.args, args); diff != "" {
			t.Errorf("%s: args (-want +got):\n%s", test.values, diff)
		}

		var ports []string
		for _, p := range objects["Service/floe"].Spec.Ports {
			ports = append(ports, p.Name)
		}
		if diff := cmp.Diff(test.ports, ports); diff != "" {
			t.Errorf("%s: ports of the Service (-want +got):\n%s", test.values, diff)
		}

		notes, err := helm(t, "install", "floe", chart, "--dry-run=client", noPolicy, "--set", test.values)
		must(t, err)
		if got, want := strings.Contains(notes, "Ice clients:"), slices.Contains(test.ports, "ice"); got != want {
			t.Errorf("%s: the notes give an address for Ice = %t, want %t", test.values, got, want)
		}
	}
}

func TestChartWithTLSRefusesEarlierDefaultsAndRMRWithoutNamedRanges(t *testing.T) {
	t.Parallel()
	const closePorts, nameClients = "--set-json 'allowFrom=[]'", "--set 'allowFrom={CIDR,...}'"

	for values, waysOn := range map[string][]string{
		"allowFrom={" + privateRanges + "}": {closePorts, nameClients},
		"allowFrom={" + privateIPv4 + "}":   {closePorts, nameClients},
		"routes=x":                          {nameClients},
		"ric.enabled=true":                  {nameClients},
	} {
		_, err := helm(t, "template", "floe", chart, "--set", withTLS+","+values)
		for _, want := range waysOn {
			wantText(t, "the error for "+values, fmt.Sprint(err), want)
		}
	}
}

func TestChartWithTLSServesMetricsOnlyToNamedRanges(t *testing.T) {
	t.Parallel()
	const wayOn = "--set 'metricsFrom={CIDR,...}'"

	for _, test := range []struct {
		values string
		lists  []string // nil if the chart must refuse
	}{
		{values: "replicas=3"},
		{values: "metricsFrom=null,extraArgs=null"},
		{values: "extraArgs={--allow-from=ice-ssl=10.1.0.0/16,--metrics=:7481}"},
		{values: "metricsFrom={10.1.0.0/16,fd00::/8}", lists: []string{"metrics=10.1.0.0/16,fd00::/8"}},
		{values: "allowFrom={10.2.0.0/16}", lists: []string{"10.2.0.0/16"}},
		{values: "allowFrom={10.2.0.0/16},metricsFrom={10.1.0.0/16}", lists: []string{"10.2.0.0/16", "metrics=10.1.0.0/16"}},
		{values: "extraArgs={--allow-from=metrics=10.1.0.0/16}", lists: []string{"metrics=127.0.0.1/32", "metrics=10.1.0.0/16"}},
		{values: "extraArgs={--allow-from,metrics=10.1.0.0/16}", lists: []string{"metrics=127.0.0.1/32"}},
	} {
		flags := []string{"--set", withTLS + ",serviceMonitor.enabled=true," + test.values}
		if test.lists == nil {
			wantText(t, "the error for "+test.values, refusal(t, flags...), wayOn)
			continue
		}

		var lists []string
		for _, arg := range renderOnly(t, flags...)["StatefulSet/floe"].Spec.Template.Spec.Containers[0].Args {
			if list, ok := strings.CutPrefix(arg, "--allow-from="); ok {
				lists = append(lists, list)
			}
		}
		if diff := cmp.Diff(test.lists, lists); diff != "" {
			t.Errorf("%s: the lists of --allow-from (-want +got):\n%s", test.values, diff)
		}
	}
}

func TestChartServesNATSOverWebSocketOnlyOnRequest(t *testing.T) {
	t.Parallel()
	for values, want := range map[string][]string{
		"nats=true":                  {"--nats=:4222"},
		"natsWebSocket=null":         nil, // absent, as after --reuse-values from an earlier chart
		"natsWebSocket.origins={*}":  nil,
		"natsWebSocket.enabled=true": {"--nats-ws=:4223"},
		"natsWebSocket.enabled=true,natsWebSocket.origins={https://a.example,http://b.example:8080}": {
			"--nats-ws=:4223", "--nats-ws-origins=https://a.example,http://b.example:8080",
		},
	} {
		objects := render(t, "--set", values)
		container := objects["StatefulSet/floe"].Spec.Template.Spec.Containers[0]

		var args []string
		for _, arg := range container.Args {
			if strings.HasPrefix(arg, "--nats") {
				args = append(args, arg)
			}
		}
		if diff := cmp.Diff(want, args); diff != "" {
			t.Errorf("%s: args (-want +got):\n%s", values, diff)
		}

		open := slices.Contains(want, "--nats-ws=:4223")
		inService := slices.Contains(objects["Service/floe"].Spec.Ports, port{Name: "nats-ws", TargetPort: "nats-ws", Port: 4223})
		if inContainer := container.port("nats-ws").ContainerPort == 4223; inContainer != open || inService != open {
			t.Errorf("%s: the port is in the container = %t, in the Service = %t; want %t", values, inContainer, inService, open)
		}
	}
}
