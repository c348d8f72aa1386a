package http

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/routing"
	"floe/routing/derive"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/ice/proto"
)

// stateFields has a row for each field of the replicated state. The test tries each word on a real state:
//
//	snapshot  a snapshot keeps the field
//	digest    the digest depends on it
//	restore   a restore into another cluster takes it from the backup
//	destroy   destroying a topic changes it
//	revert    a revert takes back every command that changes it, including a destroy
//	export    the files of floe export depend on it
//	visible   a caller with a grant sees it
//
// What users set for a topic or a link needs all seven, as Link.Cost has them. The test is not in fsm because it needs
// the export.
var stateFields = map[string]string{
	// The graph. A revert recreates a topic or link with a new id or serial, and a restore skips serials.
	"Graph.Instance":  "snapshot restore visible",
	"Graph.Serial":    "snapshot visible",
	"Topic.From":      "snapshot restore destroy visible",
	"Topic.ID":        "snapshot digest restore destroy visible",
	"Topic.Name":      "snapshot digest restore destroy revert export visible",
	"View.destroyed":  "snapshot restore destroy",
	"Link.Cost":       "snapshot digest restore destroy revert export visible",
	"Link.Serial":     "snapshot restore destroy visible",
	"Link.To":         "snapshot digest restore destroy export visible",
	"Remote.Cluster":  "snapshot digest restore destroy revert export visible",
	"Remote.Identity": "snapshot digest restore destroy revert export visible",
	"Remote.Proxy":    "snapshot digest restore destroy revert export visible",
	"Remote.Topic":    "snapshot digest restore destroy revert visible",
	"Messages.MType":  "snapshot digest restore destroy revert export visible",
	"Messages.SubID":  "snapshot digest restore destroy revert export visible",

	// A durable queue group is configuration.
	"Subscription.Prefetch": "snapshot digest restore destroy revert export visible",
	"Subscription.Group":    "snapshot digest restore destroy revert export visible",

	// Subscriptions belong to their clients. A revert brings back only those of a destroyed topic.
	"Subscription.ByAdmin":   "snapshot restore destroy visible",
	"Subscription.Identity":  "snapshot digest restore destroy visible",
	"Subscription.Owner":     "snapshot restore destroy visible",
	"Subscription.Proxy":     "snapshot digest restore destroy visible",
	"Subscription.Serial":    "snapshot restore destroy visible",
	"Subscription.TakenOver": "snapshot restore destroy visible",
	"Setting.Key":            "snapshot digest restore destroy visible",
	"Setting.Value":          "snapshot digest restore destroy visible",
	"Credential.Authorities": "snapshot restore destroy visible",
	"Credential.Ends":        "snapshot restore destroy visible",
	"Credential.From":        "snapshot restore destroy visible",
	"Credential.ID":          "snapshot restore destroy visible",
	"Credential.Issued":      "snapshot restore destroy visible",

	// Other clusters and policies. An undo file takes their changes back. Ended policies stay with the backlogs.
	"Peer.Addresses":  "snapshot restore export visible",
	"Peer.Gateways":   "snapshot restore visible",
	"Peer.ID":         "snapshot restore export visible",
	"Peer.Instance":   "snapshot restore visible",
	"Peer.Name":       "snapshot restore export visible",
	"Policy.Durable":  "snapshot digest restore export visible",
	"Policy.Keep":     "snapshot digest restore export visible",
	"Policy.Key":      "snapshot digest restore export visible",
	"Policy.Latest":   "snapshot digest restore export visible",
	"Policy.MaxAge":   "snapshot digest restore export visible",
	"Policy.Pattern":  "snapshot digest restore export visible",
	"Policy.Receipts": "snapshot digest restore export visible",
	"Policy.Retry":    "snapshot digest restore export visible",

	// Slice definitions describe the events of all topics, so a grant hides them.
	"Slice.Interfaces":   "snapshot digest restore revert export",
	"SliceFile.Included": "snapshot digest restore revert export",
	"SliceFile.Name":     "snapshot digest restore revert export",
	"SliceFile.Text":     "snapshot digest restore revert export",

	// Access. A restore adds the backup's only on request. The visible view needs the grants for its checks.
	"Secret.Ends":             "snapshot",
	"Secret.Hash":             "snapshot",
	"Secret.Made":             "snapshot",
	"Token.Ends":              "snapshot",
	"Token.Hash":              "snapshot",
	"Token.Made":              "snapshot",
	"Token.Name":              "snapshot",
	"Token.Role":              "snapshot",
	"Grant.Manage":            "snapshot digest export visible",
	"Grant.Publish":           "snapshot digest export visible",
	"Grant.Subscribe":         "snapshot digest export visible",
	"Grant.Who":               "snapshot digest export visible",
	"AccessPolicy.Deny":       "snapshot digest export visible",
	"Revocation.Before":       "snapshot visible",
	"Revocation.Ends":         "snapshot visible",
	"Revocation.ID":           "snapshot digest visible",
	"Revocation.Spared":       "snapshot visible",
	"Revocation.Who":          "snapshot visible",
	"AccessIndexes.Narrowed":  "snapshot",
	"AccessIndexes.Withdrawn": "snapshot",

	// Routes. Loaded and Facts are in the digest through their union.
	"Routes.Facts":         "snapshot restore",
	"Routes.FirstPruned":   "snapshot restore",
	"Routes.Gone":          "snapshot digest restore revert",
	"Routes.Loaded":        "snapshot restore revert export",
	"Routes.LoadedAt":      "snapshot restore",
	"Routes.MapOnly":       "snapshot restore",
	"Routes.ProvisionalAt": "snapshot restore",
	"Routes.Version":       "snapshot restore",
	"Routes.loads":         "snapshot",
	"Routes.union":         "snapshot digest restore",

	// Route distribution. Standby comes only with the backup of a copy, which this state is.
	"App.Acked":             "snapshot digest restore",
	"App.Asked":             "snapshot restore",
	"App.Assigned":          "snapshot digest restore",
	"App.Before":            "snapshot digest restore",
	"App.Control":           "snapshot digest restore",
	"App.Dialed":            "snapshot restore",
	"App.Name":              "snapshot digest restore",
	"App.Node":              "snapshot digest restore",
	"App.Serial":            "snapshot digest restore",
	"App.Vacated":           "snapshot restore",
	"View.Listeners":        "snapshot digest restore export",
	"Distribution.Copy":     "snapshot restore",
	"Distribution.Dead":     "snapshot digest restore",
	"Distribution.Out":      "snapshot digest restore",
	"Distribution.Standby":  "snapshot digest restore",
	"Distribution.Switched": "snapshot",
	"Distribution.Version":  "snapshot",
	"Relay.All":             "snapshot digest restore export",
	"Relay.Except":          "snapshot digest restore export",
	"File.Applied":          "snapshot restore",
	"File.Name":             "snapshot restore",
	"FileCopy.Modified":     "snapshot restore",
	"FileCopy.Node":         "snapshot restore",
	"FileCopy.Sum":          "snapshot restore",

	// The cluster's own records, which a restore leaves as they are.
	"View.ClusterID":          "snapshot visible",
	"View.Departed":           "snapshot",
	"View.ExpectedVoters":     "snapshot",
	"View.FromBackup":         "snapshot",
	"View.History":            "snapshot destroy visible",
	"View.Index":              "snapshot destroy visible",
	"View.Shift":              "snapshot",
	"View.UserChanges":        "snapshot destroy",
	"View.Version":            "snapshot visible",
	"View.accessChangedAt":    "snapshot",
	"View.automaticChanges":   "snapshot",
	"View.restore":            "snapshot",
	"Member.Addresses":        "snapshot visible",
	"Member.Away":             "snapshot visible",
	"Member.ID":               "snapshot visible",
	"Member.Incarnation":      "snapshot visible",
	"Member.NonVoter":         "snapshot visible",
	"Member.Program":          "snapshot visible",
	"Member.Supports":         "snapshot visible",
	"Server.ID":               "snapshot visible",
	"Server.Voter":            "snapshot visible",
	"Restoration.AwaitsPeers": "snapshot",
	"Restoration.Key":         "snapshot",
	"Restoration.Settled":     "snapshot",
	"LatestPeriod.Key":        "snapshot restore",
	"LatestPeriod.Pattern":    "snapshot restore",
	"LatestPeriod.Since":      "snapshot",
	"AccessSource.Branched":   "snapshot",
	"AccessSource.Cluster":    "snapshot",
	"Recency.Changed":         "snapshot",
	"Recency.Index":           "snapshot",
	"Recency.Narrowed":        "snapshot",
	"Recency.Related":         "snapshot",
}

