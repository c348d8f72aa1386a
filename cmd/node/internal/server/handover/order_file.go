package handover

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"

	"floe/cluster/atomicfile"
	"floe/cluster/helddir"
)

// orderFile is the content of Config.OrderFile, which exists only while a backlog is split. Its loss costs no events.
type orderFile struct {
	Cluster string `json:"cluster"`
	After   ahead  `json:"after"`
	Givers  ahead  `json:"givers,omitempty"`
}

func (o *order) load() {
	var f orderFile
	data, err := os.ReadFile(o.config.OrderFile)
	if err == nil {
		err = json.Unmarshal(data, &f)
	}
	if err == nil {
		o.stored, o.cluster = f, f.Cluster
		o.add(f.After, false)
		o.custody.add(f.Givers)
		o.hold()
	} else if !errors.Is(err, fs.ErrNotExist) {
		o.config.Log.Warn("events may overtake those that were handed over", "file", o.config.OrderFile, "error", err)
	}
}

// change calls edit with mu held, and then applies and stores the waits.
func (o *order) change(edit func()) {
	o.changing.Lock()
	defer o.changing.Unlock()
	o.mu.Lock()
	f := orderFile{Cluster: cmp.Or(o.config.Cluster.View().ClusterID, o.cluster), After: ahead{}}
	if f.Cluster != o.cluster { // the serials now mean other receivers
		o.cluster = f.Cluster
		clear(o.nodes)
		clear(o.custody)
	}
	edit()
	f.Givers = o.custody.list()
	for node, p := range o.nodes {
		f.After[node] = slices.Sorted(maps.Keys(p.marks))
	}
	o.mu.Unlock()
	if maps.EqualFunc(f.After, o.stored.After, slices.Equal) && maps.EqualFunc(f.Givers, o.stored.Givers, slices.Equal) {
		return
	}
	o.stored = f
	o.hold()
	if err := f.write(o.config.OrderFile); err != nil {
		o.config.Log.Warn("after a restart, events may overtake those that were handed over", "error", err)
	}
}

func (o *order) hold() {
	held := map[uint64]bool{}
	for _, serials := range o.stored.After {
		for _, serial := range serials {
			held[serial] = true
		}
	}
	o.config.Store.Hold(held)
}

func (f orderFile) write(path string) error {
	if len(f.After)+len(f.Givers) == 0 {
		return helddir.RemoveAll(path)
	}
	return atomicfile.Replace(path, func(file *os.File) error { return json.NewEncoder(file).Encode(f) })
}
