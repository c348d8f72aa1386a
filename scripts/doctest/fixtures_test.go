package doctest_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/peers"
)

// fixture sets up what a page assumes but does not show.
type fixture struct {
	// serve starts external services, such as IceStorm, and records their addresses in the shell.
	serve func(*testing.T, *pageShell)
	// first holds commands to run before the page's first block. before holds commands to run before other blocks,
	// keyed by a prefix of the block's first line.
	first  string
	before map[string]string
	// replace holds pairs of a placeholder on the page and the text to run in its place.
	replace []string
}

// beforeBlock returns the commands to run before the block whose first line is line.
func (s *fixture) beforeBlock(line string) string {
	for begin, commands := range s.before {
		if strings.HasPrefix(line, begin) {
			return commands
		}
	}
	return ""
}

const threeNodes = `floe start --id n1 --bind 127.0.0.2 --data n1 --join 127.0.0.2:7400,127.0.0.3:7400,127.0.0.4:7400 --bootstrap-expect 3
floe start --id n2 --bind 127.0.0.3 --data n2 --join 127.0.0.2:7400,127.0.0.3:7400,127.0.0.4:7400 --bootstrap-expect 3
floe start --id n3 --bind 127.0.0.4 --data n3 --join 127.0.0.2:7400,127.0.0.3:7400,127.0.0.4:7400 --bootstrap-expect 3
export FLOE_ADDR=127.0.0.2:7480,127.0.0.3:7480,127.0.0.4:7480
`

// linkedTopics starts one node with two linked topics.
const linkedTopics = "floe start\nfloe create A B\nfloe link A B 5\n"

// inputFiles creates routes.txt, changed.txt, graph.txt and Weather.ice.
const inputFiles = `printf 'newrt|start\nmse|1000|-1|10.0.1.1:4560,10.0.1.2:4560;10.0.1.3:4560\nmse|1001,10.0.3.1:4560|7|10.0.1.4:4560\nmse|1002|-1|%%meid\nmse|12040|-1|%%meid\nmse|12050|7|10.0.1.1:4560\nnewrt|end|5\nmeid_map|start\nmme_ar|10.0.2.1:38000|gnb_001_001_0000019b gnb_001_001_0000019c\nmeid_map|end|1\n' > routes.txt
sed 's/mse|1000|-1|[^,]*,/mse|1000|-1|/' routes.txt > changed.txt
printf 'create C D\nlink C D 5\n' > graph.txt
printf 'module Demo { interface Monitor { void report(string sensorId); } }\n' > Weather.ice
`

const (
	rtmgrConfig = `printf 'PlatformComponents:\n- {name: SUBMAN, fqdn: 10.0.2.13, port: 4560}\nPlatformRoutes:\n- {messagetype: RIC_SUB_RESP, subscriptionid: -1, endpoint: SUBMAN}\n' > rtmgr-config.yaml
`
	makeN1Leader     = `floe status | grep '^leader  *n1 in' || floe transfer n1` // n2 may already be the leader
	ifCurrentVersion = `--if-version $(floe routes load --json routes.txt | grep -o '"version": *[0-9]*' | tr -dc 0-9)`
	unusedKey        = `$(floe keys list | awk '/^[0-9a-f]/ && NF == 2 {print $1}')` // the gossip key that no node encrypts with
)

// checkLinkEncrypted fails unless the link in the TLS example of federation.md is encrypted.
const checkLinkEncrypted = `floe links --json $EAST | grep '"encrypted": true'`