// notConfiguration lists what a client's command can change although floe export omits it, by record or by field, with the
// reason. Any other such field must have the word export.
var notConfiguration = map[string]string{
	"Token":      "tokens are secrets",
	"Secret":     "as Token",
	"Revocation": "scripts cannot express revocations, and the export warns of them",

	"Subscription.ByAdmin":   "subscriptions belong to their clients",
	"Subscription.Identity":  "subscriptions belong to their clients",
	"Subscription.Owner":     "subscriptions belong to their clients",
	"Subscription.Proxy":     "subscriptions belong to their clients",
	"Subscription.TakenOver": "subscriptions belong to their clients",
	"Setting":                "the QoS of a subscription",
	"Credential":             "the certificates of a subscription",

	"Distribution.Standby": "a step of a migration or rehearsal, which an old export must not repeat",
	"Routes.Facts":         "the RIC's managers supply the inventory",
	"App":                  "applications register themselves, or follow from the listeners and the inventory",

	"Peer.Gateways": "learned from the other cluster",
	"Peer.Instance": "learned from the other cluster",
	"Remote.Topic":  "learned from the other cluster",

	"Topic.From":   "follows from the links",
	"Routes.Gone":  "follows from the changes of MEIDs",
	"Routes.union": "follows from the loaded and derived routes",
	"LatestPeriod": "follows from the changes of policies",

	"AccessIndexes":         "bookkeeping",
	"Distribution.Switched": "bookkeeping",
	"Distribution.Version":  "bookkeeping",
	"Graph.Serial":          "bookkeeping",
	"Link.Serial":           "bookkeeping",
	"Routes.LoadedAt":       "bookkeeping",
	"Routes.Version":        "bookkeeping",
	"Routes.loads":          "bookkeeping",
	"Subscription.Serial":   "bookkeeping",
	"Topic.ID":              "bookkeeping",
	"View.History":          "bookkeeping",
	"View.Index":            "bookkeeping",
	"View.UserChanges":      "bookkeeping",
	"View.accessChangedAt":  "bookkeeping",
	"View.automaticChanges": "bookkeeping",
	"View.destroyed":        "bookkeeping",
}

