package http

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/transport/http/api"
	"floe/transport/http/backup"
	"floe/transport/internal/httpguard"
	"floe/transport/routeload"
)

// backupPart is the size in bytes of a restore's log entries. Larger ones would delay heartbeats on a slow network.
const backupPart = 256 << 10

// backupService creates and restores backups.
type backupService struct {
	replica   *replica
	planner   *planner
	program   string
	tls       bool
	log       hclog.Logger
	restoring sync.Mutex // limits memory use to one backup at a time

	peerAddress  string
	findOriginal func(ctx context.Context, backup *fsm.View, addresses []string) string
}

// backup sends the cluster's state at a single index. It encodes the view twice, first only to compute Content-Length;
// views are immutable, so both passes produce the same bytes.
func (s *backupService) backup(w http.ResponseWriter, r *http.Request) error {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout(r))
	defer cancel()
	ctx, err := s.replica.pinStaleView(ctx, w, r)
	if err != nil {
		return err
	}
	v, err := s.replica.view(ctx)
	if err != nil {
		return err
	}
	if err := s.replica.requireState(v); err != nil { // an empty backup could overwrite a good one
		return err
	}
	tokens, grants, policy := accessTokens(v), v.Grants.Len(), v.Grants.Policy()
	withAccess := accessOf(r).Role.Includes(fsm.RoleCluster) // no other role may list tokens and grants
	if !withAccess {
		v = new(*v)
		v.Tokens, v.Grants = nil, nil
	}
	header := s.header(v)
	header.Tokens, header.Grants, header.Access = tokens, grants, withAccess && (tokens > 0 || v.Grants != nil)
	header.Deny, header.Revoked = policy.Deny, len(policy.Revoked)
	size, err := backup.Size(ctx, header, v.WriteBackup)
	if err != nil {
		return fmt.Errorf("compute backup size: %w", err)
	}
	setWriteTimeout(w, requestTimeout(r))
	w.Header().Set("Content-Type", bytesType)
	w.Header().Set("Content-Length", strconv.FormatInt(size, 10))
	if err := backup.Write(w, header, v.WriteBackup); err != nil {
		s.log.Debug("backup transfer interrupted", "peer", r.RemoteAddr, "error", err)
		panic(http.ErrAbortHandler) // aborting tells the client that the download failed
	}
	return nil
}

func accessTokens(v *fsm.View) (n int) {
	for _, t := range v.Tokens {
		if !t.Joins() {
			n++
		}
	}
	return n
}

// peerAddresses returns the addresses at which a restore looks for this cluster: the voters' and this node's. Just after
// a bootstrap or a move, the state does not have this node's address yet.
func (s *backupService) peerAddresses(v *fsm.View) []string {
	addresses := v.VoterAddresses()
	if s.peerAddress == "" || slices.Contains(addresses, s.peerAddress) {
		return addresses
	}
	return append(addresses, s.peerAddress)
}

func (s *backupService) header(v *fsm.View) backup.Header {
	h := backup.Header{
		Program: s.program, Node: s.replica.node.ID(), ClusterID: v.ClusterID, ClusterVersion: v.Version,
		Index: v.Index, Digest: v.Digest().String(), Time: time.Now().UTC().Format(time.RFC3339),
		Topics: v.Graph.Len(), Routes: v.Routes.Loaded.Table.Len(), MEIDs: v.Routes.Loaded.MEIDs.Len(),
		Peers: strings.Join(s.peerAddresses(v), ","),
	}
	for t := range v.Graph.All() {
		h.Links += len(t.Links)
		h.Groups += len(t.Groups())
		h.Subscribers += len(t.Subscriptions) - len(t.Groups())
	}
	return h
}

// restoreRequest is a valid request to restore a backup.
type restoreRequest struct {
	header  backup.Header
	content []byte
	state   *fsm.View // the decoded content
	commit  fsm.CommitRestore
	added   *api.RestoredAccess
}

