package icestorm

import (
	"context"
	"errors"
	"testing"

	"floe/transport/ice/proto"
)

// oneManager is a fake service with a topic manager and, optionally, IceStorm/Finder.
type oneManager struct {
	manager proto.Identity
	finder  bool
}

// Call responds like a service without topics.
func (m oneManager) Call(_ context.Context, p *proto.Proxy, operation string, _ byte, _ proto.Context, _ []byte) (proto.Reply, error) {
	var body []byte
	switch id := p.Identity; {
	case id == m.manager:
		body = []byte{0} // an empty sequence
	case m.finder && id.String() == "IceStorm/Finder":
		manager := proto.NewProxy(m.manager)
		body = proto.AppendProxy(nil, &manager, proto.Encoding11)
	default:
		return proto.Reply{Status: proto.StatusObjectNotExist, Identity: id, Operation: operation}, nil
	}
	encaps, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	return proto.Reply{Status: proto.StatusOK, Encaps: proto.EndEncapsulation(append(encaps, body...), start)}, nil
}

func TestAskSuggestsIdentityIfManagerIsMissing(t *testing.T) {
	storm, other := proto.Identity{Name: "TopicManager", Category: "IceStorm"}, proto.Identity{Name: "TopicManager", Category: "Other"}
	for _, test := range []struct {
		asked proto.Identity
		of    oneManager
		want  string
	}{
		{storm, oneManager{manager: storm}, ""},
		{other, oneManager{manager: storm, finder: true}, `the server has no topic manager "Other/TopicManager": use "IceStorm/TopicManager"`},
		{other, oneManager{manager: storm}, `the server has no topic manager "Other/TopicManager": try "IceStorm/TopicManager", or INSTANCE/TopicManager with the service's InstanceName`},
		{storm, oneManager{manager: other}, `the server has no topic manager "IceStorm/TopicManager": if the service sets InstanceName, use INSTANCE/TopicManager`},
	} {
		_, err := Ask(t.Context(), test.of, proto.NewProxy(test.asked))
		var missing *proto.NotExistError
		if test.want == "" && err != nil || test.want != "" && (err == nil || err.Error() != test.want || !errors.As(err, &missing)) {
			t.Errorf("%v of %+v: got %v, want %q", test.asked, test.of, err, test.want)
		}
	}
}
