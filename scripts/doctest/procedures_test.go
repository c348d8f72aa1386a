package doctest_test

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// sectionList holds the anchors of sections, by the file name of their page.
type sectionList map[string][]string

// names returns each section as PAGE#ANCHOR.
func (l sectionList) names() (all []string) {
	for page, anchors := range l {
		for _, anchor := range anchors {
			all = append(all, page+"#"+anchor)
		}
	}
	return all
}

// drillPlan describes a subtest of TestDrills.
type drillPlan struct {
	name string
	run  func(*drill)
	// soak moves the drill from the ordinary tests to scripts/soak drills.
	soak bool
	// covers lists the sections whose every command the drill must run.
	covers sectionList
}

var drillPlans = []drillPlan{
	{name: "membership", run: drillMembership, covers: sectionList{
		"clustering.md": {
			"bootstrap-a-cluster", "add-a-node", "stop-or-drain-a-node", "remove-a-node", "change-addresses",
		},
	}},
	{name: "lost-majority", run: drillLostMajority, covers: sectionList{
		"backup-and-recovery.md": {"recover-from-a-lost-majority"},
	}},
	{name: "restore", run: drillRestore, covers: sectionList{
		"backup-and-recovery.md": {"back-up", "restore"},
	}},
	{name: "diagnose", run: drillDiagnose, covers: sectionList{
		"monitoring.md":      {"monitor-a-cluster", "clients", "health-checks"},
		"troubleshooting.md": {"find-a-missing-event", "report-a-bug"},
	}},
	{name: "access", run: drillAccess, covers: sectionList{
		"access.md": {"tokens-roles-and-grants", "changing-access"},
	}},
	{name: "production", run: drillProduction, covers: sectionList{
		"production.md": {
			"create-certificates", "configure-the-workstation", "start-the-nodes", "check-the-cluster",
			"create-tokens", "limit-clients-to-their-topics", "connect-ice-and-rmr-programs",
			"add-a-fourth-node", "back-up",
		},
	}},
	{name: "security", run: drillSecurity, covers: sectionList{
		"security.md": {
			"security", "rotate-certificates", "join-tokens", "rotate-gossip-encryption-keys", "restrict-addresses",
		},
	}},
	{name: "replace-icebox", run: drillReplaceIceBox, covers: sectionList{
		"migrate-from-icestorm.md": {"replace-icebox", "go-back-to-icestorm", "migrate-again"},
		"icestorm.md":              {"icebox-and-icegrid", "who-can-connect", "find-the-node"},
		"troubleshooting.md":       {"floe-runs-in-place-of-icebox"},
	}},
	{name: "move-publishers", run: drillMovePublishers, covers: sectionList{
		"migrate-from-icestorm.md": {"import-into-a-separate-cluster", "move-publishers-without-downtime"},
	}},
	{name: "bridge", run: drillBridge, covers: sectionList{
		"migrate-from-icestorm.md": {"move-clients-in-any-order"},
	}},
	{name: "ice-listeners", run: drillIceListeners, covers: sectionList{
		"icestorm.md": {"icestorm-compatibility", "ssl-and-websocket"},
	}},
	{name: "replace-rtmgr", run: drillReplaceRtmgr, covers: sectionList{
		"migrate-from-rtmgr.md": {"start-floe-in-standby", "import-and-compare", "switch-over"},
	}},
	{name: "replace-nodes", run: drillReplaceNodes, soak: true, covers: sectionList{
		"clustering.md": {"replace-a-node"},
	}},
	{name: "disposable-machines", run: drillDisposableMachines, soak: true, covers: sectionList{
		"clustering.md": {"disposable-machines"},
	}},
	{name: "loss-of-quorum", run: drillLossOfQuorum, soak: true, covers: sectionList{
		"clustering.md": {"loss-of-quorum"},
	}},
	{name: "change-timing", run: drillChangeTiming, soak: true, covers: sectionList{
		"clustering.md": {"timing-and-slow-networks"},
	}},
	{name: "node-per-host", run: drillNodePerHost, soak: true, covers: sectionList{
		"production.md": {"one-node-per-host"},
	}},
	{name: "upgrade", run: drillUpgrade, soak: true, covers: sectionList{
		"upgrades.md": {"rolling-upgrade", "downgrade"},
	}},
	{name: "downgrade-icebox", run: drillDowngradeIceBox, soak: true, covers: sectionList{
		"upgrades.md": {"downgrade-in-place-of-icebox"},
	}},
	{name: "several-survivors", run: drillSeveralSurvivors, soak: true, covers: sectionList{
		"backup-and-recovery.md": {"several-survivors"},
	}},
	{name: "wrong-order-of-survivors", run: drillWrongOrder, soak: true, covers: sectionList{
		"backup-and-recovery.md": {"correct-the-order-of-survivors"},
	}},
	{name: "restore-stopped-nodes", run: drillRestoreStoppedNodes, soak: true, covers: sectionList{
		"backup-and-recovery.md": {"restore-into-stopped-nodes"},
	}},
	{name: "restore-without-secrets", run: drillRestoreWithoutSecrets, soak: true, covers: sectionList{
		"backup-and-recovery.md": {"access-after-a-restore"},
	}},
	{name: "restore-over-used-cluster", run: drillRestoreOverUsedCluster, soak: true, covers: sectionList{
		"backup-and-recovery.md": {"restore-over-a-cluster-in-use"},
	}},
	{name: "restore-beside-original", run: drillRestoreBesideOriginal, soak: true, covers: sectionList{
		"backup-and-recovery.md": {"rehearse-a-restore"},
	}},
	{name: "undo-recovery", run: drillUndoRecovery, soak: true, covers: sectionList{
		"backup-and-recovery.md": {"undo-a-recovery"},
	}},
	{name: "lost-token", run: drillLostToken, soak: true, covers: sectionList{
		"troubleshooting.md": {"replace-a-lost-token"},
	}},
	{name: "skip-entry", run: drillSkipEntry, soak: true, covers: sectionList{
		"backup-and-recovery.md": {"skip-a-log-entry"},
	}},
	{name: "stolen-node-key", run: drillStolenNodeKey, soak: true, covers: sectionList{
		"security.md": {"replace-a-stolen-node-key"},
	}},
	{name: "secure-link", run: drillSecureLink, soak: true, covers: sectionList{
		"security.md": {"federated-clusters"},
	}},
	{name: "sites", run: drillSites, soak: true, covers: sectionList{
		"sites.md": {
			"swap-icebox", "turn-on-tls", "deny-by-default", "convert-the-links", "keep-each-graph-in-git",
			"renew-a-token", "renew-the-certificates", "read-the-events-in-javascript",
		},
	}},
	{name: "replicas", run: drillReplicas, soak: true, covers: sectionList{
		"icestorm.md": {"replicas"},
	}},
	{name: "add-replicas", run: drillAddReplicas, soak: true, covers: sectionList{
		"migrate-from-icestorm.md": {"add-replicas", "return-to-one-server"},
	}},
	{name: "restore-in-place-of-icebox", run: drillRestoreInPlaceOfIceBox, soak: true, covers: sectionList{
		"migrate-from-icestorm.md": {"restore-a-backup"},
	}},
	{name: "deploy-in-icegrid", run: drillDeployInIceGrid, soak: true, covers: sectionList{
		"icestorm.md": {"icegrid"},
	}},
	{name: "stable-addresses", run: drillStableAddresses, soak: true, covers: sectionList{
		"icestorm.md": {"stable-addresses"},
	}},

	// These take other paths through the sections above.
	{name: "migrate-in-icegrid", run: drillMigrateInIceGrid, soak: true},
	{name: "downgrade-replicas", run: drillDowngradeReplicas, soak: true},
	{name: "undo-recovery-after-join", run: drillUndoRecoveryAfterJoin, soak: true},
	{name: "recover-node-that-left", run: drillRecoverNodeThatLeft, soak: true},
	{name: "restore-obstacles", run: drillRestoreObstacles, soak: true},
	{name: "rotate-certificates", run: drillRotateCertificates, soak: true},
	{name: "switch-to-tls", run: drillSwitchToTLS, soak: true},
	{name: "production-failover", run: drillProductionFailover},
	{name: "restore-with-routes-file", run: drillRestoreWithRoutesFile, soak: true},
	{name: "restore-with-one-disk-lost", run: drillRestoreWithOneDiskLost, soak: true},
	{name: "restore-over-moved-subscriber", run: drillRestoreOverMovedSubscriber, soak: true},
	{name: "join-restored-node-with-backlog", run: drillJoinRestoredNodeWithBacklog, soak: true},
	{name: "join-displaced-node-with-backlog", run: drillJoinDisplacedNodeWithBacklog, soak: true},
	{name: "restore-replicas", run: drillRestoreReplicas, soak: true},
	{name: "restore-in-icegrid", run: drillRestoreInIceGrid, soak: true},
	{name: "restore-replicas-in-icegrid", run: drillRestoreReplicasInIceGrid, soak: true},
	{name: "back-to-rtmgr-with-open-connection", run: drillBackToRtmgrWithOpenConnection, soak: true},
}

