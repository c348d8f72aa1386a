package lifecycle

import "testing"

func TestOnlyOtherRecoveriesOfTheSameGenerationAreApart(t *testing.T) {
	for other, want := range map[string]bool{"c#1-b": true, "c#1-a": false, "c#2-b": false, "c": false, "d#1-b": false} {
		if got := RecoveredApart("c#1-a", other); got != want {
			t.Errorf("RecoveredApart(c#1-a, %s) = %t", other, got)
		}
	}
}
