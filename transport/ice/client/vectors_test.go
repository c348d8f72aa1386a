package client

import (
	"bytes"
	"net"
	"testing"
	"time"

	"floe/scripts/floetest/capture"
	"floe/scripts/floetest/frames"
	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// capturedRequests returns the requests and batches that IceStorm sent as the client in one of package proto's
// captures.
func capturedRequests(t *testing.T, name string) [][]byte {
	t.Helper()
	var messages [][]byte
	for _, m := range capture.Ice(t, "../proto/testdata/"+name+".txt") {
		if m.FromClient() && m.Bytes[8] <= byte(proto.MessageBatchRequest) {
			messages = append(messages, frames.DecompressIce(t, m.Bytes))
		}
	}
	return messages
}

// parts splits a message into its requests.
func parts(t *testing.T, message []byte) []proto.Request {
	t.Helper()
	body := message[proto.HeaderSize:]
	if message[8] == byte(proto.MessageRequest) {
		var r proto.Request
		if err := proto.ParseRequest(body, &r); err != nil {
			t.Fatal(err)
		}
		return []proto.Request{r}
	}
	batch, err := proto.ParseBatch(body)
	if err != nil {
		t.Fatal(err)
	}
	var list []proto.Request
	for r := (proto.Request{}); batch.Next(&r); {
		list = append(list, r)
	}
	return list
}

func TestDeliveriesMatchIceStormCaptures(t *testing.T) {
	tests := []struct {
		vector string
		mode   proto.ProxyMode
		qos    []topics.Setting
	}{
		{"deliver-oneway", proto.Oneway, nil},
		{"deliver-twoway", proto.Twoway, nil},
		{"deliver-ordered", proto.Twoway, []topics.Setting{ordered}},
		{"deliver-batch", proto.BatchOneway, nil},
		{"deliver-compressed", proto.Oneway, nil}, // floe does not compress
	}
	for _, test := range tests {
		memnet.Run(t, test.vector, func(t *testing.T) {
			want := capturedRequests(t, test.vector)
			s := newServer(t)
			st := newFixture(t, Config{}, delivery.Config{})
			endpoint := s.endpoint()
			endpoint.Compress = test.vector == "deliver-compressed"
			st.replay(t, want, proxyTo(test.mode, endpoint), test.qos...)
			eventually(t, "all is sent", func() bool { s.mu.Lock(); defer s.mu.Unlock(); return len(s.raw) == len(want) })
			s.set(func(s *server) { compare(t, s.raw, want) })
		})
	}
}

// replay subscribes the target of the messages and publishes their events.
func (s *fixture) replay(t *testing.T, messages [][]byte, p proto.Proxy, qos ...topics.Setting) {
	t.Helper()
	for i, message := range messages {
		for j, r := range parts(t, message) {
			if i+j == 0 {
				p.Identity = r.Identity
				s.group.subscribeAs(topics.Identity(r.Identity), p, qos...)
			}
			ev, err := s.NewEvent(r.Tail)
			if err != nil {
				t.Fatal(err)
			}
			s.Topic("a").Publish(ev, nil)
		}
	}
}

func compare(t *testing.T, got, want [][]byte) {
	t.Helper()
	for i := range want {
		if i >= len(got) || !bytes.Equal(got[i], want[i]) {
			t.Errorf("message %d:\n got %x\nwant %x", i, got[i:min(i+1, len(got))], want[i])
		}
	}
}

func TestDatagramsMatchIceStormCaptures(t *testing.T) {
	tests := []struct {
		vector string
		mode   proto.ProxyMode
	}{{"deliver-datagram", proto.Datagram}, {"deliver-batch-datagram", proto.BatchDatagram}}
	for _, test := range tests {
		t.Run(test.vector, func(t *testing.T) {
			want := capturedRequests(t, test.vector)
			socket, err := net.ListenPacket("udp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer socket.Close()
			endpoint := proto.Endpoint{Type: proto.EndpointUDP, Host: "127.0.0.1", Port: int32(socket.LocalAddr().(*net.UDPAddr).Port)}
			st := newFixture(t, Config{FlushInterval: time.Hour}, delivery.Config{})
			st.replay(t, want, proxyTo(test.mode, endpoint))
			st.Drain(t.Context()) // sends the batch
			socket.SetReadDeadline(time.Now().Add(time.Minute))
			var got [][]byte
			for range want {
				b := make([]byte, 65536)
				n, _, err := socket.ReadFrom(b)
				if err != nil {
					t.Fatal(err)
				}
				got = append(got, b[:n])
			}
			compare(t, got, want)
		})
	}
}

// The getLinkProxy and forward requests must match those that IceStorm sent over a link to another server.
func TestForwardMatchesIceStormCapture(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		want := capturedRequests(t, "foreign-link")
		asked, forwarded := parts(t, want[0])[0], parts(t, want[1])[0]
		s := newServer(t)
		s.set(func(s *server) {
			s.result = func(r *proto.Request) []byte {
				if string(r.Operation) != "getLinkProxy" {
					return proto.AppendEmptyEncapsulation(nil, proto.Encoding11)
				}
				p := proto.NewProxy(forwarded.Identity, s.endpoint())
				return proxyEncaps(p)
			}
		})
		st := newFixture(t, Config{}, delivery.Config{})
		p := proto.NewProxy(asked.Identity, s.endpoint())
		st.group.linkTo(topics.Remote{Identity: topics.Identity(asked.Identity), Proxy: proto.AppendProxy(nil, &p, proto.Encoding11)})
		err := proto.ForEachEvent(forwarded.Encaps, func(e proto.Event) {
			ev, err := delivery.EventFrom(&e)
			if err != nil {
				t.Fatal(err)
			}
			st.Topic("a").Publish(ev, nil)
		})
		if err != nil {
			t.Fatal(err)
		}
		eventually(t, "all is sent", func() bool { s.mu.Lock(); defer s.mu.Unlock(); return len(s.raw) == len(want) })
		s.set(func(s *server) { compare(t, s.raw, want) })
	})
}
