package raftnet

import "testing"

func TestMemberAddressRoundTrip(t *testing.T) {
	for incarnation, want := range map[uint64]string{0: "n1", 42: "n1:42"} {
		address := MemberAddress("n1", incarnation)
		if id, parsed := ParseMemberAddress(address); string(address) != want || id != "n1" || parsed != incarnation {
			t.Errorf("address = %q, parsed as %q, %d; want %q", address, id, parsed, want)
		}
	}
}
