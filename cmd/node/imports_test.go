package main

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

// Groups of packages for the table below. A pattern that ends in /... includes subpackages.
const (
	state = " fsm topics/... routing/... "
	// support is open to every protocol: the codecs, and helpers that know no protocol.
	support = " transport/ice/proto transport/rmr/proto transport/internal/... transport/seldom transport/socket transport/trace cluster/atomicfile cluster/finding cluster/helddir cluster/wake cluster/presence transport/clients transport/resolve transport/standing transport/slice/... transport/typed transport/latest "
)

// allowed lists the packages of this module that product code may import. A package
// without a row uses that of its closest parent; with none it may import nothing.
// Imports point one way: cmd/node, transport, cluster, fsm, then topics and routing.
var allowed = map[string]string{
	"cmd/node":          "cmd/node/internal/...",
	"cmd/node/internal": state + "cluster cluster/atomicfile cluster/datadir cluster/finding cluster/helddir cluster/logstore cluster/wake cluster/presence transport/... cmd/node/internal/...",

	"cmd/node/internal/cli/clitest": "cmd/node/internal/cli/command transport/... scripts/floetest/...", // only tests import it

	"transport/certs":        "fsm topics topics/access cluster/atomicfile cluster/helddir transport/resolve",
	"transport/delivery":     state + support + "transport/delivery/internal/...",
	"transport/federation":   state,
	"transport/http":         state + support + "cluster transport/http/... transport/certs transport/delivery transport/federation transport/routeload",
	"transport/ice":          state + support + "cluster transport/certs transport/delivery transport/ice/server transport/ice/internal/...",
	"transport/ice/admin":    support + "topics transport/delivery transport/ice transport/ice/server transport/ice/internal/adminconfig",
	"transport/ice/config":   "transport/certs transport/ice transport/ice/internal/adminconfig transport/ice/client transport/ice/icestorm transport/ice/proto transport/ice/discovery transport/internal/websocket",
	"transport/ice/client":   support + "topics transport/delivery transport/ice/internal/...",
	"transport/ice/icestorm": support + "topics",
	"transport/ice/internal": support,
	"transport/ice/proto":    "",
	"transport/ice/server":   support + "topics/access transport/certs transport/ice/internal/...",
	"transport/internal":     "transport/internal/... transport/seldom cluster/atomicfile cluster/helddir cluster/wake",
	"transport/latest":       state + "cluster/atomicfile cluster/finding cluster/helddir cluster/wake transport/ice/proto",
	"transport/native":       state + support + "transport/delivery",
	"transport/nats":         state + support + "transport/certs transport/delivery transport/native",
	"transport/nbi":          state + support + "transport/nbi/internal/...",
	"transport/rmr":          state + support + "transport/rmr/internal/...",
	"transport/rmr/probe":    state + "cluster/wake cluster/presence transport/resolve transport/rmr/internal/...",
	"transport/rmr/proto":    "",
	"transport/routeload":    state,
	"transport/slice":        "fsm topics/subject transport/ice/proto transport/textfile transport/internal/fastbase64",
	"transport/socket":       "transport/internal/...",
	"transport/standing":     "cluster/wake",
	"transport/trace":        "cluster/wake",
	"transport/typed":        "fsm topics/subject cluster/finding transport/slice",
	"transport/wire":         "transport/internal/... transport/seldom transport/socket transport/resolve cluster/wake",

	"transport/http/eventargs": "topics/subject transport/http/api transport/http/eventjson transport/latest transport/native transport/typed",

	"transport/internal/advice":  "topics transport/ice/proto",
	"transport/internal/appaddr": "fsm",
	"transport/internal/auth":    "fsm topics/access transport/certs",
	"transport/internal/icelink": "topics transport/ice/proto",
	"transport/internal/proxies": "transport/ice/proto",

	"transport/internal/websocket": "transport/ice/proto",

	"cluster":             "fsm cluster/atomicfile cluster/datadir cluster/finding cluster/helddir cluster/logstore cluster/wake cluster/internal/...",
	"cluster/clustertest": "cluster cluster/logstore/...",
	"cluster/datadir":     "cluster/atomicfile cluster/helddir",
	"cluster/finding":     "topics/brief",
	"cluster/logstore":    "cluster/atomicfile cluster/datadir cluster/helddir cluster/logstore cluster/wake cluster/internal/advice cluster/internal/owner",

	"cluster/internal/raftnet/rafttest": "fsm cluster/internal/raftnet scripts/floetest/memnet", // only tests import it

	"fsm":            "topics/... routing/...",
	"topics/access":  "topics topics/subject topics/internal/tree",
	"topics":         "topics/internal/tree",
	"routing/derive": "routing",
}

