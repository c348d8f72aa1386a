package fsm_test

import (
	"bytes"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/golang/snappy"
	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/routing"
	"floe/routing/derive"
	"floe/topics"
	"floe/topics/access"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// golden returns one command of every kind. Their encodings are stored in users' Raft logs, so golden files may be
// added but never changed.
func golden() map[string]fsm.Command {
	id := topics.Identity{Name: "sub", Category: "cat"}
	mtype := int32(12050)
	ops := map[string]fsm.Op{
		"init":          fsm.Init{ClusterID: "6e1c", Instance: "IceStorm", Version: 1},
		"barrier":       fsm.Barrier{},
		"create-topic":  fsm.CreateTopic{Name: "clock"},
		"destroy-topic": fsm.DestroyTopic{Name: "clock"},
		"link":          fsm.Link{From: "a", To: "b", Cost: -3, Replace: true},
		"link-remote": fsm.Link{From: "a", Cost: 5, Remote: &topics.Remote{
			Identity: topics.Identity{Name: "topic.b", Category: "Other"}, Proxy: []byte{1, 2}, Cluster: "6e1d", Topic: 7}},
		"link-messages": fsm.Link{From: "a", Cost: 5, Remote: &topics.Remote{
			Identity: topics.Identity{Name: "12050/3", Category: "rmr"}, Messages: &topics.Messages{MType: 12050, SubID: 3}}},
		"unlink": fsm.Unlink{From: "a", Target: topics.Identity{Name: "topic.b", Category: "IceStorm"}},
		"subscribe": fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{
			Identity: id, Proxy: []byte{3, 4}, QoS: []topics.Setting{{Key: "retryCount", Value: "-1"}}}},
		"unsubscribe":         fsm.Unsubscribe{Topic: "a", Identity: id},
		"reap":                fsm.Reap{Verdicts: []fsm.Verdict{{Topic: 1, Identity: id, Serial: 9, Reason: "object not exist"}}},
		"batch":               fsm.Batch{Ops: []fsm.Op{fsm.CreateTopic{Name: "a"}, fsm.DestroyTopic{Name: "b"}}},
		"set-member":          fsm.SetMember{Member: fsm.Member{ID: "n1", Incarnation: 2, Addresses: map[string][]string{"peer": {"127.0.0.2:7400"}, "ice": {"tcp -h 127.0.0.2 -p 10000"}}, Program: "0.1.0", Supports: 1}},
		"change-listeners":    fsm.ChangeListeners{Add: []string{"a:4561"}, Remove: []string{"b:4561"}},
		"update-apps":         fsm.UpdateApps{Register: []fsm.RegisterApp{{Name: "a:1", Node: "n1"}}, Acks: []fsm.AppAck{{Name: "b:1", Serial: 4, Version: 7}}},
		"note-file":           fsm.NoteFile{Name: "routes-file", Copy: fsm.FileCopy{Node: "n1", Sum: "5e", Modified: 7}, Applied: true},
		"drop-member":         fsm.DropMember{ID: "n1"},
		"set-cluster":         fsm.SetCluster{Cluster: fsm.Peer{Name: "east", ID: "6e1d", Instance: "IceStorm", Addresses: []string{"10.0.0.1:7400"}}},
		"drop-cluster":        fsm.DropCluster{Name: "east"},
		"set-gateways":        fsm.SetGateways{ClusterID: "6e1d", Gateways: []string{"10.0.0.2:7400"}},
		"set-cluster-gw":      fsm.SetCluster{Cluster: fsm.Peer{Name: "east", ID: "6e1d", Gateways: []string{"10.0.0.2:7400"}}},
		"replace-cluster":     fsm.ReplaceCluster{Cluster: fsm.Peer{Name: "east", ID: "6e1e"}, Topics: map[string]topics.ID{"a": 3, "b": 7}},
		"raise-version":       fsm.RaiseVersion{Version: 2},
		"add-group":           fsm.AddGroup{Topic: "orders", Name: "billing"},
		"set-group":           fsm.SetGroup{Topic: "orders", Name: "billing", Prefetch: 8},
		"set-policy-receipts": fsm.SetPolicy{Policy: fsm.Policy{Pattern: "orders.>", Durable: true, Receipts: true}},
		"set-policy-key":      fsm.SetPolicy{Policy: fsm.Policy{Pattern: "plant.>", Latest: true, Key: "point.id"}},
		"set-policy-latest":   fsm.SetPolicy{Policy: fsm.Policy{Pattern: "robot.>", Latest: true}},
		"commit-restore-11":   fsm.CommitRestore{Restore: 9, Parts: 1, Groups: true, Version11: true},
		"drop-group":          fsm.DropGroup{Topic: "orders", Name: "billing"},

		"stage-restore":  fsm.StageRestore{Restore: 7, Part: 1, Data: []byte{1, 2}},
		"commit-restore": fsm.CommitRestore{Restore: 7, Parts: 2},
		"change-routes": fsm.ChangeRoutes{If: fsm.AtVersion(0), Blocks: []fsm.RouteBlock{
			{Kind: routing.FullTable, Records: []fsm.RouteRecord{
				{Verb: routing.Route, MType: 20, SubID: -1, Groups: [][]string{{"a:1", "b:1"}, {"c:1"}}},
				{Verb: routing.Route, MType: 20, SubID: -1, Senders: []string{"d:1"}, ByMEID: true},
				{Verb: routing.Unroute, MType: 20, SubID: -1, Senders: []string{"e:1"}}}},
			{Kind: routing.MapUpdate, Records: []fsm.RouteRecord{
				{Verb: routing.Assign, Owner: "e2:38000", MEIDs: []string{"g1", "g2"}},
				{Verb: routing.Release, MEIDs: []string{"g3"}}}}}},
		"stage-routes": fsm.StageRoutes{Load: 7, Part: 1, Blocks: []fsm.RouteBlock{
			{Kind: routing.TableDelta, Records: []fsm.RouteRecord{{Verb: routing.Route, MType: 21, SubID: 3, Groups: [][]string{{"a:1"}}}}}}},
		"commit-routes":        fsm.CommitRoutes{Load: 7, Parts: 2, If: fsm.AtVersion(19)},
		"destroy-topic-forced": fsm.DestroyTopic{Name: "clock", Force: true},
		"register-app":         fsm.RegisterApp{Name: "app1:4560", Control: []string{"app1:4561", "10.0.0.5:4561"}, Node: "n1", Time: 1700000000000000002},
		"forget-apps":          fsm.ForgetApps{Apps: []fsm.AppRef{{Name: "app1:4560", Serial: 9}}, Reason: "silent for 24h"},
		"vacate-apps":          fsm.VacateApps{Apps: []fsm.AppRef{{Name: "app1:4560", Serial: 9}}},
		"establish-routes":     fsm.EstablishRoutes{},
		"ack-apps":             fsm.AckApps{Acks: []fsm.AppAck{{Name: "app1:4560", Serial: 9, Version: 8}}},
		"set-serving":          fsm.SetServing{Out: []string{"n2"}, In: []string{"n3"}, Assign: []fsm.Assignment{{Name: "app1:4560", Serial: 9, Node: "n1"}}},
		"set-standby":          fsm.SetStandby{On: true},
		"change-exceptions":    facts(derive.Change{Kind: derive.SetE2Ts, Exceptions: []derive.Exception{withheldRAN}}),
		"set-relay":            fsm.SetRelay{On: true, MType: &mtype},
		"change-facts": fsm.ChangeFacts{Changes: []derive.Change{
			{Kind: derive.SetConfig, Config: &derive.Config{Components: []derive.Component{{Name: "SUBMAN", FQDN: "sub", Port: 4560}}}},
			{Kind: derive.Associate, E2T: "e2t:38000", RANs: []string{"g1"}},
			{Kind: derive.AddRoute, Route: &derive.Route{MType: 7, SubID: -1, Groups: [][]string{{"a:1"}}}}}},
		"set-token":   fsm.SetToken{Token: fsm.Token{Name: "ci", Role: fsm.RolePublish, Hash: fsm.HashToken("secret"), Made: 1700000000000000002, Ends: 1700000000000000003}},
		"drop-token":  fsm.DropToken{Name: "ci"},
		"spend-token": fsm.SpendToken{Hash: fsm.HashToken("secret"), Now: 1700000000000000002},
		"set-grant": fsm.SetGrant{By: &fsm.Requester{Name: "cert:root", Address: "10.0.0.1", TLS: true},
			Grant: access.Grant{Who: "10.0.5.0/24", Publish: []string{"a.>"}, Subscribe: []string{"b.*"}, Manage: []string{"c"}}},
		"set-policy":          fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a.>", Durable: true, Keep: 5e9, MaxAge: 2e9}},
		"drop-policy":         fsm.DropPolicy{Pattern: "a.>"},
		"access-default":      fsm.SetAccessDefault{Deny: true, By: &fsm.Requester{Name: "cert:root", TLS: true}},
		"revoke-certificate":  fsm.RevokeCertificate{Certificate: access.Revocation{ID: "c1", Who: "cert:a", Ends: 9}, Now: 5},
		"renew-subscriptions": fsm.RenewSubscriptions{Owner: "cert:a", Credential: credential("c1", 9, "ca")},
		"keep-access": fsm.KeepAccess{
			Restoration: fsm.Restoration{Key: "k", Kept: fsm.Recency{Narrowed: 3, Index: 4, Related: true}},
			Tokens:      []fsm.Token{{Name: "root", Role: fsm.RoleCluster, Hash: make([]byte, 32)}},
		},
		"take-over":         fsm.TakeOver(subscribeWith("s", credential("c1", 9, "ca"))),
		"set-policy-retry":  fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true, Retry: time.Minute}},
		"resubscribe":       fsm.Resubscribe(subscribeWith("s", credential("c1", 9, "ca"))),
		"end-subscriptions": fsm.EndSubscriptions{Now: 5, Lost: []string{"ca"}},

		"set-slice": fsm.SetSlice{Interfaces: []string{"a.>=I"}, Files: []fsm.SliceFile{
			{Name: "A.ice", Text: "#include <B.ice>"}, {Name: "B.ice", Text: "interface I {}", Included: true}}},
		"drop-slice": fsm.DropSlice{},

		"drop-grant": fsm.DropGrant{Who: "anonymous"},
		"change-access": fsm.ChangeAccess{Set: []access.Grant{{Who: "token:ci", Publish: []string{"a.>"}}},
			Drop: []string{"anonymous"}, Default: "deny"},
		"set-token-granted": fsm.SetToken{Token: fsm.Token{Name: "ci", Role: fsm.RolePublish, Hash: fsm.HashToken("secret")},
			Grant: &access.Grant{Publish: []string{"a.>"}}},
		"renew-token":           fsm.RenewToken{Name: "ci", Secret: fsm.Secret{Hash: fsm.HashToken("new"), Made: 1, Ends: 2}, By: &fsm.Requester{Address: "10.0.0.1"}},
		"retire-secrets":        fsm.RetireSecrets{Name: "ci"},
		"drop-token-by":         fsm.DropToken{Name: "ci", By: &fsm.Requester{Address: "10.0.0.1"}},
		"subscribe-owned":       fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{Identity: id, Owner: "10.0.5.1"}},
		"commit-restore-access": fsm.CommitRestore{Restore: 7, Parts: 2, Access: true},
		"revert":                fsm.Revert{To: 17, Seen: 19},
		"set-probed":            fsm.SetProbed{Dead: []string{"a:1"}, Alive: []string{"b:1"}},
	}
	commands := make(map[string]fsm.Command, len(ops))
	for name, op := range ops {
		commands[name] = fsm.Command{Request: fsm.RequestID{0xab, 15: 0xcd}, Base: 300, Repeat: true, Time: 1700000000000000001, From: "ice 127.0.0.1:40000", Op: op}
	}
	return commands
}

