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
	"floe/transport/http/internal/plan"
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
	if v.Slice != nil {
		h.SliceFiles = len(v.Slice.Files)
	}
	return h
}

// restoreRequest is a valid request to restore a backup.
type restoreRequest struct {
	plan.Restore
	header  backup.Header
	content []byte // Backup, encoded
	commit  fsm.CommitRestore
}

func (s *backupService) readRestore(ctx context.Context, r *http.Request) (req restoreRequest, err error) {
	req.header, req.content, err = readBackup(r)
	if err != nil {
		return req, err
	}
	q := queryOf(r)
	req.TLS = s.tls
	req.commit.Replace = q.flag("replace")
	req.commit.Copy = q.flag("standby")
	req.Target, req.Backup, err = s.restorable(ctx, req.header, req.content, req.commit.Replace)
	if err != nil {
		return req, err
	}

	question := fsm.AccessQuestion{Target: req.Target, Backup: req.Backup, Incomplete: req.header.LacksAccess()}
	if q.Has("with_access") {
		question.Override = new(q.flag("with_access"))
	}
	req.TakesAccess, err = question.Decide()
	if req.TakesAccess {
		req.commit.Access = true
		req.commit.By = requester(r, s.tls)
	}
	return req, err
}

// preview returns the state that the restore would make of its target.
func (s *backupService) preview(req restoreRequest) (*fsm.View, error) {
	after, err := req.commit.Preview(req.Target, req.Backup)
	if errors.Is(err, fsm.ErrLockout) {
		return nil, errorf(api.InUse, "the backup's access leaves this cluster without an administrator; first run floe token add NAME "+
			"--role cluster and then restore with --with-access, or restore with --with-access=false (over HTTP: with_access=true or false)")
	}
	if err != nil {
		return nil, err
	}
	return after, s.planner.transient.CheckRestored(after)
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
	searches := queryOf(r).flag("takeover")
	if searches {
		s.searchOriginal(ctx, &req)
	}
	after, err := s.preview(req)
	if err != nil {
		return api.Plan{}, err
	}

	before := req.Target
	out := s.planner.harm(ctx, before, after, nil)
	out.Changes = s.planner.transition(ctx, before, after).Changes()
	out.Scope = string(fsm.ScopeOf(req.commit, before, after))
	out.Access = req.Access(after)
	if alreadyServes := req.header.ClusterID == before.ClusterID && !before.Distribution.Standby; searches && !alreadyServes {
		out.Takeover = req.Takeover(after)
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
	s.searchOriginal(ctx, &req)
	after, err := s.preview(req)
	if err != nil {
		return api.Restored{}, err
	}
	if err := fsm.ScopeIn(ctx).Check(req.commit, req.Target, after); err != nil {
		return api.Restored{}, err
	}
	takeover := req.Takeover(after)
	if len(takeover.Taken) > 0 && !queryOf(r).flag("takeover") {
		return api.Restored{}, takeover.Refusal()
	}

	result, err := s.restoreParts(ctx, req.content, req.commit, source(r))
	if err != nil {
		return api.Restored{}, err
	}
	header, v, now := req.header, req.Backup, s.replica.View()
	access := req.Access(after)
	v.Grants = now.Grants // the digest covers grants
	if kept := countSubscriptions(now); now.Grants != nil && kept < header.Subscribers {
		s.log.Warn("the grants do not permit some subscriptions of the backup", "left_out", header.Subscribers-kept)
		v, header.Subscribers = now, kept
	}
	if req.Target.Graph.Serial() > 0 { // ids may have changed
		v = now
	}
	s.log.Info("backup restored", "from", header.ClusterID, "index", result.Index)
	return api.Restored{
		ClusterID: now.ClusterID, From: header.ClusterID, FromIndex: header.Index,
		Index: result.Index, Digest: v.Digest().String(),
		Topics: header.Topics, Links: header.Links, Subscribers: header.Subscribers, Groups: header.Groups,
		Routes: header.Routes, MEIDs: header.MEIDs, Access: access, Takeover: takeover,
	}, nil
}

// searchOriginal makes the restore a copy if the backup belongs to another cluster that still runs. A request for standby
// needs no search.
func (s *backupService) searchOriginal(ctx context.Context, req *restoreRequest) {
	if req.commit.Copy || req.header.ClusterID == req.Target.ClusterID {
		return
	}
	req.Original = s.findOriginal(ctx, req.Backup, req.header.Addresses())
	req.commit.Copy = req.Original != ""
}

func countSubscriptions(v *fsm.View) (n int) {
	for t := range v.Graph.All() {
		n += len(t.Subscriptions) - len(t.Groups())
	}
	return n
}

// readBackup validates a backup as it arrives, so that a file of another type is rejected after its first bytes.
func readBackup(r *http.Request) (header backup.Header, content []byte, err error) {
	var file bytes.Buffer
	collector := &httpguard.Collector{Into: &file, Length: r.ContentLength}
	body, err := httpguard.Limit(r, int64(fsm.MaxBackup+backup.Overhead))
	if err == nil {
		_, _, err = backup.Copy(collector, body)
	}
	if err == nil {
		collector.Flush()
		header, content, err = backup.Content(file.Bytes())
	}
	err = bodyError(err)
	if err != nil && !errors.As(err, new(*api.Error)) {
		err = errorf(api.BadRequest, "%v; nothing was changed", err)
	}
	return header, content, err
}

// restorable decodes a backup's content and checks that it can be restored into the current state. The state machine repeats
// the check at commit; doing it here avoids staging a backup in vain.
func (s *backupService) restorable(ctx context.Context, header backup.Header, content []byte,
	replace bool) (current, saved *fsm.View, err error) {
	saved, err = fsm.ReadBackup(bytes.NewReader(content))
	if err != nil {
		return nil, nil, err
	}
	if saved.Digest().String() != header.Digest {
		return nil, nil, &fsm.Refusal{Kind: fsm.ErrBackup, Detail: "its content does not match the digest in its header"}
	}
	current, err = s.replica.Read(ctx)
	if err != nil {
		return nil, nil, err
	}
	err = current.Restorable(saved)
	if replace && errors.Is(err, fsm.ErrNotEmpty) {
		err = nil
	}
	return current, saved, err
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
