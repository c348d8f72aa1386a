package ice

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/virtual"
	"floe/transport/ice/proto"
)

// silentCaller answers no call.
type silentCaller struct{}

func (silentCaller) Call(ctx context.Context, _ *proto.Proxy, _ string, _ byte, _ proto.Context, _ []byte) (proto.Reply, error) {
	<-ctx.Done()
	return proto.Reply{}, ctx.Err()
}

// The client waits 5 s at each filtered endpoint, and tries the secure ones first.
func TestOnlyTheFirstRegistrationGivesUpAfterOneEndpoint(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		r := &registration{adapter: Adapter{ID: "a"}, registry: Registry{Caller: silentCaller{}}, log: hclog.NewNullLogger()}
		var took []time.Duration
		for range 2 {
			began := time.Now()
			r.renew(t.Context())
			took = append(took, time.Since(began))
		}
		if got := fmt.Sprint(took); got != "[5s 30s]" {
			t.Errorf("the attempts took %s", got)
		}
	})
}
