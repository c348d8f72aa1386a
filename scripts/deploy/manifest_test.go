package deploy

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"floe/scripts/floetest/needs"
)

const (
	chart = "helm/floe"
	// noPolicy gives the one value that the chart requires.
	noPolicy = "--set=clientNamespaces={*}"
)

// object has the fields of Kubernetes objects that the tests check.
type object struct {
	Kind     string
	Metadata metadata
	Spec     struct {
		podSpec // of a Pod

		Selector map[string]any

		Ports []port

		Template struct {
			Metadata metadata
			Spec     podSpec
		}

		PodSelector selector
		PolicyTypes []string
		Ingress     []ingressRule

		Endpoints []struct {
			Port          string
			Authorization map[string]map[string]string
		}
	}
}

type ingressRule struct {
	From  []policyPeer
	Ports []port
}

type policyPeer struct{ PodSelector, NamespaceSelector *selector }

type selector struct {
	MatchLabels      map[string]string
	MatchExpressions []expression
}

type expression struct {
	Key, Operator string
	Values        []string
}

type metadata struct {
	Name                string
	Labels, Annotations map[string]string
}

type port struct {
	Name, TargetPort, Protocol string
	Port, ContainerPort        int
}

type podSpec struct {
	TerminationGracePeriodSeconds int
	Containers                    []containerSpec
	Volumes                       []map[string]any
}

type containerSpec struct {
	Image string
	Args  []string
	Env   []variable
	Ports []port
}

type variable struct{ Name, Value string }

func (c containerSpec) port(name string) port {
	for _, p := range c.Ports {
		if p.Name == name {
			return p
		}
	}
	return port{}
}

// selects reports whether a selector, with or without matchLabels, matches labels.
func (o object) selects(labels map[string]string) bool {
	selector := o.Spec.Selector
	if inner, ok := selector["matchLabels"].(map[string]any); ok {
		selector = inner
	}
	for key, value := range selector {
		if labels[key] != value {
			return false
		}
	}
	return len(selector) > 0
}

// helm runs a Helm command that needs no cluster, and gives it none.
func helm(t *testing.T, args ...string) (string, error) {
	t.Helper()
	needs.Time(t)
	if _, err := os.Stat("../../out/helm/bin/helm"); err != nil {
		if _, err := exec.LookPath("helm"); err != nil {
			needs.Missing(t, "Helm, which scripts/helm installs")
		}
	}
	return output(exec.Command("../helm", append(args, "--kubeconfig", os.DevNull)...))
}

// render is like renderOnly, with noPolicy unless the flags replace it.
func render(t *testing.T, flags ...string) map[string]object {
	t.Helper()
	return renderOnly(t, append([]string{noPolicy}, flags...)...)
}

// renderOnly returns the objects of release floe in namespace ricplt, by KIND/NAME.
func renderOnly(t *testing.T, flags ...string) map[string]object {
	t.Helper()
	text, err := helm(t, append([]string{"template", "floe", chart, "--namespace", "ricplt"}, flags...)...)
	must(t, err)
	objects := map[string]object{}
	for documents := yaml.NewDecoder(strings.NewReader(text)); ; {
		var document any
		err := documents.Decode(&document)
		if errors.Is(err, io.EOF) {
			return objects
		}
		must(t, err)
		asJSON, err := json.Marshal(document) // JSON matches field names without tags
		must(t, err)
		var o object
		must(t, json.Unmarshal(asJSON, &o))
		objects[o.Kind+"/"+o.Metadata.Name] = o
	}
}
