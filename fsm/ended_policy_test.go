package fsm_test

import (
	"encoding/hex"
	"os"
	"strings"
	"testing"
)

// v0.15.0 wrote the snapshot, at cluster version 11, and computed the digest.
func TestSnapshotWithARecordOfEndedPoliciesOpens(t *testing.T) {
	text, err := os.ReadFile("testdata/ended_policy.hex")
	if err != nil {
		t.Fatal(err)
	}
	data, err := hex.DecodeString(strings.TrimSpace(string(text)))
	if err != nil {
		t.Fatal(err)
	}

	v := restored(t, data).View()
	wantEqual(t, "digest", v.Digest().String(), "2f71e03571033f25ceeb5bbc851e299a")
	wantEqual(t, "the ended policy is durable", v.PolicyOf("a").Durable, false)
	wantEqual(t, "the other policy is durable", v.PolicyOf("b").Durable, true)
}
