package ice

import (
	"fmt"
	"maps"
	"runtime"
	"slices"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/topics/access"
	"floe/transport/ice/proto"
)

func TestEveryOperationHasAGrantRule(t *testing.T) {
	for _, o := range slices.AppendSeq(slices.Collect(maps.Keys(topicOperations())), maps.Keys(linkType.Operations)) {
		if grantRules[o] == "" {
			t.Errorf("operation %s is missing from grantRules", o)
		}
	}
	shared := slices.AppendSeq(slices.Collect(maps.Keys(managerType.Operations)), maps.Keys(finderType.Operations))
	shared = slices.AppendSeq(shared, maps.Keys(locatorType.Operations))
	shared = slices.AppendSeq(shared, maps.Keys(nodeType.Operations))
	for _, o := range shared {
		if !sharedOperations[o] {
			t.Errorf("operation %s is missing from sharedOperations", o)
		}
	}
}

func TestGrantLimitsAnotherCluster(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := startService(t, newGroup(t, "IceStorm", makeTopics("a", "b")...), nil)
		c := f.dialAsCluster(t)
		forward := func() [2]proto.Status {
			return [2]proto.Status{c.forwardTo(f.clusterLink("a")), c.forwardTo(f.clusterLink("b"))}
		}
		f.group.must(t, fsm.SetGrant{Grant: access.Grant{Who: access.Anonymous}}, fsm.SetGrant{Grant: access.Grant{Who: "cert:e1"}})
		if got := forward(); got != [2]proto.Status{proto.StatusOK, proto.StatusOK} {
			t.Errorf("with the grants of other principals: %v", got)
		}
		f.group.must(t, fsm.SetGrant{Grant: access.Grant{Who: "cluster:east", Publish: []string{"b"}}})
		if got := forward(); got != [2]proto.Status{proto.StatusUnknownException, proto.StatusOK} {
			t.Errorf("with its own grant: %v", got)
		}
		if got := f.hub.list(); len(got) != 3 {
			t.Errorf("events = %v, want three", got)
		}
	})
}

// BenchmarkPublishWithGrants is BenchmarkPublish for the smallest events. With grants, one of them limits the client.
func BenchmarkPublishWithGrants(b *testing.B) {
	defer runtime.KeepAlive(make([]byte, 32<<20)) // with an almost empty heap, this would mostly measure the collector
	for _, grants := range []int{0, 1000} {
		ops := []fsm.Op{fsm.RaiseVersion{Version: fsm.ProgramVersion}}
		for i := range grants {
			who := fmt.Sprintf("127.%d.%d.0/24", i>>8, i&255)
			ops = append(ops, fsm.SetGrant{Grant: access.Grant{Who: who, Publish: []string{"lab.>", "*"}}})
		}
		b.Run(fmt.Sprint(grants), func(b *testing.B) { benchmarkPublish(b, 16, ops...) })
	}
}