// goldenBytes returns the content of a golden file and reports an error if got differs. With -update, it first writes
// got to the file.
func goldenBytes(t *testing.T, file string, got []byte) []byte {
	t.Helper()
	if *update {
		if err := os.WriteFile(file, []byte(hex.EncodeToString(got)+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	want, err := hex.DecodeString(strings.TrimSpace(string(text)))
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("got\n%x\nwant, from %s,\n%x", got, file, want)
	}
	return want
}

func TestGoldenCommands(t *testing.T) {
	seen := map[fsm.Kind]bool{}
	for name, c := range golden() {
		seen[c.Op.Kind()] = true
		got, err := c.Encode()
		if err != nil {
			t.Fatal(err)
		}
		want := goldenBytes(t, filepath.Join("testdata", "commands", name+".hex"), got)
		back, err := fsm.DecodeCommand(want)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if diff := cmp.Diff(back, c); diff != "" {
			t.Errorf("%s: decoded (-got +want):\n%s", name, diff)
		}
	}
	for k := fsm.KindInit; k <= fsm.LastKind; k++ {
		if !seen[k] {
			t.Errorf("kind %d has no golden file", k)
		}
	}
}

func TestDecodeCommandRejectsMalformedInput(t *testing.T) {
	good, err := fsm.Command{Op: fsm.CreateTopic{Name: "a"}}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string][]byte{
		"empty":          nil,
		"other format":   append([]byte{11}, good[1:]...),
		"cut":            good[:len(good)-1],
		"trailing bytes": append(bytes.Clone(good), 0),
		"no Snappy":      {2, 5, 0xff},
		"huge Snappy":    {2, 0xff, 0xff, 0xff, 0xff, 0x07},
		"unknown kind":   {1, 0x80, 0xcd, 0x7f, 0xff, 0x80},
		"short id":       {1, 0x81, 0xa1, 'q', 0xc4, 1, 7, 3, 0x80},
	} {
		if _, err := fsm.DecodeCommand(b); !errors.Is(err, fsm.ErrCommand) {
			t.Errorf("%s: got %v, want %v", name, err, fsm.ErrCommand)
		}
	}
	nested := fsm.Command{Op: fsm.Batch{Ops: []fsm.Op{fsm.Batch{}}}}
	if _, err := nested.Encode(); err == nil {
		t.Error("a batch inside a batch was encoded")
	}
}

func TestStageRoutesIsCompressedFromVersion3(t *testing.T) {
	c := fsm.Command{Op: fsm.StageRoutes{Load: 1, Blocks: trimmedBlocks(manyRoutes(500, 500))}}
	plain, err := c.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if older, err := c.EncodeFor(2); err != nil || !bytes.Equal(older, plain) {
		t.Errorf("version 2: got %d bytes, want the %d uncompressed ones (error %v)", len(older), len(plain), err)
	}
	small, err := c.EncodeFor(3)
	if err != nil || len(small) > len(plain)/2 {
		t.Fatalf("version 3: got %d bytes, want at most half of %d (error %v)", len(small), len(plain), err)
	}
	back, err := fsm.DecodeCommand(small)
	if diff := cmp.Diff(back, c); err != nil || diff != "" {
		t.Errorf("%v (-got +want):\n%s", err, diff)
	}
}

func TestChangeRoutesIsCompressedOnlyIfItExceedsOnePart(t *testing.T) {
	for routes, want := range map[int]bool{100: false, 10_000: true} {
		c := fsm.Command{Op: fsm.ChangeRoutes{Blocks: trimmedBlocks(manyRoutes(routes, 1))}}
		plain, err := c.Encode()
		if err != nil {
			t.Fatal(err)
		}

		encoded, err := c.EncodeFor(fsm.Version3)
		if compressed := len(encoded) < len(plain); err != nil || compressed != want {
			t.Errorf("%d routes: compressed = %v, want %v (error %v)", routes, compressed, want, err)
		}
	}
}

func TestResultEncodingRoundTrip(t *testing.T) {
	want := fsm.Result{Index: 4, Parts: []fsm.Result{{Topic: 3}, {Serial: 5, Count: 1}}, Refused: &fsm.Refusal{Kind: topics.ErrExists, Name: "a", Detail: "d", Part: 2}}
	b, err := want.Encode()
	if err != nil {
		t.Fatal(err)
	}
	got, err := fsm.DecodeResult(b)
	if err != nil || !got.Equal(want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
	if !errors.Is(got.Err(), topics.ErrExists) || got.Err().Error() != fmt.Sprintf("part 2: %q: topic exists: d", "a") {
		t.Errorf("error text: %v", got.Err())
	}
}

func FuzzDecodeCommand(f *testing.F) {
	for _, c := range golden() {
		b, err := c.Encode()
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
		f.Add(append([]byte{2}, snappy.Encode(nil, b[1:])...))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := fsm.DecodeCommand(b)
		if err != nil {
			return
		}
		again, err := c.Encode()
		if err != nil {
			t.Fatal(err)
		}
		back, err := fsm.DecodeCommand(again)
		if err != nil {
			t.Fatal(err)
		}
		twice, err := back.Encode()
		if err != nil || !bytes.Equal(again, twice) {
			t.Fatalf("%x encodes as %x and then as %x (%v)", b, again, twice, err)
		}
	})
}
