package gossip

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/memberlist"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
)

// maxKeys limits the number of keys on a node, because each is tried on every incoming message.
const maxKeys = 8

// Ring holds a node's gossip keys. It encrypts with the first and decrypts with any. Without keys, gossip is
// unencrypted.
type Ring struct {
	node, dir string

	mu   sync.Mutex
	keys [][]byte
	live *memberlist.Keyring // the running memberlist's keyring, or nil
}

// KeyID returns an identifier for a key that does not reveal the key.
func KeyID(key []byte) string {
	sum := sha256.Sum256(append([]byte("floe gossip key "), key...))
	return hex.EncodeToString(sum[:4])
}

// LoadRing loads the keys from a node's data directory. If they have never been rotated, it uses the given key, if any.
func LoadRing(node, dir string, given []byte, log hclog.Logger) (*Ring, error) {
	stored, err := logstore.ReadKeys(dir)
	r := &Ring{node: node, dir: dir, keys: stored.Keys}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if given != nil {
			r.keys = [][]byte{given}
		}
	case err != nil:
		return nil, err
	case given != nil && r.find(KeyID(given)) < 0:
		log.Warn("the configured gossip key is no longer in the keyring; using the keyring in the data directory",
			"given", KeyID(given))
	}
	return r, nil
}

// IDs returns the ids of the keys, with the primary key first.
func (r *Ring) IDs() (ids []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, k := range r.keys {
		ids = append(ids, KeyID(k))
	}
	return ids
}

// forGossip returns a keyring for a new memberlist, or nil if gossip is unencrypted.
func (r *Ring) forGossip() (*memberlist.Keyring, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.keys) == 0 {
		return nil, nil
	}
	var err error
	r.live, err = memberlist.NewKeyring(r.keys, r.keys[0])
	return r.live, err
}

// KeyProof proves that a joining node has a key, without revealing it.
type KeyProof struct {
	ID  string `json:"id"`
	MAC []byte `json:"mac"`
}

// Proofs returns an HMAC of claim for each of this node's keys.
func (r *Ring) Proofs(claim string) (all []KeyProof) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, key := range r.keys {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(claim)) // never fails
		all = append(all, KeyProof{KeyID(key), mac.Sum(nil)})
	}
	return all
}

func (r *Ring) find(id string) int {
	return slices.IndexFunc(r.keys, func(k []byte) bool { return KeyID(k) == id })
}

// KeyRequest asks a node to list or change its gossip keys.
type KeyRequest struct {
	Action string `json:"do"`            // list, add, use, remove
	ID     string `json:"id,omitempty"`  // for use and remove
	Key    []byte `json:"key,omitempty"` // for add
}

// Subject returns the id of the key that the request concerns.
func (req KeyRequest) Subject() string {
	if req.Key != nil {
		return KeyID(req.Key)
	}
	return req.ID
}

// RefusedError means that a KeyRequest conflicts with the keys in the ring.
type RefusedError struct{ error }

// InvalidKeyError means that a key has the wrong size.
type InvalidKeyError struct{ error }

// Change applies a request, first on disk and then in memory. It is idempotent.
func (r *Ring) Change(req KeyRequest) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.keys) == 0 {
		return RefusedError{fmt.Errorf("gossip of node %s is not encrypted; start all nodes with --gossip-key-file",
			r.node)}
	}
	keys, at := slices.Clone(r.keys), r.find(req.ID)
	switch {
	case req.Action == "add":
		if err := memberlist.ValidateKey(req.Key); err != nil {
			return InvalidKeyError{fmt.Errorf("a gossip key has 16, 24 or 32 bytes, not %d", len(req.Key))}
		}
		if r.find(KeyID(req.Key)) >= 0 {
			return nil
		}
		if len(keys) >= maxKeys {
			return RefusedError{fmt.Errorf("node %s holds %d keys, which is the limit; remove old ones",
				r.node, maxKeys)}
		}
		keys = append(keys, req.Key)
	case req.Action == "use" && at >= 0:
		key := keys[at]
		keys = slices.Insert(slices.Delete(keys, at, at+1), 0, key)
	case req.Action == "remove" && at == 0:
		return RefusedError{fmt.Errorf("node %s encrypts with %s; switch it to another key first", r.node, req.ID)}
	case req.Action == "remove" && at > 0:
		keys = slices.Delete(keys, at, at+1)
	case req.Action == "remove":
		return nil
	default:
		return RefusedError{fmt.Errorf("node %s does not have the key %s", r.node, req.ID)}
	}
	if err := logstore.WriteKeys(r.dir, logstore.Keys{Keys: keys}); err != nil {
		return err
	}
	old := r.keys
	r.keys = keys
	return r.updateLive(old)
}

