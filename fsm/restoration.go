package fsm

import (
	"cmp"
	"crypto/subtle"
	"slices"

	"floe/topics/access"
)

// Restoration describes how a cluster was bootstrapped from a backup. Each node's restore keeps the tokens and grants of
// its own directory, and the cluster must get the newest of them. It needs [Version8].
type Restoration struct {
	// Kept dates the tokens and grants.
	Kept Recency `codec:"k"`
	// Key is a hash of the backup file. A node that has restored the same file needs no join token.
	Key string `codec:"h,omitempty"`
	// Settled is set once a client has changed a token or grant. Key and [KeepAccess] then have no effect.
	Settled bool `codec:"s,omitempty"`
	// AwaitsPeers is set while the cluster has never had a second node, although the backup's cluster had.
	AwaitsPeers bool `codec:"p,omitempty"`
}

// Admits reports whether a node with this key may join without a token.
func (r Restoration) Admits(key string) bool {
	return !r.Settled && r.Key != "" && subtle.ConstantTimeCompare([]byte(r.Key), []byte(key)) == 1
}

// Recency dates the state that a restore has replaced. It is zero if the directory had none.
type Recency struct {
	// Narrowed is the logical index at which access last narrowed, and Index that of the state.
	Narrowed uint64 `codec:"n,omitempty"`
	Index    uint64 `codec:"x,omitempty"`
	// Related is set if the state belongs to the backup's cluster, or to a restored one.
	Related bool `codec:"r,omitempty"`
	// Changed is when a client last changed access, or 0 if none has since [Version8]. Only a time can order two clusters
	// that have both gone on from one backup.
	Changed int64 `codec:"c,omitempty"`
}

// After reports whether r has newer access data than other.
func (r Recency) After(other Recency) bool { return slices.Compare(r.rank(), other.rank()) > 0 }

// rank puts a state that has changed access first. The changes of an unrelated cluster mean nothing beside the others.
func (r Recency) rank() []uint64 {
	var related uint64
	if r.Related {
		related = 1
	}
	changed := uint64(r.Changed)
	return []uint64{min(max(changed, r.Narrowed), 1), related, changed, r.Narrowed, r.Index}
}

// WasRestored reports whether the state comes from a backup of another cluster, by a restore into stopped or running nodes.
func (v *View) WasRestored() bool { return v.FromBackup != "" || v.Graph.Serial() >= idGap }

// recencyOf dates a state that backup replaces.
func recencyOf(old, backup *View) Recency {
	r := old.Restoration.Kept
	if neverStarted := old.ClusterID == ""; neverStarted {
		return r
	}
	r.Index = old.Index + old.Shift
	r.Related = old.ClusterID == backup.ClusterID || old.WasRestored()
	r.Changed = max(r.Changed, old.accessChangedAt, old.accessFrom(backup.ClusterID).Date.Changed)
	if old.Access.Narrowed != 0 {
		r.Narrowed = old.Access.Narrowed + old.Shift
	}
	return r
}

// KeepAccess gives a restored cluster what the restore of a joining node has kept, if that is newer than its own. It is
// refused if clients have changed the cluster's access since, and the node knows of a later withdrawal.
type KeepAccess struct {
	Restoration Restoration    `codec:"r"`
	Tokens      []Token        `codec:"t,omitempty"`
	Grants      []access.Grant `codec:"g,omitempty"`
	Policy      access.Policy  `codec:"p"`
	// Apps are registered unless the cluster knows them. They are running, and will not register again.
	Apps []RegisterApp `codec:"a,omitempty"`
}

// Kind implements [Op].
func (KeepAccess) Kind() Kind { return KindKeepAccess }

// KeptAccess returns what a node with the restored state v brings to the cluster that it joins.
func (v *View) KeptAccess() *KeepAccess {
	kept := &KeepAccess{Restoration: v.Restoration, Tokens: v.accessTokens(), Grants: v.Grants.Grants(), Policy: v.Grants.Policy()}
	for _, a := range v.Apps {
		hasEnded := len(a.Vacated) > 0 && len(a.Control) == 0
		if !a.Dialed && !hasEnded {
			kept.Apps = append(kept.Apps, RegisterApp{Name: a.Name, Control: a.Control, Node: a.Node, Time: a.Asked})
		}
	}
	return kept
}

func (v *View) accessTokens() []Token {
	return filter(v.Tokens, func(t *Token) bool { return !t.Joins() })
}

func (o KeepAccess) apply(d *draft) (Result, error) {
	ours, theirs := d.Restoration.Kept, o.Restoration.Kept
	switch {
	case !theirs.After(ours):
		return Result{}, nil
	case d.Restoration.Settled && theirs.Narrowed > ours.Narrowed:
		return Result{}, &Refusal{Kind: ErrChanged, Detail: "the node has kept newer tokens and grants than the cluster " +
			"was restored with, and the cluster's have been changed since"}
	case d.Restoration.Settled:
		return Result{}, nil
	}
	tokens := o.Tokens
	for _, t := range filter(d.Tokens, (*Token).Joins) {
		if !slices.ContainsFunc(tokens, func(kept Token) bool { return kept.Name == t.Name }) {
			tokens = put(tokens, t, func(t Token) string { return t.Name })
		}
	}
	grants, err := newTable(o.Grants, &o.Policy)
	if err := cmp.Or(err, checkTokens(tokens)); err != nil {
		return Result{}, refusef(ErrBackup, "%v", err)
	}
	d.Tokens = tokens
	d.Grants = grants
	d.Restoration.Kept = theirs
	known := d.AppNames()
	for _, app := range o.Apps {
		if _, found := slices.BinarySearch(known, app.Name); found {
			continue
		}
		if _, err := app.apply(d); err != nil {
			return Result{}, err
		}
	}
	if d.Grants.Policy().Deny {
		d.markAdministrators(nil)
	}
	return Result{Count: d.removeUnpermitted()}, nil
}

// noteAccessChange records whether c, which has made the draft of old, is a client's change of access.
func (d *draft) noteAccessChange(old *View, c Command) {
	changed := old.Grants != d.Grants || losesToken(old, &d.View) || losesToken(&d.View, old)
	if !changed || old.Version < Version8 || OriginOf(c.Op) != OriginClient {
		return
	}
	if old.Restoration.Key != "" {
		d.Restoration.Settled = true
	}
	if keptSource := d.AccessSource == old.AccessSource; keptSource && d.AccessSource.Cluster != "" {
		d.AccessSource.Branched = true
	}
	// A restore brings old access, and a rehearsal decides nothing for production.
	if c.Op.Kind() != KindCommitRestore && !d.Distribution.Copy {
		d.accessChangedAt = max(old.accessChangedAt, c.Time)
	}
}
