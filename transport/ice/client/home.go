package client

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"floe/transport/ice/proto"
)

// homes holds this node's home in each other cluster: the one node that receives the events of all its links there.
// A file keeps them across restarts, because a home may still have events queued that newer ones must not overtake.
type homes struct {
	path   string     // empty if there is no file
	saving sync.Mutex // held while the file is written
	// sync flushes a file or directory. Tests replace it.
	sync func(path string) error

	mu        sync.Mutex
	byCluster map[string]address
}

// savedHome is an address in the file.
type savedHome struct {
	Kind     proto.EndpointType `json:"kind"`
	Host     string             `json:"host"`
	Port     int32              `json:"port"`
	Resource string             `json:"resource,omitempty"`
}

// load reads the file. After an error there are no homes.
func (h *homes) load(path string) error {
	h.path, h.sync, h.byCluster = path, syncPath, map[string]address{}
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var saved map[string]savedHome
	if err := json.Unmarshal(b, &saved); err != nil {
		return err
	}
	for cluster, a := range saved {
		h.byCluster[cluster] = address{a.Kind, a.Host, a.Port, a.Resource}
	}
	return nil
}

// get returns the home in a cluster, or the zero address.
func (h *homes) get(cluster string) address {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.byCluster[cluster]
}

// move changes the home in a cluster, unless another link has already done so, and reports whether it did.
func (h *homes) move(cluster string, from, to address) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byCluster[cluster] != from || from == to {
		return false
	}
	h.byCluster[cluster] = to
	return true
}

// save replaces the file durably.
func (h *homes) save() error {
	if h.path == "" {
		return nil
	}
	h.saving.Lock()
	defer h.saving.Unlock()
	saved := map[string]savedHome{}
	h.mu.Lock()
	for cluster, a := range h.byCluster {
		saved[cluster] = savedHome{a.kind, a.host, a.port, a.resource}
	}
	h.mu.Unlock()
	b, _ := json.Marshal(saved) // cannot fail for strings and numbers
	if err := os.WriteFile(h.path+".tmp", b, 0o600); err != nil {
		return err
	}
	if err := h.sync(h.path + ".tmp"); err != nil {
		return err
	}
	if err := os.Rename(h.path+".tmp", h.path); err != nil {
		return err
	}
	return h.sync(filepath.Dir(h.path))
}

func syncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
