package graph_test

import (
	"encoding/json"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"floe/cmd/node/internal/cli/clitest"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/poll"
	"floe/scripts/rmrapp"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/ice/proto"
)

// fate is what applying an old export does to a later change.
type fate string

const (
	refused   fate = "refused"   // nothing changes, and the error names the flag that permits it
	kept      fate = "kept"      // the apply succeeds, and names what it leaves
	reverted  fate = "reverted"  // the cluster matches the files again
	untouched fate = "untouched" // the files do not describe it
)

// oldExportCase is a change that follows an export. Its steps are those of [site.run].
type oldExportCase struct {
	name          string
	before, after []string
	want          fate
	// named is a part of the output, and flag what permits a refused change.
	named, flag string
}

const (
	deny        = "access default deny"
	addApp      = "token add app --role publish --out app.token"
	widening    = "--allow-widening"
	loss        = "--allow-loss"
	durableA    = "policy set A --durable"
	latestA     = "policy set A --latest"
	keptWarning = `kept: topic "new", because it has subscribers; add it to the files, or remove it with floe destroy`
)

var oldExportCases = []oldExportCase{
	{name: "topic without clients", after: []string{"create new"}, want: reverted, named: "- topic new"},
	{name: "topic with only a publisher", after: []string{"create new", "nats-publish root new"}, want: reverted, named: "- topic new"},
	{name: "topic with a subscriber by pattern", after: []string{"create new", "nats root >"}, want: reverted, named: "- topic new"},
	{name: "topic with a group without workers", after: []string{"create new", "policy set new --durable", "group add new g", "pub new one"},
		want: reverted, named: "set aside for floe failed replay: 1 queued event"},
	{name: "topic with an Ice subscriber", after: []string{"create new", "ice new"}, want: kept, named: keptWarning},
	{name: "topic with a NATS subscriber", after: []string{"create new", "nats root new"}, want: kept, named: keptWarning},
	{name: "topic with a JSON subscriber", after: []string{"create new", "nats root $FLOE.JSON.new"}, want: kept, named: keptWarning},
	{name: "topic with an HTTP subscriber", after: []string{"create new", "http root new"}, want: kept, named: keptWarning},
	{name: "topic with a worker", after: []string{"create new", "policy set new --durable", "group add new g", "nats root new g"},
		want: kept, named: keptWarning},
	{name: "topic with a link from another cluster", after: []string{"create new", "far-link new"},
		want: kept, named: `kept: topic "new", because another cluster links to it`},
	{name: "destroyed topic", after: []string{"destroy B"}, want: reverted, named: "+ topic B"},
	{name: "subscribers of a named topic", after: []string{"ice A", "nats root A", "http root A"}, want: untouched},

	{name: "link", after: []string{"link A B", "ice B"}, want: reverted, named: "- A to B"},
	{name: "removed link", before: []string{"link A B"}, after: []string{"unlink A B"}, want: reverted, named: "+ A to B"},
	{name: "cost", before: []string{"link A B 1"}, after: []string{"link A B 2 --replace"}, want: reverted, named: "to undo"},
	{name: "link to an Ice server", after: []string{"script link A Old/X --at @new"}, want: kept, named: "use floe unlink"},
	{name: "moved link", before: []string{"script link A Old/X --at @old"}, after: []string{"script link A Old/X --at @new"},
		want: refused, named: `the link from "A" to "Old/X"`, flag: loss},
	{name: "link with fewer endpoints", before: []string{`script link A Old/X --at "tcp -h 127.0.0.1 -p 9:tcp -h 127.0.0.2 -p 9"`},
		after: []string{`script link A Old/X --at "tcp -h 127.0.0.1 -p 9"`}, want: reverted, named: "127.0.0.2"},
	{name: "group", before: []string{durableA}, after: []string{"group add A g", "pub A one"},
		want: reverted, named: "set aside for floe failed replay: 1 queued event"},
	{name: "prefetch", before: []string{durableA, "group add A g"}, after: []string{"group add A g --prefetch 2"}, want: reverted, named: "prefetch"},

	{name: "durable policy with a backlog", after: []string{durableA, "ice A", "pub A one"}, want: reverted, named: "- policy set A"},
	{name: "receipts", after: []string{durableA + " --receipts"}, want: reverted, named: "this ends --receipts"},
	{name: "receipts with a publisher", after: []string{durableA + " --receipts", "nats-publish root A"},
		want: refused, named: "if it waits for receipts", flag: loss},
	{name: "receipts with only a subscriber", after: []string{durableA + " --receipts", "nats root A"}, want: reverted, named: "this ends --receipts"},
	{name: "latest", after: []string{latestA}, want: refused, named: `clear the latest values of "A"`, flag: loss},
	{name: "latest with a publisher", after: []string{latestA, "nats-publish root A"}, want: refused, named: "if it waits for receipts", flag: loss},
	{name: "latest without a topic", after: []string{"policy set C --latest"}, want: reverted, named: "- policy set C"},
	{name: "latest under another pattern", before: []string{latestA}, after: []string{"policy set * --latest", "policy remove A", "destroy B"},
		want: reverted, named: "+ " + latestA},
	{name: "topic with latest values", before: []string{"policy set new --latest"}, after: []string{"create new"},
		want: refused, named: `clear the latest values of "new"`, flag: loss},
	{name: "lifted age limit", before: []string{durableA + " --max-age 1h"}, after: []string{durableA}, want: reverted, named: "--max-age"},
	{name: "lifted age limit with a backlog", before: []string{durableA + " --max-age 1h", "group add A g"},
		after: []string{durableA, "pub A one"}, want: refused, named: `may discard 1 queued event of topic "A"`, flag: loss},
	{name: "longer keep with a backlog", before: []string{durableA + " --keep 1h"}, after: []string{durableA, "ice A", "pub A one"},
		want: refused, named: `may discard 1 queued event of topic "A"`, flag: loss},

	{name: "deny", after: []string{deny}, want: refused, named: "floe export again", flag: widening},
	{name: "end of deny", before: []string{deny}, after: []string{"access default allow"}, want: reverted, named: "+ " + deny},
	{name: "end of deny with an Ice subscriber", before: []string{deny}, after: []string{"access default allow", "ice A"},
		want: refused, named: `Ice subscriber "billing" of "A"`, flag: loss},
	{name: "end of deny with a NATS subscriber", before: []string{deny, addApp}, after: []string{"access default allow", "nats app A"},
		want: refused, named: "cut off client", flag: loss},
	{name: "first grant", after: []string{"access grant 10.0.0.1"}, want: refused, named: "10.0.0.1/32", flag: widening},
	{name: "narrower grant", before: []string{"access grant 10.0.0.1 --publish >"}, after: []string{"access grant 10.0.0.1 --publish A"},
		want: refused, named: "10.0.0.1/32", flag: widening},
	{name: "revoked grant", before: []string{deny, "access grant 10.0.0.1 --publish A"}, after: []string{"access revoke 10.0.0.1"},
		want: refused, named: "10.0.0.1/32", flag: widening},
	{name: "unused grant", before: []string{deny}, after: []string{"access grant 10.0.0.1 --publish A"}, want: reverted, named: "- access grant"},
	{name: "grant with an Ice subscriber", before: []string{deny}, after: []string{"access grant 127.0.0.1 --subscribe A", "ice A"},
		want: refused, named: `Ice subscriber "billing" of "A"`, flag: loss},
	{name: "wider grant with an HTTP subscriber", before: []string{addApp + " --subscribe A"},
		after: []string{"access grant token:app --subscribe >", "http app B"}, want: refused, named: "cut off client", flag: loss},
	{name: "wider grant with a publisher", before: []string{addApp + " --publish A"},
		after: []string{"access grant token:app --publish >", "nats-publish app B"}, want: refused, named: "cut off client", flag: loss},
	{name: "wider grant that its subscriber does not use", before: []string{addApp + " --subscribe A"},
		after: []string{"access grant token:app --subscribe > --publish B", "nats app A"}, want: reverted, named: "- access grant"},
	{name: "grant with a link from another cluster", before: []string{deny}, after: []string{"access grant anonymous --publish A", "far-link A"},
		want: refused, named: `to "A"`, flag: loss},
	{name: "token with a grant", after: []string{addApp + " --subscribe A", "nats app A"}, want: kept, named: "the grant of token:app"},
	{name: "token without a grant", after: []string{addApp, "token renew app"}, want: untouched},
	{name: "removed token", before: []string{deny, addApp + " --subscribe A"}, after: []string{"token remove app"},
		want: reverted, named: "token:app matches no known principal"},
	{name: "revocation", after: []string{"cert revoke 0123456789abcdef0123456789abcdef"}, want: untouched},

	{name: "cluster", after: []string{"far-cluster", "link A far/X"}, want: reverted, named: "- clusters add far"},
	{name: "first routes", after: []string{"routes load one.rt"}, want: kept, named: "no full table"},
	{name: "other routes", before: []string{"routes load one.rt"}, after: []string{"routes load two.rt"}, want: reverted, named: "- mse|1001"},
	{name: "MEID", after: []string{"meid set 127.0.0.1:9 m"}, want: reverted, named: "- mme_ar"},
	{name: "relay", after: []string{"routes relay on"}, want: reverted, named: "- routes relay on"},
	{name: "standby", after: []string{"routes standby on"}, want: untouched},
	{name: "RMR listener without routes", after: []string{"routes listeners add 127.0.0.1:9"}, want: reverted, named: "- routes listeners add"},
	{name: "absent RMR listener", before: []string{"routes load one.rt"},
		after: []string{"routes listeners add 127.0.0.1:9", "await unreachable"}, want: reverted, named: "- routes listeners add"},
	{name: "running RMR listener", before: []string{"routes load one.rt"}, after: []string{"rmr-listener", "await current"},
		want: refused, named: "RMR application", flag: loss},
	{name: "Slice without clients", after: []string{"slice load Events.ice"}, want: reverted, named: "- slice file Events.ice"},
	{name: "Slice with a JSON subscriber", after: []string{"slice load Events.ice", "nats root $FLOE.JSON.A"},
		want: refused, named: "if it uses JSON", flag: loss},
}

