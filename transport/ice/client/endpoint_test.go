package client

import (
	"fmt"
	"testing"

	"floe/transport/ice/proto"
)

func TestEndpointSelection(t *testing.T) {
	p, err := proto.ParseProxy("x:tcp -p 1:ssl -p 2:ws -p 3:wss -p 4")
	if err != nil {
		t.Fatal(err)
	}
	for want, s := range map[string]Selection{
		"1234": {Ordered: true}, "2413": {Ordered: true, PreferSecure: true}, "24": {Ordered: true, SecureOnly: true},
	} {
		list, err := s.usable(&p)
		got := ""
		for _, a := range list {
			got += fmt.Sprint(a.port)
		}
		if got != want {
			t.Errorf("%+v: ports %s, %v; want %s", s, got, err, want)
		}
	}
}
