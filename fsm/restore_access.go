package fsm

import (
	"reflect"
	"slices"

	"floe/topics"
)

// ErrTwoAccesses means that a restore cannot tell whether the target's access or the backup's is the right one.
const ErrTwoAccesses topics.Kind = "the restore needs a choice of access"

// Lineage is how the access of a restore's target relates to the backup's. Access means tokens, grants, revocations and the
// access default.
type Lineage int

// The kinds of lineage.
const (
	// Behind is a target that has no access, or that of the backup's cluster from before the backup.
	Behind Lineage = iota
	// Continues is a target that has the backup's access, or what clients have made of it since.
	Continues
	// Apart is any other target.
	Apart
)

// AccessSource records that a restore into the running cluster has taken the access of another cluster's backup. It needs
// [Version13]. A restore into stopped nodes records that in [Restoration], and here only if the access has branched.
type AccessSource struct {
	// Cluster is the id of the backup's cluster, and Date dates the access in that cluster's history.
	Cluster string  `codec:"c"`
	Date    Recency `codec:"d"`
	// Branched is set once a client has changed the access here.
	Branched bool `codec:"b,omitempty"`
}

// accessFrom returns what v has of the access of a cluster. Date.Related is false if it has nothing.
func (v *View) accessFrom(cluster string) AccessSource {
	bootstrappedFrom, _ := v.restoredFrom()
	switch cluster {
	case v.ClusterID:
		return AccessSource{Date: v.accessDate()}
	case v.AccessSource.Cluster:
		return v.AccessSource
	case bootstrappedFrom:
		return AccessSource{Cluster: cluster, Date: v.Restoration.Kept, Branched: v.accessChangedAt != 0 || v.Restoration.Settled}
	}
	return AccessSource{}
}

// LineageTo returns how the access of v relates to that of a backup.
func (v *View) LineageTo(backup *View) Lineage {
	saved := backup.accessDate()
	source := v.accessFrom(backup.ClusterID)
	date, related, branched := source.Date, source.Date.Related, source.Branched

	// Access that a restore has brought has no time, so an open state with a higher index may still be the older one.
	neverClosed := !v.RestrictsAccess() && backup.RestrictsAccess() && !branched && date.Changed == saved.Changed
	switch {
	case related && !date.predates(saved) && !neverClosed:
		return Continues
	case related && !branched, !v.RestrictsAccess():
		return Behind
	}
	return Apart
}

// accessDate dates the access of v within the history of its own cluster.
func (v *View) accessDate() Recency {
	return Recency{Related: true, Changed: v.accessChangedAt, Index: v.Index + v.Shift}
}

// predates compares two dates in the history of one cluster. The time of the last change of access counts before the index,
// because a recovery can continue an old state beyond a later one's index.
func (r Recency) predates(other Recency) bool {
	if r.Changed != other.Changed {
		return r.Changed < other.Changed
	}
	return r.Index < other.Index
}

// RestrictsAccess reports whether v has access tokens, grants, revocations or the access default deny.
func (v *View) RestrictsAccess() bool {
	return v.HasRights() || v.Grants.Len() > 0 || !v.Grants.Policy().IsZero()
}

// SameAccess reports whether two states have the same access.
func SameAccess(a, b *View) bool {
	x, y := a.Grants.Policy(), b.Grants.Policy()
	return equalItems(a.accessTokens(), b.accessTokens()) && equalItems(a.Grants.Grants(), b.Grants.Grants()) &&
		x.Deny == y.Deny && slices.Equal(x.Revoked, y.Revoked)
}

func equalItems[T any](a, b []T) bool {
	return slices.EqualFunc(a, b, func(x, y T) bool { return reflect.DeepEqual(x, y) })
}

// AccessQuestion has the facts from which [AccessQuestion.Decide] chooses [CommitRestore.Access].
type AccessQuestion struct {
	Target, Backup *View
	// Incomplete is set if the backup was taken without the access that its cluster had.
	Incomplete bool
	// Override is the user's choice, or nil.
	Override *bool
}

// Decide reports whether a restore takes the backup's access. The error is a *[Refusal] that names the way on.
func (q AccessQuestion) Decide() (takes bool, err error) {
	lineage := q.Target.LineageTo(q.Backup)
	switch {
	case q.Override != nil && !*q.Override, q.Override == nil && lineage == Continues:
		return false, nil
	case q.Incomplete:
		return false, &Refusal{Kind: ErrBackup, Detail: "it lacks its cluster's tokens and grants, because it was not taken with " +
			"the role cluster; use a backup that was, or restore without them with --with-access=false (over HTTP: with_access=false)"}
	case q.Override != nil, !q.Target.RestrictsAccess(), SameAccess(q.Target, q.Backup), lineage == Behind:
		return true, nil
	case !q.Backup.RestrictsAccess(): // both choices have the same result
		return false, nil
	}
	return false, &Refusal{Kind: ErrTwoAccesses, Detail: "the target has tokens, grants or revocations of its own, which are " +
		"neither an earlier nor a later state of the backup's; give --with-access to add the backup's to them, " +
		"or --with-access=false to keep them alone (over HTTP: with_access=true or false)"}
}

// replacesAccess reports whether a restore into the running cluster v can replace its access, and not only add to it.
func (v *View) replacesAccess() bool { return v.Version >= Version12 }

// takeAccess adds the access of a backup to the draft's. What the draft has from before the backup goes first, because the
// backup's cluster may have withdrawn it. A draft without a cluster is for [View.Restored], which has done that.
func (d *draft) takeAccess(backup *View) error {
	if d.replacesAccess() && d.ClusterID != "" && d.LineageTo(backup) == Behind {
		d.Tokens = filter(d.Tokens, (*Token).Joins)
		d.Grants = nil
		if d.ClusterID == backup.ClusterID {
			d.accessChangedAt = backup.accessChangedAt
		} else if d.Version >= Version13 {
			d.AccessSource = AccessSource{Cluster: backup.ClusterID, Date: backup.accessDate()}
		}
	}
	next, _, err := d.AddAccess(backup)
	if err == nil {
		d.View = *next
	}
	return err
}
