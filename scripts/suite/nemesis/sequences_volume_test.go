package nemesis_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/schedule"
)

func (r *recorder) StartBeforeVolume(node string, alone bool) error {
	return r.note("start %s before its volume, alone %t", node, alone)
}

func (r *recorder) StatusBeforeVolume(context.Context, string) (lab.Status, error) {
	return lab.Status{ClusterID: "second", Problems: []string{"another cluster has its member at this node's address"}}, nil
}

func (r *recorder) MountVolume(node string) error { return r.note("mount %s", node) }

func (r *recorder) ReturnVolume(node string) ([]string, error) {
	return nil, r.note("return volume %s", node)
}

// runningLab is a lab whose nodes run until their volumes are mounted.
type runningLab struct{ *recorder }

func (runningLab) Running(string) bool { return true }

// carelessLab is a lab whose nodes write into a late volume, and report no other cluster.
type carelessLab struct{ runningLab }

func (carelessLab) ReturnVolume(string) ([]string, error) { return []string{"identity.json"}, nil }

func (carelessLab) AwaitRefusal(context.Context, string, string) error {
	return errors.New("it is still running")
}

func (carelessLab) StatusBeforeVolume(context.Context, string) (lab.Status, error) {
	return lab.Status{ClusterID: "second"}, nil
}

func TestFaultsOfVolumesNameWhatANodeDidWrong(t *testing.T) {
	judge := func(t *testing.T, kind schedule.Kind, makeLab func(*recorder) nemesis.Lab) (v check.Verdict) {
		virtual.Test(t, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "history.jsonl")
			log, err := history.Create(path, time.Now())
			if err != nil {
				t.Fatal(err)
			}
			r := &recorder{start: time.Now()}
			n := nemesis.Nemesis{Lab: makeLab(r), Clients: r, Log: log, Leader: func() string { return "n2" }}
			_, err = n.Play(t.Context(), []schedule.Step{{Number: 1, Kind: kind, Victims: []int{1}}}, nil, 0)
			err = errors.Join(err, log.Close())
			ops, _, readErr := history.Read(path)
			if err := errors.Join(err, readErr); err != nil {
				t.Fatal(err)
			}
			v = check.Sequences(ops, string(kind))
		})
		return v
	}

	for kind, violations := range map[schedule.Kind][]string{
		schedule.LateMount: {"n3: it is still running", "n2 has changed identity.json"},
		schedule.EmptyBoot: {"the empty node reports the other cluster"},
	} {
		t.Run(string(kind), func(t *testing.T) {
			if v := judge(t, kind, func(r *recorder) nemesis.Lab { return runningLab{r} }); !v.IsKept() {
				t.Errorf("verdict on correct nodes = %+v", v)
			}
			v := judge(t, kind, func(r *recorder) nemesis.Lab { return carelessLab{runningLab{r}} })
			for _, want := range violations {
				if v.IsKept() || !strings.Contains(fmt.Sprint(v.Violations), want) {
					t.Errorf("verdict = %+v, want a violation with %q", v, want)
				}
			}
		})
	}
}
