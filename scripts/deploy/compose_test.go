package deploy

import (
	"cmp"
	"maps"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"go.yaml.in/yaml/v3"

	"floe/scripts/rmrapp"
)

// service has the fields of a compose service that the tests act on.
type service struct {
	Image          string
	Command, Tmpfs []string
	Environment    map[string]string
	Volumes        []serviceVolume
	Healthcheck    struct{ Test []string }
	ReadOnly       bool `yaml:"read_only"`
	Networks       map[string]struct {
		IP string `yaml:"ipv4_address"`
	}
}

type serviceVolume struct {
	Source, Target string
	ReadOnly       bool `yaml:"read_only"`
}

// UnmarshalYAML also accepts the short form SOURCE:TARGET:MODE, which Compose 1 prints.
func (v *serviceVolume) UnmarshalYAML(node *yaml.Node) error {
	if parts := strings.Split(node.Value, ":"); len(parts) == 3 {
		*v = serviceVolume{parts[0], parts[1], parts[2] == "ro"}
		return nil
	}
	type fields serviceVolume
	return node.Decode((*fields)(v))
}

// project simulates "docker compose" for one set of compose files.
type project struct {
	*engine
	services map[string]service
	running  map[string]*container
}

func newProject(t *testing.T, flags ...string) *project {
	t.Helper()
	var config struct{ Services map[string]service }
	must(t, yaml.Unmarshal([]byte(run(t, "docker-compose", append(flags, "config")...)), &config))
	return &project{engine: newEngine(t, "."), services: config.Services, running: map[string]*container{}}
}

// up starts the missing containers and waits until all are healthy.
func (p *project) up() (all []*container) {
	p.t.Helper()
	names := zone{}
	for name, s := range p.services {
		if p.running[name] == nil {
			p.running[name] = p.start(name, s)
		}
		names[name], all = []string{p.running[name].ip}, append(all, p.running[name])
	}
	p.names.Store(&names)
	for name, s := range p.services {
		eventually(p.t, func() error {
			_, err := output(p.running[name].command(s.Healthcheck.Test[1:]...))
			return err
		})
	}
	return all
}

func (p *project) start(name string, s service) *container {
	p.t.Helper()
	c := p.create(name, s.Image)
	c.args, c.readOnly = s.Command, s.ReadOnly
	for _, network := range s.Networks {
		c.ip = cmp.Or(network.IP, c.ip)
	}
	for name, value := range s.Environment {
		c.env = append(c.env, name+"="+value)
	}
	for _, at := range s.Tmpfs {
		c.mounts = append(c.mounts, p.temporary(at))
	}
	for _, v := range s.Volumes {
		if !filepath.IsAbs(v.Source) { // as in Docker, a new volume gets the content and owner of its target in the image
			v.Source = p.volume(v.Source, func(dir string) { run(p.t, "cp", "-aT", filepath.Join(p.root, v.Target), dir) })
		}
		c.mounts = append(c.mounts, mount{v.Source, v.Target, v.ReadOnly})
	}
	c.start()
	return c
}

func (p *project) down() {
	p.t.Helper()
	for _, c := range p.running {
		c.stop(syscall.SIGTERM)
	}
	clear(p.running)
	p.names.Store(&zone{})
}

func TestComposeClusterSurvivesRestartAndLostVolume(t *testing.T) {
	if !isolated(t) {
		return
	}
	p := newProject(t, "-f", "compose.yaml")
	id := awaitCluster(t, "", p.up()...)
	ice := startIce(t, "floe1", maps.Values(p.running))
	ice.flows(t)

	p.down()
	delete(p.volumes, "floe1")
	awaitCluster(t, id, p.up()...)
	ice.flows(t)
}

func TestComposeOverrideReplacesRtmgrSimulator(t *testing.T) {
	if !isolated(t) {
		return
	}
	clone, err := filepath.Abs("../..")
	must(t, err)
	t.Setenv("FLOE_CLONE", clone)
	ric := scratch(t)
	base := write(t, ric, "docker-compose.yml", `
services:
  rtmgr_sim:
    image: simulator
    build: {context: .}
    networks: {ric_network: {ipv4_address: 10.0.2.15}}
networks:
  ric_network: {ipam: {config: [{subnet: 10.0.2.0/24}]}}
`)
	p := newProject(t, "-f", base, "-f", "compose.srsran.yaml")
	write(t, ric, "ric/configs/routes.rtg", routeTable(1100))
	p.up()

	e2term := startApp(t, rmrapp.Config{Listen: listenerIP + ":38000", Control: listenerIP + ":4561"})
	post(t, "http://10.0.2.15:12020/ric/v1/handles/e2t", `{"E2TAddress":"`+e2term.ID()+`"}`)
	awaitRoute(t, e2term, 1100)
	write(t, ric, "ric/configs/routes.rtg", routeTable(1102))
	awaitRoute(t, e2term, 1102)
}