// cliOrder lists the packages of the command line. Each may import only those after it.
var cliOrder = strings.Fields(`cli/clitest cli cli/graph cli/monitor cli/backup cli/member cli/node cli/rmr cli/event
	cli/security cli/command cli/flagvalue cli/console cli/outfile`)

// followsCLIOrder reports whether from may import target, a package below cli.
func followsCLIOrder(from, target string) bool {
	rank := func(pkg string) int { return slices.Index(cliOrder, strings.TrimPrefix(pkg, "cmd/node/internal/")) }
	return rank(from) >= 0 && rank(from) < rank(target)
}

// computation is the part of the standard library that has no socket, file or clock.
const computation = "bufio bytes cmp compress/... crypto/sha256 encoding/... errors fmt hash/... io iter maps math math/bits slices sort strconv strings sync/... unicode/... "

// pure lists, for the packages that do no I/O, what they may import from outside this module.
var pure = map[string]string{
	"topics":               computation + "regexp",
	"topics/internal/tree": computation + "github.com/google/btree",
	"routing":              computation + "net/netip",
	"routing/derive":       computation,
	"topics/access":        computation + "net/netip regexp",
	"transport/ice/proto":  computation,
	"transport/rmr/proto":  computation,
	"transport/seldom":     computation + "time",
}

func matches(patterns, pkg string) bool {
	return slices.ContainsFunc(strings.Fields(patterns), func(pattern string) bool {
		root, tree := strings.CutSuffix(pattern, "/...")
		return pkg == root || tree && strings.HasPrefix(pkg, root+"/")
	})
}

// mayImport reports whether the package in the directory from may import the path imported.
func mayImport(from, imported string) bool {
	target, ours := strings.CutPrefix(imported, "floe/")
	if !ours {
		patterns, limited := pure[from]
		return !limited || matches(patterns, imported)
	}
	if strings.HasPrefix(target, "cmd/node/internal/cli/") && !followsCLIOrder(from, target) {
		return false
	}
	for dir := from; dir != "."; dir = path.Dir(dir) {
		if patterns, ok := allowed[dir]; ok {
			return matches(patterns, target)
		}
	}
	return false
}

func TestForbiddenImportsAreRefused(t *testing.T) {
	for _, edge := range [][2]string{
		{"transport/http", "floe/transport/ice"},
		{"transport/http", "floe/transport/rmr/relay"},
		{"transport/rmr/relay", "floe/transport/rmr/manager"},
		{"transport/unlisted", "floe/fsm"},
		{"cluster/internal/gossip", "floe/cluster"},
		{"cluster", "floe/topics"},
		{"cmd/node/internal/cli", "floe/scripts/floetest"},
		{"cmd/node/internal/cli", "floe/cmd/node/internal/cli/clitest"},
		{"cmd/node/internal/cli", "floe/cmd/node/internal/cli/unlisted"},
		{"cmd/node/internal/cli/rmr", "floe/cmd/node/internal/cli/graph"},
		{"cmd/node/internal/server", "floe/cmd/node/internal/cli/console"},
		{"topics", "time"},
	} {
		if mayImport(edge[0], edge[1]) {
			t.Errorf("%s may import %s", edge[0], edge[1])
		}
	}
}

type listed struct {
	ImportPath                         string
	Imports, TestImports, XTestImports []string
}

// virtual is the only package that may import testing/synctest.
const virtual = "floe/scripts/floetest/virtual"

func TestImportsPointOneWay(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-json=ImportPath,Imports,TestImports,XTestImports", "floe/...").Output()
	if err != nil {
		t.Fatal(err)
	}
	var seen []string
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p listed
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		from := strings.TrimPrefix(p.ImportPath, "floe/")
		seen = append(seen, from)
		if all := slices.Concat(p.Imports, p.TestImports, p.XTestImports); p.ImportPath != virtual && slices.Contains(all, "testing/synctest") {
			t.Errorf("%s imports testing/synctest: use %s, which works with the race detector", p.ImportPath, virtual)
		}
		for _, imported := range p.Imports {
			if !matches("scripts/...", from) && !mayImport(from, imported) {
				t.Errorf("%s imports %s, which the allow list does not permit", p.ImportPath, imported)
			}
		}
	}
	for _, table := range []map[string]string{allowed, pure} {
		for dir := range table {
			if !slices.ContainsFunc(seen, func(pkg string) bool { return matches(dir+"/...", pkg) }) {
				t.Errorf("there is no package in %s", dir)
			}
		}
	}
}
