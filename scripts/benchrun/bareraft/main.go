// Command bareraft is one node of hashicorp/raft on raft-boltdb, with a state machine that does nothing. It measures
// the cost of those two libraries alone. It serves the two routes of floe's API that changeload needs for writes.
//
// Usage: bareraft [--no-sync] DIR HTTP-ADDRESS RAFT-ADDRESS ALL-RAFT-ADDRESSES...
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

func main() {
	noSync := flag.Bool("no-sync", false, "never sync the log, to show what the syncs cost")
	flag.Parse()
	if flag.NArg() < 4 {
		log.Fatal("usage: bareraft [--no-sync] DIR HTTP-ADDRESS RAFT-ADDRESS ALL-RAFT-ADDRESSES...")
	}
	dir, api, self, all := flag.Arg(0), flag.Arg(1), flag.Arg(2), flag.Args()[3:]
	node, err := start(dir, self, all, *noSync)
	if err != nil {
		log.Fatal(err)
	}
	http.HandleFunc("GET /v1/status", func(w http.ResponseWriter, _ *http.Request) {
		_, leader := node.LeaderWithID()
		fmt.Fprintf(w, `{"node":%q,"leader":%q}`, self, leader)
	})
	http.HandleFunc("POST /v1/topics", func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err == nil {
			err = node.Apply(body, 0).Error()
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.Write(body)
	})
	log.Fatal(http.ListenAndServe(api, nil))
}

// start runs Raft with floe's batching, cache size and database options, and with the library's own pipeline.
func start(dir, self string, all []string, noSync bool) (*raft.Raft, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	store, err := raftboltdb.New(raftboltdb.Options{
		Path: filepath.Join(dir, "raft.db"), MsgpackUseNewTimeFormat: true, NoSync: noSync,
		BoltOptions: &bbolt.Options{FreelistType: bbolt.FreelistMapType, InitialMmapSize: 128 << 20},
	})
	if err != nil {
		return nil, err
	}
	cached, err := raft.NewLogCache(512, store)
	if err != nil {
		return nil, err
	}
	transport, err := raft.NewTCPTransport(self, nil, 4, 10*time.Second, os.Stderr)
	if err != nil {
		return nil, err
	}
	config := raft.DefaultConfig()
	config.LocalID, config.LogLevel = raft.ServerID(self), "warn"
	config.BatchApplyCh, config.MaxAppendEntries, config.SnapshotThreshold = true, 512, math.MaxUint64
	node, err := raft.NewRaft(config, noState{}, cached, store, raft.NewDiscardSnapshotStore(), transport)
	if err != nil || self != all[0] {
		return node, err
	}
	var members raft.Configuration
	for _, address := range all {
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(address), Address: raft.ServerAddress(address)})
	}
	return node, node.BootstrapCluster(members).Error()
}

// noState is a state machine that ignores all entries.
type noState struct{}

func (noState) Apply(*raft.Log) any                 { return nil }
func (noState) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.ErrUnsupported }
func (noState) Restore(io.ReadCloser) error         { return errors.ErrUnsupported }
