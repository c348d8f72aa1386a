package manager

import (
	"bytes"
	"encoding/binary"
	"testing"

	"floe/scripts/floetest/memnet"
	"floe/transport/rmr/proto"
)

// These frames would crash or hang the RMR library.
func TestHostileFrames(t *testing.T) { memnet.Test(t, testHostileFrames) }

func testHostileFrames(t *testing.T) {
	g := newFakeNode(t)
	g.load(t, "mse|100|-1|a:1")
	m := serve(t, g)
	a := start(t, m.address)
	routed(t, a, 100, "a:1")
	msg := request("app:4560", "app:4561")
	good, err := proto.Append(nil, &msg)
	if err != nil {
		t.Fatal(err)
	}
	for name, n := range map[string]struct {
		at    int
		value uint32
	}{
		"no length": {0, 0}, "2 GiB": {0, 0x7fffffff}, "negative length": {0, 0x80000001},
		"header near 2^32": {50 + 196, 0xffffff9c}, "short header": {50 + 196, 200}, "negative payload": {50 + 4, 0xffffffff}, "payload beyond the frame": {50 + 4, 5000},
	} {
		b := bytes.Clone(good)
		if n.at == 0 {
			binary.LittleEndian.PutUint32(b, n.value)
			binary.BigEndian.PutUint32(b[4:], n.value)
		} else {
			binary.BigEndian.PutUint32(b[n.at:], n.value)
		}
		before := m.Stats().BadInput
		nc := dial(t, m.address)
		if _, err := nc.Write(b); err != nil {
			t.Fatal(err)
		}
		if _, err := nc.Read(make([]byte, 1)); err == nil {
			t.Errorf("%s: answered", name)
		}
		eventually(t, name+" is counted", func() bool { return m.Stats().BadInput == before+1 })
	}
	g.load(t, "updatert|start", "mse|100|-1|a:2")
	routed(t, a, 100, "a:2")
	noFaults(t, a)
}