// drilledElsewhere holds the procedures that need Docker or Kubernetes, by the test that runs them.
var drilledElsewhere = map[string]sectionList{
	"TestDocker": {
		"compose.md": {
			"build-the-image", "one-node", "three-nodes", "upgrade", "replace-a-lost-volume", "back-up-and-restore",
			"recover-from-two-lost-volumes", "with-access-tokens", "replace-rtmgr_sim-in-srsrans-ric",
		},
	},
	"TestKubernetes": {
		"kubernetes.md": {
			"install", "replace-rtmgr-in-a-ric", "go-back-to-rtmgr", "upgrade", "updates-and-evictions", "scale",
			"back-up", "restore", "replace-a-lost-volume", "recover-from-a-lost-majority", "grow-the-volumes", "uninstall",
			"delete-the-data", "tls", "ice-and-rmr-with-tls", "join-tokens", "release-a-dead-machine", "without-hooks",
			"check-that-the-policy-is-enforced", "metrics-with-tls",
			"restore-into-the-volumes",
		},
	},
}

// otherSystems holds the procedures that act only on other systems: an image registry, Prometheus and Grafana.
var otherSystems = sectionList{
	"kubernetes.md": {"run-floe-on-kubernetes"},
	"monitoring.md": {"prometheus-and-grafana", "alerts"},
}