var iceTopic = proto.NewProxy(proto.Identity{Name: "topic.x", Category: "Ice"})

// stateContainers lists the fields of the types whose content stateFields has in another form, or as one row.
var stateContainers = map[string]string{
	"topics.Graph":       "instance byName byID receiving serial digest links subscriptions part editor",
	"topics.Identity":    "Name Category",
	"access.Table":       "all ranges bits perBits policy grantsDigest policyDigest id parent changed",
	"fsm.History":        "changes bytes floor visible",
	"fsm.destroyedIDs":   "Full Last",
	"fsm.load":           "id last parts edit",
	"fsm.stagedRestore":  "ID Last Parts",
	"routing.State":      "Table MEIDs",
	"routing.Tombstones": "hashed digest",
	"derive.Facts":       "config xapps subs e2ts manual rules omitted state touched programs sharedAnswers exceptions keepsExceptions unreachable lastReceivers",
}

// stateRecords lists the fields of the exported records inside those containers. The test cannot try them one by one, so
// a new field needs its own test for each word in its container's row.
var stateRecords = map[string]string{
	"access.Permissions":     "grant prefixes within role byDefault",
	"derive.Component":       "Name FQDN Port",
	"derive.Config":          "MessageTypes Components Routes",
	"derive.Exception":       "Item State Since",
	"derive.Instance":        "Name Status IP Port Tx Rx Policies",
	"derive.Item":            "Kind RAN SubID Endpoint",
	"derive.MessageType":     "Name Number",
	"derive.PlatformRoute":   "Message Sender SubID Endpoint ByMEID",
	"derive.Route":           "MType SubID Senders ByMEID Groups",
	"derive.Subscription":    "SubID Endpoints",
	"derive.XApp":            "Name Status Version Instances",
	"fsm.Change":             "Index Time From Kind ByNode Name Was Topics Links Subscriptions Prefetches Routes MEIDs Servers Slice Cut NRoutes NMEIDs",
	"fsm.LinkChange":         "From To Was Is",
	"fsm.MEIDChange":         "MEID Derived Was Is",
	"fsm.PrefetchChange":     "Topic Group Was Is",
	"fsm.RouteChange":        "MType SubID Derived Was Is",
	"fsm.RouteRecord":        "_struct Verb MType SubID Senders ByMEID Groups Owner MEIDs",
	"fsm.ServerChange":       "ID Was Is",
	"fsm.SliceChange":        "Added Changed Removed WasInterfaces Interfaces",
	"fsm.SubscriptionChange": "Topic Identity Made Group Prefetch Was",
	"fsm.TopicChange":        "Name ID Made",
	"routing.Changes":        "Routes MEIDs",
	"routing.Edit":           "table meids",
	"routing.Entry":          "Key Senders Groups ByMEID Hidden digest",
	"routing.Key":            "MType SubID",
	"routing.MEIDMap":        "hashed owners digest",
	"routing.Record":         "Verb Key Senders ByMEID Groups Owner MEIDs",
	"routing.Table":          "shards keys entries digest",
	"routing.UnionEdit":      "first second table meids failed",
	"topics.Filter":          "Topic Remote Prefixes",
}

