package client

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"sync"

	"floe/cluster/atomicfile"
	"floe/transport/ice/proto"
)

// homes holds this node's home in each other cluster: the one node that receives the events of all its links there.
// A file keeps them across restarts, because a home may still have events queued that newer ones must not overtake.
type homes struct {
	path   string     // empty if there is no file
	saving sync.Mutex // held while the file is written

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
	h.path, h.byCluster = path, map[string]address{}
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
		h.byCluster[cluster] = address{kind: a.Kind, host: a.Host, port: a.Port, resource: a.Resource}
	}
	return nil
}

// get returns the home in a cluster, or the zero address.
func (h *homes) get(cluster string) address {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.byCluster[cluster]
}

func (h *homes) count() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.byCluster)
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
	return atomicfile.Replace(h.path, func(f *os.File) error { return json.NewEncoder(f).Encode(saved) })
}