func TestUnattendedPruneOfAnOldExportOpensNothingAndCutsNobodyOff(t *testing.T) {
	needs.Time(t)
	for _, c := range oldExportCases {
		t.Run(c.name, func(t *testing.T) {
			s := newSite(t)
			s.run(c.before...)
			s.run("export config")
			s.run(c.after...)
			state, subscribers := s.state(), s.subscribers()

			drift := 7
			if c.want == untouched || c.want == kept && !strings.Contains(c.named, "kept: topic") {
				drift = 0 // no files could remove it
			}
			diff := s.floe(drift, "apply --prune --diff --detailed-exit-code config")
			if c.want == refused && strings.Contains(diff, "--if-plan") {
				t.Errorf("the diff advises a command that is refused:\n%s", diff)
			}

			exit := 0
			if c.want == refused {
				exit = 1
			}
			out := s.floe(exit, "apply --prune --yes config")
			if !strings.Contains(out, c.named) || !strings.Contains(out, c.flag) || strings.Contains(out, "- subscriber") {
				t.Errorf("the output should name %q and %q, and no removed subscriber:\n%s", c.named, c.flag, out)
			}
			if got := s.subscribers(); got != subscribers {
				t.Errorf("the subscriptions were %q, and are %q", subscribers, got)
			}

			switch c.want {
			case refused, untouched:
				if got := s.state(); got != state {
					t.Errorf("the state has changed from\n%s\nto\n%s", state, got)
				}
			case kept:
				s.floe(drift, "apply --prune --diff --detailed-exit-code config")
			}
			if c.want == refused {
				s.floe(0, "apply --prune config "+c.flag)
			}
			if c.want != kept {
				s.floe(0, "apply --prune --diff --detailed-exit-code config")
			}
		})
	}
}