// stateCommands give each field a value. A command that changes a field of an existing record belongs here too.
func stateCommands() []fsm.Op {
	routes := func(text string) []fsm.RouteBlock {
		return fsm.RouteBlocks(routing.Parse(text, routing.Options{}).Update)
	}
	all, messages := []string{">"}, topics.Messages{MType: 7, SubID: 3}
	subscription := topics.Subscription{
		Identity: topics.Identity{Name: "s", Category: "c"}, Proxy: []byte{1}, QoS: []topics.Setting{{Key: "k", Value: "v"}},
		Owner: "cert:a", ByAdmin: true,
		Credentials: []topics.Credential{{ID: "c1", Ends: 1 << 40, Authorities: []string{"ca"}, From: "10.0.0.1", Issued: 1}},
	}
	restarted := subscription
	restarted.Proxy = []byte{2}
	return []fsm.Op{
		fsm.SetMember{Member: fsm.Member{ID: "n1", Incarnation: 1, Addresses: map[string][]string{"peer": {"h:1"}},
			Program: "devel", Supports: fsm.ProgramVersion, NonVoter: true, Away: true}},
		fsm.RegisterApp{Name: "ended:4560", Control: []string{"10.0.0.2:4561", "ended:4561"}, Node: "n1", Time: 5},
		fsm.VacateApps{Apps: []fsm.AppRef{{Name: "ended:4560", Serial: 3}}}, // the log index of its registration
		fsm.SetCluster{Cluster: fsm.Peer{Name: "east", ID: "c9", Instance: "East", Addresses: []string{"h:1"}, Gateways: []string{"h:2"}}},
		fsm.SetToken{Token: fsm.Token{Name: "root", Role: fsm.RoleCluster, Hash: fsm.HashToken("root"), Made: 1}},
		fsm.SetToken{Token: fsm.Token{Name: "ci", Role: fsm.RoleRead, Hash: fsm.HashToken("ci"), Ends: 1 << 62}},
		fsm.RenewToken{Name: "ci", Secret: fsm.Secret{Hash: fsm.HashToken("second"), Made: 2, Ends: 1 << 62}},
		fsm.RenewToken{Name: "ci", Secret: fsm.Secret{Hash: fsm.HashToken("third"), Made: 3, Ends: 1 << 62}},
		fsm.SetGrant{Grant: access.Grant{Who: "cert:a", Publish: all, Subscribe: all, Manage: all}},
		fsm.SetAccessDefault{Deny: true},
		fsm.RevokeCertificate{Certificate: access.Revocation{ID: "c2", Who: "cert:b", Ends: 1 << 40}},
		fsm.RevokeCertificate{Certificate: access.RevocationOfName("cert:c", 1, []string{"c3"})},

		fsm.CreateTopic{Name: "gone"},
		fsm.DestroyTopic{Name: "gone"},
		fsm.CreateTopic{Name: "a"},
		fsm.CreateTopic{Name: "b"},
		fsm.CreateTopic{Name: "c"},
		fsm.Link{From: "a", To: "b", Cost: 1},
		fsm.Link{From: "a", To: "b", Cost: 2, Replace: true},
		fsm.Link{From: "a", Remote: &topics.Remote{Identity: topics.Identity(iceTopic.Identity), Proxy: proto.AppendProxy(nil, &iceTopic, proto.Encoding11)}},
		fsm.Link{From: "a", Remote: &topics.Remote{Identity: topics.Identity{Name: "topic.y", Category: "East"}, Cluster: "c9", Topic: 4}},
		fsm.Link{From: "a", Remote: &topics.Remote{Identity: messages.Identity(), Messages: &messages}},
		fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true, Keep: time.Hour, MaxAge: time.Hour, Retry: time.Minute, Receipts: true}},
		fsm.SetPolicy{Policy: fsm.Policy{Pattern: "c", Latest: true, Key: "id"}},
		fsm.Subscribe{Topic: "a", Subscription: subscription},
		fsm.TakeOver{Topic: "a", Subscription: restarted},
		fsm.AddGroup{Topic: "a", Name: "g"},
		fsm.SetGroup{Topic: "a", Name: "g", Prefetch: 2},
		fsm.SetSlice{Interfaces: []string{"a=I"}, Files: []fsm.SliceFile{
			{Name: "A.ice", Text: "interface I { void set(int id); }", Included: true}, {Name: "B.ice", Text: "#include <A.ice>"}}},

		fsm.ChangeRoutes{Blocks: routes("newrt|start\nmse|1000|-1|h:1\nnewrt|end\nmeid_map|start\nmme_ar|h:1|g1 g2\nmeid_map|end\n")},
		fsm.ChangeRoutes{Blocks: routes("meid_map|start\nmme_del|g2\nmeid_map|end\n")},
		fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.PutE2T, E2T: "e2t:38000", RANs: []string{"g7"}}}},
		fsm.RegisterApp{Name: "app:4560", Control: []string{"app:4561"}, Node: "n1", Time: 5},
		fsm.ChangeListeners{Add: []string{"passive:4561"}},
		fsm.NoteFile{Name: "routes-file", Copy: fsm.FileCopy{Node: "n1", Sum: "5e", Modified: 7}, Applied: true},
		fsm.SetRelay{On: true},
		fsm.SetRelay{MType: new(int32(1000))},
		fsm.SetServing{Out: []string{"n1"}},
		fsm.SetProbed{Dead: []string{"h:1"}},
		fsm.SetStandby{On: true},
		fsm.StageRoutes{Load: 1, Blocks: routes("newrt|start\nmse|1001|-1|h:1\nnewrt|end\n")},
		fsm.StageRestore{Restore: 1, Data: []byte{1}, Replace: true},
	}
}

