package apply

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"floe/fsm"
	"floe/routing"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/http/draw"
	"floe/transport/http/internal/plan"
	"floe/transport/internal/icelink"
)

// maxGraphFile is the size in bytes at which an exported graph continues in another file. Each file must fit in one log
// entry, where a link to another cluster takes several times the size of its line.
const maxGraphFile = 1 << 20

// Export returns the configuration as files that depend on nothing else, such as ids or the order of creation.
func Export(v *fsm.View, withGrants bool) api.Export {
	out := exportGraph(v)
	out.Files = append(out.Files, exportGroups(v)...)
	if v.Partial() {
		out.Warnings = append(out.Warnings, "with a grant, the export has only the topics and links that it lets you see")
		return out
	}
	add := func(name, none string, lines []string) {
		out.Files = append(out.Files, api.NewFile(name, cmp.Or(strings.Join(lines, "\n"), none)+"\n"))
	}
	out.Files = append(out.Files, exportRoutes(v.Routes.Loaded)...)
	add("clusters.txt", "clusters none", clusterLines(v))
	add("policies.txt", "policy none", policyLines(v))
	add("rmr.txt", "", rmrLines(v))
	out.Slice = exportSlice(v)
	if withGrants {
		add("access.txt", "", append(accessLines(v), keepTokensLine(v)))
		if n := len(v.Grants.Policy().Revoked); n > 0 {
			out.Warnings = append(out.Warnings, "left out, because scripts cannot express it: the revocation of "+
				api.Plural(n, "certificate")+"; floe access list shows the ids for floe cert revoke")
		}
	} else {
		out.Warnings = append(out.Warnings, "the grants are left out, because reading them needs the role cluster")
	}
	return out
}

// noTable is a route file that changes nothing. An empty full table would remove the routes that are loaded later.
const noTable = "# No routes were loaded. To keep the whole table here, change updatert to newrt.\nupdatert|start\nupdatert|end\n"

func exportRoutes(loaded routing.State) []api.File {
	text := string(loaded.AppendText(nil))
	meids := strings.Index(text, "\nmeid_map|") + 1
	table := noTable
	if loaded.Table.Len() > 0 {
		table = withoutCount(text[:meids])
	}
	return []api.File{api.NewFile("routes.txt", table), api.NewFile("meids.txt", withoutCount(text[meids:]))}
}

// withoutCount removes the count that ends a table or map, because an edit or a merge would make it wrong.
func withoutCount(block string) string { return block[:strings.LastIndexByte(block, '|')] + "\n" }

func exportGraph(v *fsm.View) api.Export {
	out := api.Export{Index: v.Index}
	var graph api.Graph
	var addresses icelink.Addresses
	omitted := 0
	for t := range v.Graph.All() {
		graph.Topics = append(graph.Topics, api.Topic{Name: t.Name})
		for _, l := range t.Links {
			link := plan.LinkValue(v, t.Name, l, &addresses)
			if link.Remote == plan.RemoteIceStorm && link.Instance == "" {
				omitted++
				continue
			}
			graph.Links = append(graph.Links, link)
		}
	}
	if omitted > 0 {
		out.Warnings = []string{"left out, because scripts cannot express it: " + api.Plural(omitted, "link") +
			" to an Ice object without a valid address or an identity of the form INSTANCE/topic.NAME"}
	}
	slices.SortFunc(graph.Links, func(a, b api.Link) int {
		return cmp.Or(strings.Compare(a.From, b.From), strings.Compare(a.To, b.To), strings.Compare(a.Remote, b.Remote))
	})
	text, name := draw.Script(graph), "graph.txt"
	for len(text) > maxGraphFile {
		end := maxGraphFile + strings.IndexByte(text[maxGraphFile-1:], '\n')
		if end == len(text) {
			break
		}
		out.Files = append(out.Files, api.NewFile(name, text[:end]))
		text, name = text[end:], fmt.Sprintf("graph_%03d.txt", len(out.Files)+1)
	}
	out.Files = append(out.Files, api.NewFile(name, text))
	return out
}

// settingLines returns the commands that recreate the clusters, policies, relay, RMR listeners and grants.
func settingLines(v *fsm.View) []string {
	return slices.Concat(clusterLines(v), policyLines(v), relayLines(v.Distribution.Relay), listenerLines(v), accessLines(v))
}

func clusterLines(v *fsm.View) (lines []string) {
	for _, p := range v.Clusters {
		lines = append(lines, clusterLine(p))
	}
	return lines
}

func clusterLine(p fsm.Peer) string {
	addresses := slices.Compact(slices.Sorted(slices.Values(p.Addresses)))
	return "clusters add " + quoteWord(p.Name) + " " + quoteWord(strings.Join(addresses, ","))
}

func policyLines(v *fsm.View) (lines []string) {
	for _, p := range v.Policies {
		p.Pattern = quoteWord(p.Pattern)
		lines = append(lines, "policy set "+p.String())
	}
	return lines
}

func accessLines(v *fsm.View) []string {
	lines := []string{"access default " + accessDefault(v)}
	for _, g := range v.Grants.Grants() {
		lines = append(lines, GrantLine(g))
	}
	return lines
}

func accessDefault(v *fsm.View) string {
	if v.Grants.Policy().Deny {
		return "deny"
	}
	return "allow"
}

// GrantLine returns the command of a script that sets a grant.
func GrantLine(g access.Grant) string {
	words := []string{"access grant", quoteWord(g.Who)}
	for _, a := range []access.Action{access.Publish, access.Subscribe, access.Manage} {
		for _, pattern := range slices.Compact(slices.Sorted(slices.Values(g.Patterns(a)))) {
			words = append(words, "--"+string(a), quoteWord(pattern))
		}
	}
	return strings.Join(words, " ")
}

var wordEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// quoteWord returns text as one word of a script. It also quotes wildcards, so that a line can be pasted into a shell.
func quoteWord(text string) string {
	if text != "" && text[0] != '/' && !strings.ContainsAny(text, " \t\r\n\v\f;'\"\\*>") {
		return text
	}
	return `"` + wordEscaper.Replace(text) + `"`
}
