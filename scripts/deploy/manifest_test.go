package deploy

import (
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

const chart = "helm/floe"

// object has the fields of Kubernetes objects that the tests act on.
type object struct {
	Kind     string
	Metadata metadata
	Data     map[string]string
	Spec     struct {
		Selector map[string]any

		ClusterIP                string
		PublishNotReadyAddresses bool
		Ports                    []port

		Replicas                         int
		ServiceName, PodManagementPolicy string
		VolumeClaimTemplates             []struct{ Metadata metadata }
		Template                         struct {
			Metadata metadata
			Spec     podSpec
		}

		Endpoints []struct{ Port string }
	}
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
	SecurityContext struct{ RunAsUser, RunAsGroup, FSGroup int }
	Containers      []containerSpec
	Volumes         []volumeSpec
}

type containerSpec struct {
	Image   string
	Args    []string
	EnvFrom []struct{ ConfigMapRef struct{ Name string } }
	Env     []struct {
		Name, Value string
		ValueFrom   struct{ FieldRef struct{ FieldPath string } }
	}
	Ports                         []port
	LivenessProbe, ReadinessProbe struct{ HTTPGet httpGet }
	SecurityContext               struct{ ReadOnlyRootFilesystem bool }
	VolumeMounts                  []struct{ Name, MountPath string }
}

type httpGet struct{ Path, Port, Scheme string }

type volumeSpec struct {
	Name     string
	EmptyDir *struct{}
	Secret   *struct {
		SecretName  string
		DefaultMode uint32
	}
	ConfigMap struct {
		Name  string
		Items []struct{ Key, Path string }
	}
}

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

// render returns the objects of release floe in namespace ricplt, by KIND/NAME.
func render(t *testing.T, flags ...string) map[string]object {
	t.Helper()
	text := run(t, "../helm", append([]string{"template", "floe", chart, "--namespace", "ricplt"}, flags...)...)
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
