package ice

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/transport/ice/proto"
)

func TestLinkIsClosedWhenItsTargetNeedsValuesAgain(t *testing.T) {
	type ops = []fsm.Op
	latest := fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Latest: true}}
	destroy := fsm.DestroyTopic{Name: "a"}
	restore := fsm.CommitRestore{Parts: 1, Replace: true}

	for name, c := range map[string]struct {
		changes ops
		closed  bool
	}{
		"another topic":    {ops{fsm.CreateTopic{Name: "b"}}, false},
		"destroyed":        {ops{destroy}, false},
		"restored in use":  {ops{restore}, false},
		"created again":    {ops{destroy, fsm.CreateTopic{Name: "a"}}, true},
		"restored":         {ops{destroy, restore}, true},
		"policy set again": {ops{fsm.DropPolicy{Pattern: "a"}, latest}, true},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newGroup(t, "IceStorm", latest)
			if _, err := g.CommitRequest(fsm.RequestID{8: 1}, fsm.CreateTopic{Name: "a"}); err != nil { // a restore keeps such an id
				t.Fatal(err)
			}
			var backup bytes.Buffer
			if err := g.View().WriteBackup(&backup); err != nil {
				t.Fatal(err)
			}
			g.must(t, fsm.StageRestore{Data: backup.Bytes(), Replace: true})

			f := startService(t, g, nil)
			ctx, stop := context.WithCancel(t.Context())
			var refill sync.WaitGroup
			refill.Go(func() { _ = f.RefillValues(ctx) })
			defer refill.Wait()
			defer stop()

			link := f.dial(t)
			link.result(obj("IceStorm", "a.link"), "forward", proto.ModeNormal, func(b []byte) []byte { return proto.AppendSize(b, 0) })
			for _, op := range c.changes {
				g.must(t, op)
				time.Sleep(time.Second)
			}

			message, err := link.message()
			if closed := err == nil && bytes.Equal(message, proto.AppendClose(nil)); closed != c.closed {
				t.Errorf("got the message %x and the error %v", message, err)
			}
		})
	}
}
