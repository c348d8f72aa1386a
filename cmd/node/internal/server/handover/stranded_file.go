package handover

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"reflect"
	"slices"
	"time"

	"floe/cluster/atomicfile"
	"floe/cluster/helddir"
	"floe/cluster/wake"
	"floe/transport/http/api"
)

// strandedFile is the content of Config.StrandedFile, which exists only while a silent or former member has durable events.
// Such a node does not repeat its report, so a restart of the voters would otherwise end the problem.
type strandedFile struct {
	Cluster    string                 `json:"cluster"`
	Records    map[string]savedRecord `json:"records,omitempty"`
	Unreported []string               `json:"unreported,omitempty"`
}

type savedRecord struct {
	Report   api.Handover `json:"report"`
	At       time.Time    `json:"at"`
	EmptyRun string       `json:"empty_run,omitempty"`
}

func (f strandedFile) isEmpty() bool { return len(f.Records)+len(f.Unreported) == 0 }

// loadStranded continues the reports of the previous process.
func (s *Service) loadStranded() {
	var f strandedFile
	text, err := os.ReadFile(s.config.StrandedFile)
	if err == nil {
		err = json.Unmarshal(text, &f)
	}
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			s.config.Log.Warn("cannot read the reports of stranded events", "file", s.config.StrandedFile, "error", err)
		}
		return
	}

	s.saved = f
	if f.Cluster != s.config.Cluster.View().ClusterID {
		return
	}
	s.unreported = slices.Clone(f.Unreported)
	for node, r := range f.Records {
		age := max(time.Since(r.At), silentAfter) // the clock may have been set back
		s.records[node] = &record{Handover: r.Report, at: time.Now().Add(-age), emptyRun: r.EmptyRun, loaded: true}
	}
}

// refreshLoaded replaces the records of the previous process with newer reports, which it may have missed while it was down.
func (s *Service) refreshLoaded(ctx context.Context) {
	for node, loaded := range s.loadedRecords() {
		asked := s.voters()
		if !s.isFormer(node) && !slices.Contains(asked, node) {
			asked = append(asked, node)
		}
		replies, failed := lookupMethod.Gather(ctx, s.config.Cluster, asked, node)
		delete(failed, node) // it reports by itself when it returns
		latest := s.latest(node, replies)

		s.mu.Lock()
		if s.records[node] == loaded {
			if !reflect.DeepEqual(latest.Handover, loaded.report().Handover) {
				loaded.Handover = latest.Handover
				loaded.at = time.Now().Add(-latest.Age)
			}
			loaded.loaded = len(failed) > 0
		}
		s.mu.Unlock()
	}
}

func (s *Service) loadedRecords() map[string]*record {
	s.mu.Lock()
	defer s.mu.Unlock()
	loaded := map[string]*record{}
	for node, r := range s.records {
		if r.loaded {
			loaded[node] = r
		}
	}
	return loaded
}

// stranded returns what the file should contain now.
func (s *Service) stranded() strandedFile {
	f := strandedFile{Cluster: s.config.Cluster.View().ClusterID, Records: map[string]savedRecord{}}
	s.mu.Lock()
	defer s.mu.Unlock()
	f.Unreported = slices.Clone(s.unreported)
	for node, r := range s.records {
		if r.Durable > 0 && r.harmful() {
			f.Records[node] = savedRecord{r.Handover, r.at, r.emptyRun}
		}
	}
	return f
}

// saveStranded updates the file if it is outdated. It waits only briefly, so that a disk that hangs delays no report.
func (s *Service) saveStranded() {
	if !s.saving.TryLock() {
		return
	}
	f := s.stranded()
	if reflect.DeepEqual(f, s.saved) || f.isEmpty() && s.saved.isEmpty() {
		s.saving.Unlock()
		return
	}

	done := make(chan struct{})
	go func() {
		defer close(done)
		defer s.saving.Unlock()
		s.saved = f // also after an error, which is then logged once
		if err := f.write(s.config.StrandedFile); err != nil {
			s.config.Log.Warn("a restart may end the report of stranded events", "error", err)
		}
	}()
	wake.After(context.Background(), callTime, done)
}

func (f strandedFile) write(path string) error {
	if f.isEmpty() {
		return helddir.RemoveAll(path)
	}
	return atomicfile.Replace(path, func(file *os.File) error { return json.NewEncoder(file).Encode(f) })
}
