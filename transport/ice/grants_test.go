package ice

import (
	"maps"
	"slices"
	"testing"
)

func TestEveryOperationHasAGrantRule(t *testing.T) {
	for _, o := range slices.AppendSeq(slices.Collect(maps.Keys(topicOperations())), maps.Keys(linkType.Operations)) {
		if grantRules[o] == "" {
			t.Errorf("operation %s is missing from grantRules", o)
		}
	}
	shared := slices.AppendSeq(slices.Collect(maps.Keys(managerType.Operations)), maps.Keys(finderType.Operations))
	shared = slices.AppendSeq(slices.AppendSeq(shared, maps.Keys(locatorType.Operations)), maps.Keys(nodeType.Operations))
	for _, o := range shared {
		if !sharedOperations[o] {
			t.Errorf("operation %s is missing from sharedOperations", o)
		}
	}
}