// updateLive passes a change on to the running memberlist.
func (r *Ring) updateLive(old [][]byte) error {
	if r.live == nil {
		return nil
	}
	for _, k := range r.keys {
		if err := r.live.AddKey(k); err != nil {
			return err
		}
	}
	if err := r.live.UseKey(r.keys[0]); err != nil {
		return err
	}
	for _, k := range old {
		if r.find(KeyID(k)) < 0 {
			if err := r.live.RemoveKey(k); err != nil {
				return err
			}
		}
	}
	return nil
}

// KeyList holds the ids of a node's keys, with the primary key first.
type KeyList struct {
	IDs []string `json:"ids"`
}

// Rotation changes the gossip keys on all nodes of a cluster.
type Rotation struct {
	Ring  *Ring
	Log   hclog.Logger
	Call  rpc.CallFunc
	Nodes func() []string // returns the ids of all members, including this node
}

// Serve applies a KeyRequest to this node's ring.
func (r *Rotation) Serve(_ context.Context, from string, req KeyRequest) (KeyList, error) {
	if req.Action != "list" {
		switch err := r.Ring.Change(req); {
		case errors.As(err, new(RefusedError)):
			return KeyList{}, rpc.Refuse(rpc.CodeKeys, "%v", err)
		case errors.As(err, new(InvalidKeyError)):
			return KeyList{}, rpc.Refuse(rpc.CodeInvalid, "%v", err)
		case err != nil:
			return KeyList{}, err
		}
		r.Log.Info("gossip keys changed", "by", from, "what", req.Action, "key", req.Subject())
	}
	return KeyList{r.Ring.IDs()}, nil
}

// List returns the keys of each node that responded, and the error of each node that did not.
func (r *Rotation) List(ctx context.Context) (map[string]KeyList, map[string]error) {
	return r.broadcast(ctx, KeyRequest{Action: "list"})
}

// Add installs a key on all nodes.
func (r *Rotation) Add(ctx context.Context, key []byte) error {
	return r.change(ctx, KeyRequest{Action: "add", Key: key}, func(string, []string) error { return nil })
}

// Use makes all nodes encrypt with the key that has the given id. Every node must already have it.
func (r *Rotation) Use(ctx context.Context, id string) error {
	return r.change(ctx, KeyRequest{Action: "use", ID: id}, func(node string, ids []string) error {
		if !slices.Contains(ids, id) {
			return rpc.Refuse(rpc.CodeKeys, "node %s does not have the key %s; add it first", node, id)
		}
		return nil
	})
}

// Remove deletes a key from all nodes. It fails if any node encrypts with that key.
func (r *Rotation) Remove(ctx context.Context, id string) error {
	known := false
	err := r.change(ctx, KeyRequest{Action: "remove", ID: id}, func(node string, ids []string) error {
		known = known || slices.Contains(ids, id)
		if len(ids) > 0 && ids[0] == id {
			return rpc.Refuse(rpc.CodeKeys, "node %s encrypts with %s; switch all nodes to another key first", node, id)
		}
		return nil
	})
	if err == nil && !known {
		return rpc.Refuse(rpc.CodeKeys, "no node has the key %s", id)
	}
	return err
}