// operatorSections returns the text of the sections in docs/operate and docs/migrate, by PAGE#ANCHOR. It leaves out
// failure-testing.md, whose commands bring their own traffic and judge.
func operatorSections(t *testing.T) map[string]string {
	all := map[string]string{}
	for path, text := range pages(t) {
		folder, page := filepath.Split(path)
		forOperators := folder == docs+"/operate/" || folder == docs+"/migrate/"
		if forOperators && page != "failure-testing.md" {
			maps.Copy(all, splitSections(page, text))
		}
	}
	return all
}

var showsSteps = regexp.MustCompile("(?m)^ *```sh$|^1[.] ")

// coverageGaps compares the sections with the lists in this file.
func coverageGaps(sections map[string]string, tests map[string]bool) (gaps []string) {
	listed := otherSystems.names()
	for _, plan := range drillPlans {
		listed = append(listed, plan.covers.names()...)
	}
	for test, covers := range drilledElsewhere {
		listed = append(listed, covers.names()...)
		if !tests[test] {
			gaps = append(gaps, test+" does not exist")
		}
	}
	for _, name := range listed {
		if sections[name] == "" {
			gaps = append(gaps, name+" does not exist")
		}
	}
	for name, text := range sections {
		if showsSteps.MatchString(text) && !slices.Contains(listed, name) {
			gaps = append(gaps, name+" shows steps, but has no drill")
		}
	}
	return gaps
}

func TestEveryProcedureHasADrill(t *testing.T) {
	for _, gap := range coverageGaps(operatorSections(t), testNames(t)) {
		t.Errorf("%s; see the lists in procedures_test.go", gap)
	}
}

func TestProcedureWithoutDrillIsNoticed(t *testing.T) {
	sections := splitSections("production.md", "## Memory\n\n1. Add memory.\n")
	gaps := coverageGaps(sections, nil)
	for _, want := range []string{
		"production.md#memory shows steps, but has no drill",
		"production.md#one-node-per-host does not exist", "TestDocker does not exist",
	} {
		if !slices.Contains(gaps, want) {
			t.Errorf("the gaps lack %q", want)
		}
	}
}
