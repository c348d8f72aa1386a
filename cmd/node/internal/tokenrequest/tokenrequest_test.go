package tokenrequest_test

import (
	"bytes"
	"context"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cmd/node/internal/tokenrequest"
	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/virtual"
)

func TestRequestWaitsForTheNodeAndIsDecidedOnce(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		dir, cluster := t.TempDir(), fakecluster.New(fsm.New(fsm.Config{}))
		if _, err := cluster.Commit(fsm.Init{ClusterID: "C", Instance: "IceStorm", Version: fsm.ProgramVersion}); err != nil {
			t.Fatal(err)
		}
		await := func() (bool, error) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			return tokenrequest.Await(ctx, dir)
		}
		request := func(secret byte) (bool, error) {
			if err := tokenrequest.Submit(dir, fsm.Token{Name: "rescue", Hash: bytes.Repeat([]byte{secret}, 32)}); err != nil {
				return false, err
			}
			return await()
		}
		if added, err := request(1); added || err != nil {
			t.Errorf("with the node stopped: %v, %v", added, err)
		}
		if _, err := request(2); err == nil || !strings.Contains(err.Error(), "has not added") {
			t.Errorf("while a request is pending: %v", err)
		}
		var node sync.WaitGroup
		node.Go(func() { _ = tokenrequest.Serve(t.Context(), dir, cluster, hclog.NewNullLogger()) })
		t.Cleanup(node.Wait)
		if added, err := await(); !added || err != nil {
			t.Errorf("after the start: %v, %v", added, err)
		}
		if added, err := request(1); !added || err != nil {
			t.Errorf("the same request again: %v, %v", added, err)
		}
		if added, err := request(2); added || err == nil {
			t.Errorf("a name in use: %v, %v", added, err)
		}
		if got := cluster.View().Tokens; len(got) != 1 || got[0].Role != fsm.RoleCluster || got[0].Hash[0] != 1 {
			t.Errorf("tokens = %+v", got)
		}
		if files, _ := os.ReadDir(dir); len(files) > 0 {
			t.Errorf("the files %v remain", files)
		}
	})
}