// site is a node with the topics A and B, and the administrator root. Its files are in the working directory.
type site struct {
	t       *testing.T
	address string
	admin   *client.Client
	runner  func(code int, stdin string, args ...string) (stdout, stderr string)
}

func newSite(t *testing.T) *site {
	t.Chdir(clitest.WriteTree(t, map[string]string{
		"one.rt":     "newrt|start\nmse|1000|-1|127.0.0.1:9\nnewrt|end\n",
		"two.rt":     "newrt|start\nmse|1001|-1|127.0.0.1:9\nnewrt|end\n",
		"Events.ice": "module Demo { interface Events { void message(string text); } }\n",
	}))
	_, address := clitest.StartNode(t, "--nats", "127.0.0.1:0", "--rmr", "127.0.0.1:0", "--rtg", "127.0.0.1:0", "--stop-timeout", "100ms")
	s := &site{t: t, address: address, runner: clitest.Runner(t, address, t.TempDir())}
	s.runner(0, "", "create", "A", "B")
	s.runner(0, "", "token", "add", "root", "--role", "cluster", "--out", "root.token")

	s.admin = client.New(client.Config{Addresses: []string{address}, Token: s.secret("root"), Timeout: floetest.Patience})
	t.Cleanup(s.admin.Close)
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) secret(token string) string {
	text, err := os.ReadFile(token + ".token")
	s.must(err)
	return strings.TrimSpace(string(text))
}

// floe runs a command as root, and returns all its output.
func (s *site) floe(code int, line string) string {
	s.t.Helper()
	stdout, stderr := s.runner(code, "", append(strings.Fields(line), "--token-file", "root.token")...)
	return stdout + stderr
}

