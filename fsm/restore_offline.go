package fsm

import (
	"cmp"
	"fmt"

	"floe/topics"
)

// restoredIndex is the Raft index of the state that a cluster is bootstrapped from. Index 1 is its configuration.
const restoredIndex = 2

// Restored returns the first state of a new cluster, made from the backup v with the options of o. replaced is the state
// of the stopped node that it is for, or nil. As in a running cluster, the tokens, grants, applications and standby mode
// of that state remain, and its ids and route versions continue. But if that state is [Behind], o.Access replaces
// its tokens and grants with the backup's. The error is a *[Refusal].
func (v *View) Restored(replaced *View, o CommitRestore) (*View, error) {
	empty := topics.New(v.Graph.Instance())
	old := cmp.Or(replaced, &View{Graph: empty})
	d := &draft{View: View{
		Index: restoredIndex, Graph: empty, UserChanges: 1, Shift: old.Index + old.Shift,
		Version:    min(max(v.Version, OldestRestored), ProgramVersion), // the release that took the backup can still open it
		FromBackup: v.backupName(),

		Routes: old.Routes, Apps: old.Apps, Grants: old.Grants, Files: v.Files,
		Tokens: old.accessTokens(), Restoration: Restoration{Kept: recencyOf(old, v)},
	}}
	if o.Access && old.LineageTo(v) == Behind {
		d.Tokens = nil
		d.Grants = nil
		// Narrowed stays zero: the node knows of no withdrawal that a cluster restored from this backup could lack.
		d.Restoration.Kept = v.accessDate()
	} else if source := old.accessFrom(v.ClusterID); source.Branched && d.Version >= Version13 {
		d.AccessSource = source // Kept alone would pass it off as a state of the backup's cluster
	}
	d.Version = max(d.Version, versionOfTokens(d.Tokens...))
	d.at = d.Index + d.Shift
	d.Distribution.Version = old.Distribution.Version
	d.setStandby(old.Distribution.Standby && !old.Distribution.Copy) // o has the current verdict on the original
	content := *v
	if old.continuesBackup(v) {
		graph, err := withCurrentSubscribers(v.Graph, old.Graph)
		if err != nil {
			return nil, refusef(ErrBackup, "%v", err)
		}
		content.Graph = graph
	}
	if _, err := o.install(d, &content); err != nil {
		return nil, refusal(err)
	}
	d.Graph = d.Graph.WithSerial(old.Graph.Serial())
	d.Access = AccessIndexes{}
	return &d.View, nil
}

// backupNameFormat is the format of [View.FromBackup], which snapshots store.
const backupNameFormat = "index %d of cluster %s"

// backupName returns the FromBackup of a state that is restored from the backup v.
func (v *View) backupName() string {
	return fmt.Sprintf(backupNameFormat, v.Index, v.ClusterID)
}

// continuesBackup reports whether v knows the subscribers at least as well as the backup does: v, or the backup that v
// was restored from, belongs to the same cluster and is not older.
func (v *View) continuesBackup(backup *View) bool {
	if v.ClusterID == backup.ClusterID {
		return v.Index+v.Shift >= backup.Index+backup.Shift
	}
	clusterID, index := v.restoredFrom()
	return clusterID == backup.ClusterID && index >= backup.Index
}

// restoredFrom returns the cluster and the index of the backup that v's cluster was bootstrapped from, or "" and 0.
func (v *View) restoredFrom() (clusterID string, index uint64) {
	_, _ = fmt.Sscanf(v.FromBackup, backupNameFormat, &index, &clusterID) // it is empty or in that format
	return clusterID, index
}

// Bootstrapped returns the snapshot with which a node bootstraps a cluster from v, a result of [View.Restored]. It takes
// the place of init, whose instance and version do not apply.
func (v *View) Bootstrapped(init Init, first Member) *Reformed {
	d := &draft{View: *v, at: v.Index + v.Shift}
	d.ClusterID = init.ClusterID
	d.ExpectedVoters = init.ExpectedVoters
	d.Members = []Member{first}
	d.Servers = []Server{{ID: first.ID, Voter: true}}
	d.History = History{floor: v.Index}
	if init.Standby {
		d.setStandby(true)
	}
	return &Reformed{snapshot{view: &d.View}}
}

// AppNames returns the names of the RMR applications.
func (v *View) AppNames() []string {
	names := make([]string, len(v.Apps))
	for i, a := range v.Apps {
		names[i] = a.Name
	}
	return names
}

// SplitAppNames is [View.AppNames], with the applications that have vacated their addresses in a list of their own.
func (v *View) SplitAppNames() (running, ended []string) {
	running = []string{}
	for _, a := range v.Apps {
		if len(a.Vacated) > 0 {
			ended = append(ended, a.Name)
		} else {
			running = append(running, a.Name)
		}
	}
	return running, ended
}

// VoterAddresses returns the peer addresses of the voters.
func (v *View) VoterAddresses() (all []string) {
	for _, s := range v.Servers {
		if m, _ := v.Member(s.ID); s.Voter && m.Address("peer") != "" {
			all = append(all, m.Address("peer"))
		}
	}
	return all
}
