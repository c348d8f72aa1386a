package client

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

func TestTimeoutsDecideWhenASubscriberIsRemoved(t *testing.T) {
	const second, kept = time.Second, time.Duration(0)
	mute := func(s *server) { s.skipValidate = true }
	for name, tt := range map[string]struct {
		timeouts Timeouts
		peer     func(*server)
		after    time.Duration
	}{
		"silent":                 {Timeouts{}, freezes, 60 * second},
		"silent, short limit":    {Timeouts{Silence: 10 * second}, freezes, 10 * second},
		"silent, no limit":       {Timeouts{Silence: Never}, freezes, kept},
		"silent, whole call":     {Timeouts{Silence: Never, WholeCall: true}, freezes, 60 * second},
		"greetings":              {Timeouts{}, always(holdReply), kept},
		"greetings, short limit": {Timeouts{Silence: 5 * second}, always(holdReply), kept},
		"greetings, whole call":  {Timeouts{WholeCall: true}, always(holdReply), 60 * second},
		"heartbeats":             {Timeouts{}, beating, kept},
		"heartbeats, whole call": {Timeouts{WholeCall: true}, beating, 60 * second},
		"replies, whole call":    {Timeouts{WholeCall: true}, always(replyOK), kept},
		"mute, connect limit":    {Timeouts{Stall: Never, Connect: 20 * second}, mute, 20 * second},
		"mute, no connect limit": {Timeouts{Connect: Never}, mute, 60 * second},
		"mute, no limit":         {Timeouts{Stall: Never}, mute, kept},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			s := newServer(t, tt.peer)
			st := newFixture(t, Config{Timeouts: tt.timeouts}, delivery.Config{})
			st.group.subscribe("s", proxyTo(proto.Twoway, s.endpoint()))
			st.publish("e")
			time.Sleep(cmp.Or(tt.after, 200*second) - second)
			if !st.group.subscribed("s") {
				t.Fatal("removed too early")
			}
			time.Sleep(4 * second)
			wantEqual(t, st.group.subscribed("s"), tt.after == kept)
		})
	}
}

func TestSubscriberIsKeptIfTheClientLacksAFeature(t *testing.T) {
	for _, want := range []error{errNoLocator, errTransport, errNoTLS, nil} {
		memnet.Run(t, fmt.Sprint(want), func(t *testing.T) {
			p := proxyTo(proto.Twoway, newServer(t).endpoint())
			switch want {
			case errNoLocator:
				p.Endpoints, p.AdapterID = nil, "A"
			case errTransport:
				p.Endpoints[0] = proto.Endpoint{Type: 6, Raw: []byte{0}, RawEncoding: proto.Encoding11}
			case errNoTLS:
				p.Endpoints[0].Type = proto.EndpointSSL
			default: // the subscriber's own fault
				p.Endpoints[0].Type = proto.EndpointUDP
			}
			st := newFixture(t, Config{LacksPlugin: true}, delivery.Config{})
			st.group.subscribe("s", p)
			st.publish("e")
			time.Sleep(3 * time.Minute)
			wantEqual(t, st.group.subscribed("s"), want != nil)
			if got := newClient(t, Config{}).Lacks(&p); got != want {
				t.Errorf("Lacks() = %v, want %v", got, want)
			}
		})
	}
}

func TestCallTimeoutGivesUpNoDurableEvent(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newServer(t, beating)
		st := newDurable(t, Config{Timeouts: Timeouts{WholeCall: true}})
		st.group.subscribe("s", proxyTo(proto.Twoway, s.endpoint()))
		st.publish("e")
		time.Sleep(2 * time.Minute)
		s.release()
		eventually(t, "the event is delivered", func() bool { return st.receiver().Delivered == 1 })
	})
}

// beating makes a server act like a process whose only thread is busy: it sends nothing but heartbeats.
func beating(s *server) {
	freezes(s)
	s.returnsHeartbeats = true
}