// run runs commands of floe, and starts the programs that the other steps name.
func (s *site) run(steps ...string) {
	s.t.Helper()
	for _, step := range steps {
		verb, rest, _ := strings.Cut(step, " ")
		switch args := append(strings.Fields(rest), ""); verb {
		case "script":
			s.runner(0, rest, "apply", "-", "--token-file", "root.token")
		case "ice": // TOPIC
			s.subscribeOverIce(args[0])
		case "nats": // TOKEN SUBJECT [GROUP]
			nc := s.connect(args[0])
			_, err := nc.QueueSubscribeSync(args[1], args[2])
			s.must(err)
			s.must(nc.Flush())
		case "nats-publish": // TOKEN SUBJECT
			nc := s.connect(args[0])
			s.must(nc.Publish(args[1], nil))
			s.must(nc.Flush())
		case "http": // TOKEN TOPIC
			s.openStream(args[0], args[1])
		case "far-cluster":
			s.floe(0, "clusters add far "+addressOf(s.t, startFar(s.t), "peer"))
		case "far-link": // TOPIC
			s.linkFromFar(args[0])
		case "rmr-listener":
			app, err := rmrapp.Start(rmrapp.Config{Listen: "127.0.0.1:0", Control: "127.0.0.1:0"})
			s.must(err)
			s.t.Cleanup(app.Close)
			s.floe(0, "routes listeners add "+app.ControlAddress())
		case "await": // STATE
			poll.Until(s.t, "an application that is "+rest, func() bool { return strings.Contains(s.floe(0, "routes apps"), rest) })
		default:
			s.floe(0, step)
		}
	}
}

// subscribeOverIce adds a subscriber whose address is that of no Ice server, so its events wait.
func (s *site) subscribeOverIce(topic string) {
	proxy, err := proto.ParseProxy("billing:tcp -h 127.0.0.1 -p " + s.address[strings.LastIndex(s.address, ":")+1:])
	s.must(err)
	_, err = s.admin.ImportIceStorm(s.t.Context(), api.ImportIceStorm{Instance: "IceStorm", Topics: []string{topic},
		Receivers: []api.ImportReceiver{{Topic: topic, Proxy: proto.AppendProxy(nil, &proxy, proto.Encoding11)}}})
	s.must(err)
}

func addressOf(t *testing.T, node, listener string, flags ...string) string {
	out, _ := clitest.MustRun(t, node, append([]string{"members", "--json"}, flags...)...)
	var members []api.Member
	if err := json.Unmarshal([]byte(out), &members); err != nil {
		t.Fatal(err)
	}
	if listener == "peer" {
		return members[0].Address
	}
	return members[0].Addresses[listener][0]
}

func (s *site) connect(token string) *nats.Conn {
	ignore := nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})
	nc, err := nats.Connect(addressOf(s.t, s.address, "nats", "--token-file", "root.token"), nats.Token(s.secret(token)), ignore)
	s.must(err)
	s.t.Cleanup(nc.Close)
	return nc
}

func (s *site) openStream(token, topic string) {
	req, err := http.NewRequestWithContext(s.t.Context(), "GET", "http://"+s.address+"/v1/events?topic="+url.QueryEscape(topic), nil)
	s.must(err)
	req.Header.Set("Authorization", "Bearer "+s.secret(token))

	stream, err := http.DefaultClient.Do(req)
	s.must(err)
	s.t.Cleanup(func() { stream.Body.Close() })
	if stream.StatusCode != http.StatusOK {
		s.t.Fatalf("the stream of %s got %s", topic, stream.Status)
	}
}

// startFar starts another cluster, which has the topic X.
func startFar(t *testing.T) (address string) {
	_, address = clitest.StartNode(t, "--stop-timeout", "100ms")
	clitest.MustRun(t, address, "create", "X")
	return address
}

func (s *site) linkFromFar(topic string) {
	far := startFar(s.t)
	clitest.MustRun(s.t, far, "clusters", "add", "near", addressOf(s.t, s.address, "peer", "--token-file", "root.token"))
	clitest.MustRun(s.t, far, "link", "X", "near/"+topic)
	poll.Until(s.t, "the incoming link", func() bool { return strings.Contains(s.floe(0, "links --incoming"), "/X to "+topic) })
}

// state returns a new export, and the access rules that an export lacks.
func (s *site) state() string {
	dir := s.t.TempDir()
	s.floe(0, "export "+dir)
	files, err := filepath.Glob(filepath.Join(dir, "*.txt"))
	s.must(err)

	text := s.floe(0, "token list --json") + s.floe(0, "access list")
	for _, file := range files {
		content, err := os.ReadFile(file)
		s.must(err)
		text += string(content)
	}
	return text
}

// subscribers returns the subscriptions of the clients that are in force.
func (s *site) subscribers() (text string) {
	var all []api.Client
	s.must(json.Unmarshal([]byte(s.floe(0, "clients --json")), &all))
	for _, c := range all {
		if c.Protocol != "group" && len(c.Subscriptions) > 0 {
			text += c.ID + " " + strings.Join(c.Subscriptions, " ") + "\n"
		}
	}
	return text
}
