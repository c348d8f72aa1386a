package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/replay"
	"floe/scripts/suite/schedule"
)

// Files of a report.
const (
	historyFile  = "history.jsonl"
	sentFile     = "published.jsonl"
	gotFile      = "delivered.jsonl"
	messageFile  = "messages.jsonl"
	backlogFile  = "backlogs.jsonl"
	natsFile     = "nats.jsonl"
	relayFile    = "relay.jsonl"
	steeringFile = "steering.jsonl"
	durableFile  = "durable.jsonl"
	latestFile   = "latest.jsonl"
	programFile  = "procedures.jsonl"
	pathFile     = "paths.jsonl"
	linkSentFile = "links-published.jsonl"
	linkGotFile  = "links-delivered.jsonl"
	runInfoFile  = "run.json"
	logFile      = "committed.json"
)

// otherRelease is the key of --other-binary in runInfo.Versions.
const otherRelease = "other floe"

var errIndexesDiffer = errors.New("the nodes' applied indexes differ")

// runInfo is the content of run.json: everything that the checks need apart from the histories.
type runInfo struct {
	options
	Command  string            `json:"command"`
	Commit   string            `json:"commit"`
	Versions map[string]string `json:"versions"`
	Date     time.Time         `json:"date"`
	// Machine is the number of processors. Network describes how the nodes were isolated from each other.
	Machine  int             `json:"processors"`
	Network  string          `json:"network"`
	Note     string          `json:"note,omitempty"`
	Schedule []schedule.Step `json:"schedule"`

	Subscribers []check.Subscriber `json:"subscribers"`
	Faults      []check.Fault      `json:"faults"`
	Bursts      []*check.Burst     `json:"bursts,omitempty"`
	// DurableSubscribers holds the subscribers of the durable workload.
	DurableSubscribers []check.DurableSubscriber `json:"durable_subscribers,omitempty"`
	// LinkSubscribers holds the subscribers of the federation workload.
	LinkSubscribers []check.Subscriber `json:"link_subscribers,omitempty"`
	// MEIDSinks maps each endpoint that owns MEIDs to the node on whose host it runs.
	MEIDSinks map[string]string `json:"meid_sinks,omitempty"`
	Calm      check.Span        `json:"calm"`
	// Steady is the period of the lasting fault, during which the nodes in Majority had to serve requests.
	Steady        check.Span `json:"steady"`
	Majority      []string   `json:"majority,omitempty"`
	QuietFrom     int64      `json:"quiet_from"`
	LeaderChanges int        `json:"leader_changes"`

	// ScenarioName is the file name of the scenario, if the run followed one.
	ScenarioName string              `json:"scenario_name,omitempty"`
	Expectations []check.Expectation `json:"expectations,omitempty"`
	// ChangesEnded is set if the scenario has reached its line "quiet".
	ChangesEnded bool `json:"changes_ended,omitempty"`
	// LatestSettled is set if the latest workload has added its late subscribers.
	LatestSettled bool `json:"latest_settled,omitempty"`
	// Flaws lists the steps that could not run.
	Flaws []check.Omission `json:"flaws,omitempty"`
	// External is set if the user started the cluster. Such a run has no committed log and no notes about processes.
	External bool `json:"external,omitempty"`
	// Names holds the ids of the nodes that must serve at the end, and Voters those of all voters. If they are empty,
	// the nodes are n1, n2 and so on.
	Names  []string `json:"names,omitempty"`
	Voters []string `json:"voters,omitempty"`
	// Unchecked lists what the run could not check, in addition to the checks that need a lab.
	Unchecked []check.Omission `json:"unchecked,omitempty"`
	// Impossible lists the selected kinds of fault that this machine or the hook cannot inject.
	Impossible []check.Omission `json:"impossible,omitempty"`
}

// newRunInfo describes a run that is about to start. l is nil if the user started the cluster.
func newRunInfo(o options, l *lab.Lab) runInfo {
	f := runInfo{options: o, Command: o.command(), Machine: runtime.NumCPU(),
		Schedule: o.schedule(),
		Network:  "one network namespace per node", Commit: commit(),
		Versions: map[string]string{"go": runtime.Version(), "icestormadmin": output("icestormadmin", "--version")}}
	if l == nil {
		return f
	}
	f.Versions["floe"] = output(o.Binary, "version")
	if o.FarBinary != "" {
		f.Versions["far floe"] = output(l.FarBinary, "version")
	}
	if o.OtherBinary != "" {
		f.Versions[otherRelease] = output(o.OtherBinary, "version")
	}
	if !l.Namespaces {
		f.Network = "loopback addresses"
	}
	return f
}

