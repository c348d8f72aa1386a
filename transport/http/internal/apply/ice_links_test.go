package apply_test

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/floetest/apitest"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/http/internal/apply"
)

func TestExportRepeatsTheAddressesOfLinks(t *testing.T) {
	const script = `create A
link A Grid/X -3 --at "@ \"a b\\\\c\""
link A IceStorm/A 0 --at "-s:ssl -h \"::1\" -p 1 -t 5"
link A "a\\/b/c d" 5 --at "tcp -h a -p 1 -t 5:tcp -h b -p 2 -t 5"
`
	w := newFixture(t)
	w.ApplyFiles(t, apitest.Files("g", script))
	if diff := cmp.Diff(api.NewFile("graph.txt", script), w.export(t)[0]); diff != "" {
		t.Errorf("the export differs (-want +got):\n%s", diff)
	}
}

func TestApplyChangesAnIceLinkInPlace(t *testing.T) {
	for _, instance := range []string{"east", "IceStorm"} {
		w, to := newFixture(t), instance+"/X"
		w.ApplyFiles(t, apitest.Files("g", "create A; link A "+to+" 5 --at @one"))
		serial := w.group.View().Graph.Topic("A").Links[0].Serial
		for _, c := range []struct {
			script string
			want   []api.Change
		}{
			{"link A " + to + " 5", []api.Change{}},
			{"link A " + to + " 5 --at '-t @ one'", []api.Change{}},
			{"link A " + to + " 7", []api.Change{{Op: "cost", From: "A", To: to, Cost: 7, Was: 5, At: "@ one", WasAt: "@ one"}}},
			{"link --at=@two A " + to + " 7", []api.Change{{Op: "cost", From: "A", To: to, Cost: 7, Was: 7, At: "@ two", WasAt: "@ one"}}},
		} {
			got := w.ApplyFiles(t, allowingLoss(apitest.Pruning(apitest.Files("g", c.script))))
			if diff := cmp.Diff(c.want, got.Changes); diff != "" || got.Warnings != nil {
				t.Errorf("%s: warnings %q, changes (-want +got):\n%s", c.script, got.Warnings, diff)
			}
			if links := w.group.View().Graph.Topic("A").Links; len(links) != 1 || links[0].Serial != serial {
				t.Fatalf("%s: the links are %+v", c.script, links)
			}
		}
	}
}

func TestPruneWarnsOnceOfTheIceLinksThatItKeeps(t *testing.T) {
	const all = "create A B; link A east/X --at @one; link B IceStorm/X --at @two"
	for name, c := range map[string]struct {
		script      string
		only, match []string
		named       string
		links       int
	}{
		"all are listed":      {script: all, links: 2},
		"one is missing":      {script: "create B; link A east/X", named: `from "B" to "IceStorm/X";`, links: 2},
		"two are missing":     {script: "create A B", named: `from "A" to "east/X" and 1 more;`, links: 2},
		"one matches":         {script: "create A B", match: []string{"B"}, named: `from "B" to "IceStorm/X";`, links: 2},
		"only topics":         {script: "create A B", only: []string{"topics"}, links: 2},
		"its topic is pruned": {script: "link A east/X", links: 1},
	} {
		w := newFixture(t)
		w.ApplyFiles(t, apitest.Files("g", all))

		req := apitest.Pruning(apitest.Files("g", c.script))
		req.Only = c.only
		req.Match = c.match
		got := w.ApplyFiles(t, req).Warnings

		if c.named == "" && got != nil {
			t.Errorf("%s: got the warnings %q", name, got)
		}
		if c.named != "" && (len(got) != 1 || !strings.Contains(got[0], c.named)) {
			t.Errorf("%s: got the warnings %q, want one with %q", name, got, c.named)
		}
		if links, _ := w.group.View().Graph.Totals(); links != c.links {
			t.Errorf("%s: %d links remain, want %d", name, links, c.links)
		}
	}
}

func TestApplyConvertsAnIceLinkToARegisteredCluster(t *testing.T) {
	w := newFixture(t)
	w.ApplyFiles(t, apitest.Files("g", "create A; link A east/X 5 --at @one"))
	serial := w.group.View().Graph.Topic("A").Links[0].Serial
	w.ApplyFiles(t, apitest.Files("g", "clusters add east h:1; link A east/X 5"))
	if l := w.group.View().Graph.Topic("A").Links[0]; l.Serial != serial || l.Remote.Cluster == "" {
		t.Errorf("the link has the serial %d and the target %+v", l.Serial, l.Remote)
	}
}

func TestApplyRefusesBadAddresses(t *testing.T) {
	w := configured(t)
	for script, want := range map[string]string{
		"link A Old/X --at":                          "it is empty",
		"link A Old/X --at tcp -h h -p 1":            "write --at",
		`link A Old/X --at="tcp -h h -p 1"`:          "write --at",
		"link A Old/X --at @ a":                      "write --at",
		"link A Old/X --at h:1":                      "is not an address",
		"link A Old/X --at @a --at @b":               "given twice",
		"link A Old/X --at @a; link A Old/X --at @b": "another --at",
		"link A B --at @a":                           "INSTANCE/TOPIC",
		"link A IceStorm/B --at @a":                  "link exists",
		"link A --to-messages 7 --at @a":             "not to both",
	} {
		w.refuses(t, apitest.Files("g", script), want)
	}
}