// change sends req to all nodes, provided that all of them respond and their keys pass check.
func (r *Rotation) change(ctx context.Context, req KeyRequest, check func(node string, ids []string) error) error {
	lists, failed := r.List(ctx)
	for node, err := range failed {
		if code := rpc.CodeOf(err); code == rpc.CodeOutdated || code == rpc.CodeNotMember {
			return err
		}
		return rpc.Refuse(rpc.CodeKeys, "node %s does not answer, but a key change needs all nodes: start it, or remove it from the "+
			"cluster; nothing was changed: %v", node, err)
	}
	for _, node := range slices.Sorted(maps.Keys(lists)) {
		if err := check(node, lists[node].IDs); err != nil {
			return err
		}
	}
	_, failed = r.broadcast(ctx, req)
	for node, err := range failed {
		return fmt.Errorf("node %s: %w; repeat the command, since some nodes may have missed it", node, err)
	}
	return nil
}

func (r *Rotation) broadcast(ctx context.Context, req KeyRequest) (map[string]KeyList, map[string]error) {
	return rpc.Gather(ctx, rpc.Timeout, r.Nodes(), func(ctx context.Context, node string) (KeyList, error) {
		return rpc.Invoke[KeyList](ctx, r.Call, node, "cluster.keys", req)
	})
}

const (
	// mismatchLogInterval limits how often undecryptable gossip is logged.
	mismatchLogInterval = 10 * time.Second
	// mismatchTTL is how long undecryptable gossip is reported as a problem. Gossip retries missing members more often
	// than that, so a lasting mismatch stays reported.
	mismatchTTL = discovery.IdleInterval
	// maxMismatchHosts limits the hosts that are remembered, because any host can send packets.
	maxMismatchHosts = 16
)

// keyMismatches records the senders of gossip that this node cannot decrypt, because they use an unknown key or only
// one side uses encryption.
type keyMismatches struct {
	mu     sync.Mutex
	count  uint64
	logged time.Time
	hosts  map[string]time.Time
}

// These match the log lines with which memberlist (net.go) reports a key mismatch, and the sender in them.
var (
	mismatchTexts = []string{
		"Decrypt packet failed", "no installed keys could decrypt",
		"encryption is configured but remote state is not encrypted",
		"remote state is encrypted and encryption is not configured",
	}
	mismatchSender = regexp.MustCompile(`from=(\S+)|failed to join (\S+):`)
)

// parseMismatch reports whether a memberlist log line is about a key mismatch, and returns the sender's address if the
// line has it.
func parseMismatch(line string) (address string, ok bool) {
	if !slices.ContainsFunc(mismatchTexts, func(text string) bool { return strings.Contains(line, text) }) {
		return "", false
	}
	if m := mismatchSender.FindStringSubmatch(line); m != nil {
		address = m[1] + m[2]
	}
	return address, true
}

func (s *keyMismatches) record(log hclog.Logger, from string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.count++
	host, _, err := net.SplitHostPort(from)
	if err != nil {
		host = from
	}
	if s.hosts == nil {
		s.hosts = map[string]time.Time{}
	}
	if _, known := s.hosts[host]; known || len(s.hosts) < maxMismatchHosts {
		s.hosts[host] = now
	}
	if s.count > 1 && now.Sub(s.logged) < mismatchLogInterval {
		return
	}
	s.logged = now
	log.Warn("cannot decrypt gossip: it uses a key that this node does not have, or one side has none",
		"peer", from, "so_far", s.count)
}

// problem describes the recent mismatches, or returns "" if there are none.
func (s *keyMismatches) problem() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.hosts, func(_ string, last time.Time) bool { return time.Since(last) > mismatchTTL })
	if len(s.hosts) == 0 {
		return ""
	}
	return fmt.Sprintf("gossip from %s cannot be decrypted: it uses a key that this node does not have, "+
		"or one side has none; floe keys list shows each node's keys, floe keys add FILE installs a missing one, "+
		"and a node without any needs --gossip-key-file",
		strings.Join(slices.Sorted(maps.Keys(s.hosts)), ", "))
}