// commit returns the current git commit, with a suffix if the work tree is modified.
func commit() string {
	id := output("git", "rev-parse", "--short=12", "HEAD")
	if output("git", "status", "--porcelain", "--untracked-files=no") != "unknown" {
		id += " with changes"
	}
	return id
}

// add records what a nemesis did.
func (f *runInfo) add(o nemesis.Outcome) {
	f.Faults = append(f.Faults, o.Faults...)
	if o.Stopped != nil {
		f.Flaws = append(f.Flaws, *o.Stopped)
	}
}

func (f runInfo) save(dir string) error {
	b, err := json.MarshalIndent(f, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, runInfoFile), b, 0o644)
}

// replaces reports whether the run's faults can remove members or replace them with empty nodes.
func (f runInfo) replaces() bool {
	return slices.ContainsFunc([]schedule.Kind{schedule.Churn, schedule.Damage, schedule.Rollback, schedule.Zombie},
		f.injects) || slices.ContainsFunc(f.Faults, check.Fault.LosesData)
}

// markedFaults returns the faults with the planned steps marked, for the checks of lost events and messages. Older
// releases lose some in such steps, so nothing is marked if a node may have run one.
func (f runInfo) markedFaults() []check.Fault {
	if f.External || f.Versions[otherRelease] != "" {
		return f.Faults
	}
	return check.MarkPlanned(f.Faults)
}

// gatherInterval is how often a node's Raft log is copied during the run. A node keeps its log only back to its second
// newest snapshot, and each large change may trigger a snapshot.
const gatherInterval = 5 * time.Second

// gather copies the Raft log of each node in turn until ctx is done. It skips a node whose log is unreadable, for
// example because its disk is unmounted.
func (r *run) gather(ctx context.Context) {
	tick := time.NewTicker(gatherInterval)
	defer tick.Stop()
	for turn := 0; ; turn++ {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		for range r.nodes {
			if r.gatherFrom(turn % len(r.nodes)) {
				break
			}
			turn++
		}
	}
}

// gatherFrom copies the Raft log of one node and reports whether that succeeded.
func (r *run) gatherFrom(i int) bool {
	r.gathering.Lock()
	defer r.gathering.Unlock()
	outdated := r.lab.Nodes[i].HasAside()
	l, err := replay.ReadRunning(r.place(i), filepath.Join(r.lab.Dir(), "log"))
	if outdated || r.lab.Nodes[i].HasAside() {
		return false // the applied index may belong to the node's other data directory
	}
	if err != nil {
		r.log.Note("log", r.nodes[i].Name, fmt.Sprintf("can't be read: %v", err), nil)
		return false
	}
	r.gathered.Add(l)
	return true
}

// place returns the location of a node's Raft log and the node's applied index.
func (r *run) place(i int) replay.Place {
	n := r.lab.Nodes[i]
	return replay.Place{Node: n.Name, Dir: n.Data(), Applied: r.watch.applied(n.Name)}
}

// saveLog writes the committed log to the report directory. The nodes must have stopped.
func (r *run) saveLog() error {
	var places []replay.Place
	for i := range r.nodes {
		places = append(places, r.place(i))
	}
	log, err := replay.Read(places, &r.gathered)
	if err != nil {
		return err
	}
	b, err := json.Marshal(log)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.options.Report, logFile), b, 0o644)
}

func loadLog(dir string) (*replay.Log, error) {
	b, err := os.ReadFile(filepath.Join(dir, logFile))
	if err != nil {
		return nil, err
	}
	l := new(replay.Log)
	return l, json.Unmarshal(b, l)
}

func loadRunInfo(dir string) (runInfo, error) {
	var f runInfo
	b, err := os.ReadFile(filepath.Join(dir, runInfoFile))
	if err != nil {
		return f, err
	}
	err = json.Unmarshal(b, &f)
	f.Faults = nemesis.WithEffects(f.Faults...)
	return f, err
}