// laterCommands has the kinds of command that clients can request and that stateCommands lacks, mostly because they remove
// a value.
func laterCommands() []fsm.Op {
	return []fsm.Op{
		fsm.CommitRoutes{Load: 1, Parts: 1},
		fsm.Unlink{From: "a", Target: topics.Identity(iceTopic.Identity)},
		fsm.Unsubscribe{Topic: "a", Identity: topics.Identity{Name: "s", Category: "c"}},
		fsm.DropGroup{Topic: "a", Name: "g"},
		fsm.DropPolicy{Pattern: "a"},
		fsm.DropSlice{},
		fsm.DestroyTopic{Name: "a"},
		fsm.ReplaceCluster{Cluster: fsm.Peer{Name: "east", ID: "c10", Instance: "East2", Addresses: []string{"h:3"}}},
		fsm.DropCluster{Name: "east"},
		fsm.ChangeAccess{Default: "allow"},
		fsm.DropGrant{Who: "cert:a"},
		fsm.RetireSecrets{Name: "ci"},
		fsm.DropToken{Name: "ci"},
	}
}

// setBookkeeping gives a value to the fields that only a longer history of the cluster sets.
func setBookkeeping(v *fsm.View) {
	v.Servers = []fsm.Server{{ID: "n1", Voter: true}}
	v.Departed = []string{"n2"}
	v.ExpectedVoters = 3
	v.Shift = 100
	v.FromBackup = "index 5 of cluster c5"
	v.AccessSource = fsm.AccessSource{Cluster: "c6", Date: fsm.Recency{Index: 2, Related: true, Changed: 1}, Branched: true}
	v.Restoration = fsm.Restoration{Kept: fsm.Recency{Narrowed: 1, Index: 2, Related: true, Changed: 1}, Key: "k", Settled: true, AwaitsPeers: true}
	v.Routes.FirstPruned = 1
	v.Routes.MapOnly = true
	v.Routes.ProvisionalAt = 1
	v.Distribution.Copy = true
	v.Apps[0].Before = "n2"
	v.Apps[0].Acked = 1
}