func TestUndoRestoresAnAddressUnlessItChangedAgain(t *testing.T) {
	for later, want := range map[string]string{"@two": "@ one", "@three": "@ three"} {
		w := newFixture(t)
		w.ApplyFiles(t, apitest.Files("g", "create A B; link A Old/X --at @one"))
		undo := w.applyWith(t, apitest.Files("g", "link A Old/X --at @two"), "Floe-Undo", "ask").Undo
		w.ApplyFiles(t, apitest.Files("g", "link A Old/X --at "+later))
		w.ApplyFiles(t, apitest.Files("undo", undo))
		if _, links, _ := w.Do(t, "GET", "/v1/links", nil); !strings.Contains(links, want) {
			t.Errorf("after %s, want %q in %s", later, want, links)
		}
	}
}

func TestPruneKeepsALinkThatReturnsFromAClusterToAnAddress(t *testing.T) {
	w := newFixture(t)
	files := apitest.Files("g", "create A; link A east/X 5 --at @one")
	w.ApplyFiles(t, files)
	w.ApplyFiles(t, apitest.Files("g", "clusters add east h:1"))
	w.ApplyFiles(t, apitest.Files("g", "link A east/X 5"))
	converted := w.group.View().Graph.Topic("A").Links[0]
	if converted.Remote.Cluster == "" {
		t.Fatalf("the link does not lead to the cluster: %+v", converted.Remote)
	}
	w.ApplyFiles(t, allowingLoss(apitest.Pruning(files)))
	links := w.group.View().Graph.Topic("A").Links
	if len(links) != 1 || links[0].Serial != converted.Serial || links[0].Remote.Cluster != "" {
		t.Errorf("after the return to the address, the links are %+v", links)
	}
}

func TestPruneKeepsALinkThatItConverts(t *testing.T) {
	w := newFixture(t)
	w.ApplyFiles(t, apitest.Files("g", "create A; link A east/X 5 --at @one"))
	got := w.ApplyFiles(t, apitest.Pruning(apitest.Files("g", "clusters add east h:1; create A; link A east/X 5")))
	if len(got.Changes) != 1 || got.Changes[0].To != "east/X" {
		t.Errorf("the changes are %+v, want only that of the link to east/X", got.Changes)
	}
}

func TestExportOfAnIceLinkHasNoWarning(t *testing.T) {
	w := newFixture(t)
	w.ApplyFiles(t, apitest.Files("g", "create A; link A Old/X --at @one"))
	_, body, _ := w.Do(t, "GET", "/v1/export", nil)
	if !strings.Contains(body, "graph.txt") || strings.Contains(body, "left out") {
		t.Errorf("the export is %s", body)
	}
}

func TestUndoAcceptsAFileThatRecordsOnlyTheCost(t *testing.T) {
	left := base64.StdEncoding.EncodeToString([]byte(`{"the link from \"A\" to \"Old/topic.X\"":"7"}`))
	for later, want := range map[string]int32{"7": 5, "9": 9} {
		w := newFixture(t)
		w.ApplyFiles(t, apitest.Files("g", "create A B; link A Old/X 5 --at @one"))
		undo := w.applyWith(t, apitest.Pruning(apitest.Files("g", "link A Old/X 7")), "Floe-Undo", "ask").Undo
		commands, _, _ := strings.Cut(undo, "\nleft ")
		w.ApplyFiles(t, apitest.Files("g", "link A Old/X "+later))
		w.ApplyFiles(t, apitest.Files("undo", commands+"\nleft "+left+"\nend\n"))
		if got := w.group.View().Graph.Topic("A").Links[0].Cost; got != want {
			t.Errorf("the undo of the cost %s gives %d, want %d", later, got, want)
		}
	}
}

func TestCheckRequiresTheTopicOfAClusterButNotThatOfAnAddress(t *testing.T) {
	files := apitest.Files("g", "create A; link A west/X; link A Old/X --at @one; link A B")
	summary, err := apply.Check(files, func(err error) *api.Error { return &api.Error{Message: err.Error()} })
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"west/X", "B"}, summary.Required); diff != "" {
		t.Errorf("required topics (-want +got):\n%s", diff)
	}
}

// Linked IceStorms often all have the default instance name, and a link is converted by registering that name.
func TestLinkToAClusterWithOurInstanceNameSurvivesItsExport(t *testing.T) {
	newCluster := func() *fixture {
		return newFixture(t, func(c *floehttp.Config) { c.Clusters = &contactCounter{Clusters: apitest.RemoteCluster{}} })
	}
	w := newCluster()
	w.ApplyFiles(t, apitest.Files("g", "create A B; link A IceStorm/A 5 --at @one; link A IceStorm/B 1"))
	w.ApplyFiles(t, apitest.Files("g", "clusters add IceStorm h:1; link A IceStorm/A 5"))
	export := w.export(t)
	if want := "create A\ncreate B\nlink A B 1\nlink A IceStorm/A 5\n"; export[0].Text != want {
		t.Fatalf("the graph is %q, want %q", export[0].Text, want)
	}

	for name, files := range map[string]api.ApplyFiles{
		"the export":                      {Files: export},
		"a local link with its full name": apitest.Files("g", "link A IceStorm/A 5; link A IceStorm/B 1; create B"),
	} {
		if got := w.ApplyFiles(t, apitest.Checking(apitest.Pruning(files))); got.Plan != "none" {
			t.Errorf("%s would make the changes %+v", name, got.Changes)
		}
	}

	rebuilt := newCluster()
	rebuilt.ApplyFiles(t, api.ApplyFiles{Files: export})
	rebuilt.wantExport(t, export)
}
