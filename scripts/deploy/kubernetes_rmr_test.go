package deploy

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/rmrapp"
	"floe/transport/rmr/proto"
)

const (
	// e2mgrIP is the listener's address inside the isolation.
	e2mgrIP      = "10.99.0.10"
	setupRequest = 12001
)

// rmrTraffic is two simulated RIC components beside the test. The requester requests route tables, like the alarm
// manager, and keeps sending messages through floe to the listener, which only listens for tables, like e2mgr.
type rmrTraffic struct {
	requester, listener *rmrapp.App
	received            atomic.Int64
	// restHost is the address of the Service of rtmgr's REST API.
	restHost string
	// lastType is the message type of the route that check added last.
	lastType int32
}

func startRMR(t *testing.T, rmrHost, restHost string) *rmrTraffic {
	t.Helper()
	run(t, "ip", "address", "add", e2mgrIP+"/24", "dev", "host0")
	r := &rmrTraffic{restHost: restHost, lastType: 50000}
	r.requester = startApp(t, rmrapp.Config{
		Listen: isolationIP + ":4560", Control: isolationIP + ":4561",
		RouteManager: rmrHost + ":4561", Every: time.Second,
	})
	r.listener = startApp(t, rmrapp.Config{
		Listen: e2mgrIP + ":3801", Control: e2mgrIP + ":4561",
		Handle: func(*rmrapp.App, *rmrapp.Received) { r.received.Add(1) },
	})
	var sending sync.WaitGroup
	t.Cleanup(sending.Wait)
	sending.Go(func() {
		message := proto.Message{Type: setupRequest, SubID: proto.NoSubID}
		for tick := time.Tick(100 * time.Millisecond); t.Context().Err() == nil; <-tick {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			_ = r.requester.SendTo(ctx, rmrHost+":4560", message) // fails while pods are down
			cancel()
		}
	})
	return r
}

// check adds a route through the REST API, and waits until both components have it and more messages have arrived.
func (r *rmrTraffic) check(t *testing.T) {
	t.Helper()
	r.lastType++
	before := r.received.Load()
	addManualRoute(t, r.restHost, r.lastType, isolationIP+":4999")
	eventually(t, func() error {
		for _, app := range []*rmrapp.App{r.requester, r.listener} {
			if app.Lookup(r.lastType, proto.NoSubID, "") == nil {
				return fmt.Errorf("%s has no route for type %d; tables: %v", app.ID(), r.lastType, app.History())
			}
		}
		if got := r.received.Load() - before; got < 5 {
			return fmt.Errorf("only %d more RMR messages arrived", got)
		}
		return nil
	})
}

// addManualRoute calls rtmgr's REST API at host. It retries, because a Service lags behind its pods.
func addManualRoute(t *testing.T, host string, mtype int32, endpoint string) {
	t.Helper()
	route := fmt.Sprintf(`[{"TargetEndPoint":%q,"MessageType":%d,"SubscriptionID":-1}]`, endpoint, mtype)
	run(t, "curl", "-fsS", "--noproxy", "*", "--retry", "10", "--retry-all-errors", "-d", route,
		"-H", "Content-Type: application/json", "http://"+host+":3800/ric/v1/handles/addrmrroute")
}