func TestEveryFieldOfTheStateIsTreatedAsItsRowSays(t *testing.T) {
	treated, containers := tryStateFields(t)
	for _, name := range slices.Sorted(maps.Keys(treated)) {
		got := strings.Join(treated[name], " ")
		switch want, listed := stateFields[name]; {
		case !listed:
			t.Errorf("%s needs a row in stateFields; decide on each word, since so far it has only %q", name, got)
		case got != want:
			t.Errorf("%s has %q, but its row says %q", name, got, want)
		}
	}
	for name := range stateFields {
		if _, exists := treated[name]; !exists {
			t.Errorf("stateFields has %s, which is no field", name)
		}
	}
	for name, got := range containers {
		if want := stateContainers[name]; got != want {
			t.Errorf("%s has the fields %q, not %q; if one holds new state, add that to openState", name, got, want)
		}
	}
}

func TestEveryFieldThatACommandChangesIsExportedOrListed(t *testing.T) {
	treated, _ := tryStateFields(t)
	changedBy, tried := fieldsChangedByClients(t)

	// These have no effect of their own: they hold other commands, or bring a complete state.
	tried = append(tried, fsm.KindBatch, fsm.KindRevert, fsm.KindCommitRestore)
	for _, kind := range fsm.Asked() {
		if !slices.Contains(tried, kind) {
			t.Errorf("clients can request commands of kind %d; add one to stateCommands or laterCommands", kind)
		}
	}

	unused := maps.Clone(notConfiguration)
	for _, name := range slices.Sorted(maps.Keys(changedBy)) {
		if slices.Contains(treated[name], "export") {
			continue
		}
		record, _, _ := strings.Cut(name, ".")
		if notConfiguration[name] == "" && notConfiguration[record] == "" {
			t.Errorf("%T changes %s, which an export omits; export it, or give the reason in notConfiguration", changedBy[name], name)
		}
		delete(unused, name)
		delete(unused, record)
	}
	for name := range unused {
		t.Errorf("notConfiguration has %s, which is exported, or which no client changes", name)
	}
}

func TestEveryFieldOfARecordInAContainerIsListed(t *testing.T) {
	found := recordsInContainers()
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if got, want := found[name], stateRecords[name]; got != want {
			t.Errorf("%s has the fields %q, but stateRecords has %q", name, got, want)
		}
	}
	for name := range stateRecords {
		if _, exists := found[name]; !exists {
			t.Errorf("stateRecords has %s, which is in no container", name)
		}
	}
}