func (s *backupService) readRestore(ctx context.Context, r *http.Request) (req restoreRequest, err error) {
	req.header, req.content, err = readBackup(r)
	if err != nil {
		return req, err
	}
	req.commit.Replace = queryOf(r).flag("replace")
	req.commit.Copy = queryOf(r).flag("standby")
	req.added = &api.RestoredAccess{Skipped: []string{}}
	req.state, err = s.restorable(ctx, req.header, req.content, req.commit.Replace)
	if err != nil {
		return req, err
	}
	if !queryOf(r).flag("with_access") {
		return req, nil
	}
	req.added, err = s.addedAccess(req.header, req.state)
	if err != nil {
		return req, err
	}
	if req.added.Tokens+req.added.Grants > 0 || !req.state.Grants.Policy().IsZero() {
		req.commit.Access = true
		req.commit.By = requester(r, s.tls)
	}
	return req, nil
}

func restoringError() error {
	return errorf(api.Changed, "this node is restoring another backup; nothing was changed")
}

func (s *backupService) planRestore(ctx context.Context, r *http.Request) (api.Plan, error) {
	if !s.restoring.TryLock() {
		return api.Plan{}, restoringError()
	}
	defer s.restoring.Unlock()
	req, err := s.readRestore(ctx, r)
	if err != nil {
		return api.Plan{}, err
	}
	searches, original := queryOf(r).flag("takeover"), ""
	if searches {
		original = s.runningOriginal(ctx, req)
	}
	req.commit.Copy = req.commit.Copy || original != ""
	before := s.replica.View()
	after, err := req.commit.Preview(before, req.state)
	if err != nil {
		return api.Plan{}, err
	}
	out := s.planner.harm(ctx, before, after, nil)
	out.Changes = s.planner.transition(ctx, before, after).Changes()
	if alreadyServes := req.header.ClusterID == before.ClusterID && !before.Distribution.Standby; searches && !alreadyServes {
		out.Takeover = &api.Takeover{Apps: after.AppNames(), Standby: after.Distribution.Standby, Original: original}
	}
	return out, nil
}

// restore loads a backup into a cluster that no user has changed yet or, on request, into any.
func (s *backupService) restore(ctx context.Context, r *http.Request) (api.Restored, error) {
	if !s.restoring.TryLock() {
		return api.Restored{}, restoringError()
	}
	defer s.restoring.Unlock()
	req, err := s.readRestore(ctx, r)
	if err != nil {
		return api.Restored{}, err
	}
	header, v, commit, added := req.header, req.state, req.commit, req.added
	original := s.runningOriginal(ctx, req)
	before := s.replica.View()
	if original != "" {
		commit.Copy = true
	}
	result, err := s.restoreParts(ctx, req.content, commit, source(r))
	if err != nil {
		return api.Restored{}, err
	}
	now := s.replica.View()
	added.Open = !s.tls && !now.HasRights() && added.Tokens == 0
	v.Grants = now.Grants // the digest covers grants
	if kept := countSubscriptions(now); now.Grants != nil && kept < header.Subscribers {
		s.log.Warn("the grants do not permit some subscriptions of the backup", "left_out", header.Subscribers-kept)
		v, header.Subscribers = now, kept
	}
	if before.Graph.Serial() > 0 { // ids may have changed
		v = now
	}
	s.log.Info("backup restored", "from", header.ClusterID, "index", result.Index)
	return api.Restored{
		ClusterID: now.ClusterID, From: header.ClusterID, FromIndex: header.Index,
		Index: result.Index, Digest: v.Digest().String(),
		Topics: header.Topics, Links: header.Links, Subscribers: header.Subscribers, Groups: header.Groups,
		Routes: header.Routes, MEIDs: header.MEIDs, Access: added,
		Takeover: &api.Takeover{Apps: now.AppNames(), Standby: now.Distribution.Standby, Original: original},
	}, nil
}