var fixtures = map[string]fixture{
	// The benchmarks take an hour, and a failure run can take longer, so these pages only list what would run.
	"docs/reference/benchmarks.md": {replace: []string{"scripts/bench all", "scripts/bench all --list", "scripts/bench render", "scripts/bench --help", "scripts/bench ice", "scripts/bench ice --list", "scripts/bench links", "scripts/bench links --list"}},
	"README.md": {
		first: "export FLOE_NATS=127.0.0.1:4222", // scripts/run would choose that address, which is not this run's
		replace: []string{"scripts/jepsen run", "scripts/jepsen run --plan", "go run docs/", "go -C '" + absoluteRoot() + "' run docs/",
			"load docs/", "load '" + absoluteRoot() + "'/docs/"},
		before: map[string]string{
			"./floe pub A --args": "until grep -q '\"subscribed' .output?*; do sleep 0.1; done",
			"printf 'newrt":       "until grep -q '\"args\":{\"sensorId' .output?*; do sleep 0.1; done",
			"./floe dev":          "until grep -q 'gnb1.*hello' .output?*; do sleep 0.1; done\nfloe status --check\nunset FLOE_NATS",
			"scripts/jepsen run":  "until floe status | grep -x 'status *healthy'; do sleep 0.1; done",
		},
	},
	"docs/operate/failure-testing.md": {first: threeNodes, replace: []string{"scripts/jepsen run", "scripts/jepsen run --plan"}},
	"docs/use/delivery.md":            {first: "floe start"},
	"docs/use/durable.md":             {first: "floe start"},
	// The clients' usual timeouts are too short for a loaded machine.
	"docs/use/nats.md": {replace: []string{
		`:4222")`, `:4222", nats.Timeout(time.Minute))`,
		"time.Second", "time.Minute",
		`request("A", "hello")`, `request("A", "hello", {timeout: 60_000})`,
	}},
	"docs/use/record-and-replay.md": {
		first: "floe start",
		before: map[string]string{
			"floe sub --recording": "floe pub weather hello\nuntil test -s run.jsonl; do sleep 0.1; done\nstop floe sub",
		},
	},
	"docs/use/federation.md": {
		before: map[string]string{"floe access grant cluster:east": checkLinkEncrypted},
		serve: func(t *testing.T, r *pageShell) {
			storm := peers.IceStorm(t, "--instance", "Other")
			_, endpoints, _ := strings.Cut(storm.Manager, ":")
			r.served = append(r.served, "tcp -h 127.0.0.1 -p 11000", endpoints)
		},
	},
	"docs/reference/commands.md": {
		serve: func(t *testing.T, r *pageShell) {
			dir, config := filepath.Join(r.dir, "var/lib/icestorm"), filepath.Join(r.dir, "etc/icestorm/config")
			storm := peers.IceStorm(t, "--dir", dir)
			if _, output, exit := peers.Admin(t, storm.Manager, "create Rain Wind", "link Rain Wind 5"); exit != 0 {
				t.Fatal(output)
			}
			if err := os.MkdirAll(filepath.Dir(config), 0o755); err != nil {
				t.Fatal(err)
			}
			properties := "IceBox.Service.IceStorm=IceStormService,37:createIceStorm\nIceStorm.InstanceName=IceStorm\nIceStorm.LMDB.Path=" + filepath.Join(dir, "0") + "\n"
			_, endpoints, _ := strings.Cut(storm.Manager, ":")
			properties += "IceStorm.TopicManager.Endpoints=" + endpoints + "\n"
			if err := os.WriteFile(config, []byte(properties), 0o600); err != nil {
				t.Fatal(err)
			}
			r.served = append(r.served, "IceStorm/TopicManager:tcp -h 10.0.0.5 -p 10000", storm.Manager, "icepeer", peers.Program(t))

			old := peers.IceStorm(t, "--instance", "Old")
			if _, output, exit := peers.Admin(t, old.Manager, "create X"); exit != 0 {
				t.Fatal(output)
			}
			_, endpoints, _ = strings.Cut(old.Manager, ":")
			r.served = append(r.served, "tcp -h 10.1.0.1 -p 10000", endpoints)
		},
		first: inputFiles + `head -c 32 /dev/urandom | base64 > secret
cp secret new-secret
export FLOE_GOSSIP_KEY_FILE=secret
floe start --id n1
floe start --id n2 --bind 127.0.0.2 --data n2 --join 127.0.0.1:7400
floe start --id n3 --bind 10.0.0.3 --data n3 --join 127.0.0.1:7400
floe start --id far --bind 10.0.0.1 --data far
floe create A --addr 10.0.0.1:7480
floe start --id east --bind 10.1.0.1 --data east
`,
		before: map[string]string{
			"floe policy remove 'orders.>'":                              "floe policy set 'orders.>' --durable",
			"floe group add orders.new billing":                          "floe create orders.new videos.new\nfloe policy set 'orders.>' --durable\nfloe policy set videos.new --durable",
			"floe config check floe.toml":                                `echo 'log-level = "debug"' > floe.toml`,
			"floe destroy A":                                             "floe create A B",
			"floe import bridge":                                         "floe create Rain",
			"floe import rtmgr --check":                                  rtmgrConfig + "floe start --id old --bind 10.0.0.7 --data old --nbi :3800 --nbi-config rtmgr-config.yaml",
			"floe join 10.0.0.1:7400":                                    "floe start --id j1 --bind 10.0.0.9 --data j1\nexport FLOE_ADDR=10.0.0.9:7480",
			"floe keys add new-secret":                                   "export FLOE_ADDR=127.0.0.1:7480\nhead -c 32 /dev/urandom | base64 > new-secret",
			"floe keys use 5a0c19e4":                                     "floe keys add new-secret",
			"floe link A B 5":                                            "floe create A B",
			"floe meid owner gnb_001":                                    "floe meid set 10.0.2.1:38000 gnb_001_001_0000019b",
			"floe remove n3":                                             "floe start --id n3 --bind 10.0.0.3 --data n3\nfloe join 127.0.0.1:7400 --addr 10.0.0.3:7480",
			"floe restore floe-2026-11-30.backup":                        "mv floe-20*.backup kept\nmv kept floe-2026-11-30.backup\nfloe start --id fresh --bind 10.0.0.8 --data fresh\nexport FLOE_ADDR=10.0.0.8:7480",
			"floe revert --to 1200 --diff":                               "export FLOE_ADDR=127.0.0.1:7480",
			"floe send --mtype 1000 --to 10.0.1.1:4560 hello":            "floe recv --listen 10.0.2.1:38000 --reply ok",
			"floe salvage floe-data/spool/set-aside-20261130-114012.000": "mkdir -p floe-data/spool/set-aside-20261130-114012.000",
			"floe token renew ci":                                        "floe token add ci",
			"floe policy set 'orders.>' --durable --keep":                "echo 'interface Plant { void setPoint(string name); }' > Plant.ice\nfloe slice load Plant.ice",
			"floe slice load Weather.ice":                                "floe policy remove plant.points\nfloe slice remove --yes",
			"floe sub A B":                                               "floe create plant.points\nfloe policy set plant.points --latest\nfloe pub plant.points --context floe.key=door open",
			"floe transfer n2":                                           makeN1Leader,
			"floe unsubscribe A category/name":                           "icepeer admin --manager 'IceStorm/TopicManager:tcp -h 127.0.0.1 -p 10000' subscribe A 'category/name:tcp -h 127.0.0.1 -p 9' retryCount=-1",
			"floe token add root":                                        "stop floe sub", // the subscriber has no token
			"floe token join --ttl 10m":                                  "export FLOE_TOKEN_FILE=root.token",
		},
		replace: []string{"--listen :4560", "--listen 10.0.1.1:4560", "--to 1200", `--to $(floe history --limit 2 | sed -n 1p | cut -d' ' -f1)`, "--before 1201", `--before $(floe history --limit 1 | cut -d' ' -f1)`, "--from 1200", "--from 1", "10.1.0.1:7400,10.1.0.2:7400", "10.1.0.1:7400",
			"--if-version 17", ifCurrentVersion, "keys use 5a0c19e4", "keys use " + unusedKey, "keys remove 81f3b6aa", "keys remove " + unusedKey, "--interval 10s", "--interval 1s", "http://rtmgr:3800", "http://10.0.0.7:3800"},
	},
	"docs/use/routing.md": {
		first:   inputFiles + "floe start\nfloe create A\n",
		replace: []string{"--if-version 17", ifCurrentVersion},
	},
	"docs/use/graph-scripts.md": {
		first: "floe start\n",
		before: map[string]string{
			"floe history --topic A": "floe apply --prune config\nfloe links alarms | grep -x 'alarms to north with cost 4'\n" +
				"floe create A B\nfloe link A B 5\nexport INDEX=$(floe history --limit 1 | cut -d' ' -f1)\nfloe destroy B",
		},
		replace: []string{"--before 20", "--before $((INDEX + 1))", "--from 19", "--from $INDEX", "from=19'", "from='$INDEX"},
	},
}

// absoluteRoot returns the path of the repository, for commands that run in another directory.
func absoluteRoot() string {
	path, err := filepath.Abs(root)
	if err != nil {
		panic(err)
	}
	return path
}