// runningOriginal returns evidence that the backup belongs to another cluster that still runs, or "". A request for standby
// needs no search.
func (s *backupService) runningOriginal(ctx context.Context, req restoreRequest) string {
	if req.commit.Copy || req.header.ClusterID == s.replica.View().ClusterID {
		return ""
	}
	return s.findOriginal(ctx, req.state, req.header.Addresses())
}

func countSubscriptions(v *fsm.View) (n int) {
	for t := range v.Graph.All() {
		n += len(t.Subscriptions) - len(t.Groups())
	}
	return n
}

// addedAccess returns what restoring the tokens and grants of a backup adds to this cluster.
func (s *backupService) addedAccess(header backup.Header, content *fsm.View) (*api.RestoredAccess, error) {
	if restricted := header.Deny || header.Tokens+header.Grants+header.Revoked > 0; restricted && !header.Access {
		return nil, &fsm.Refusal{Kind: fsm.ErrBackup,
			Detail: "it lacks its cluster's tokens and grants, because it was not taken with the role cluster"}
	}
	was := s.replica.View()
	next, skipped, err := was.AddAccess(content)
	if err != nil {
		return nil, err
	}
	return &api.RestoredAccess{
		Tokens: len(next.Tokens) - len(was.Tokens), Grants: next.Grants.Len() - was.Grants.Len(),
		Skipped: nonNil(skipped),
	}, nil
}

// readBackup validates a backup as it arrives, so that a file of another type is rejected after its first bytes.
func readBackup(r *http.Request) (header backup.Header, content []byte, err error) {
	var file bytes.Buffer
	collector := &httpguard.Collector{Into: &file, Length: r.ContentLength}
	defer collector.Close()
	body, err := httpguard.Limit(r, int64(fsm.MaxBackup+backup.Overhead))
	if err == nil {
		_, _, err = backup.Copy(collector, body)
	}
	if err == nil {
		err = collector.Flush()
	}
	if err == nil {
		header, content, err = backup.Content(file.Bytes())
	}
	err = bodyError(err)
	if err != nil && !errors.As(err, new(*api.Error)) {
		err = errorf(api.BadRequest, "%v; nothing was changed", err)
	}
	return header, content, err
}

// restorable decodes a backup's content and checks that it can be restored. The state machine repeats the check at
// commit; doing it here avoids staging a backup in vain.
func (s *backupService) restorable(ctx context.Context, header backup.Header, content []byte, replace bool) (*fsm.View, error) {
	v, err := fsm.ReadBackup(bytes.NewReader(content))
	if err != nil {
		return nil, err
	}
	if v.Digest().String() != header.Digest {
		return nil, &fsm.Refusal{Kind: fsm.ErrBackup, Detail: "its content does not match the digest in its header"}
	}
	current, err := s.replica.Read(ctx)
	if err != nil {
		return nil, err
	}
	err = current.Restorable(v)
	if replace && errors.Is(err, fsm.ErrNotEmpty) {
		return v, nil
	}
	return v, err
}

func (s *backupService) restoreParts(ctx context.Context, content []byte,
	commit fsm.CommitRestore, from string) (fsm.Result, error) {
	id, parts := rand.Uint64(), 0
	for len(content) > 0 {
		part := content[:min(backupPart, len(content))]
		content = content[len(part):]
		stage := fsm.StageRestore{Restore: id, Part: parts, Data: part, Replace: commit.Replace}
		if _, err := s.replica.Propose(ctx, stage, from); err != nil {
			return fsm.Result{}, stagingError(err)
		}
		parts++
	}
	commit.Restore, commit.Parts = id, parts
	return s.replica.Propose(ctx, commit, from)
}

// stagingError wraps an error from proposing one part. Even if that part's outcome is unknown, nothing was restored,
// because the commit was never proposed.
func stagingError(err error) error {
	var refused *fsm.Refusal
	if errors.As(err, &refused) {
		return err
	}
	return &routeload.NotMade{Cause: err}
}
