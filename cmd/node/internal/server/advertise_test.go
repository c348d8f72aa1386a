package server

import (
	"strings"
	"testing"
)

func TestAdvertise(t *testing.T) {
	long := strings.Repeat("floe.", 11) + "test"
	for host, valid := range map[string]bool{
		"": true, "10.0.0.1": true, "fd00::1": true, "floe1": true, "rtmgr_sim": true, "floe-0.floe.test.": true, "3f2a9c": true, long[1:]: true,
		"0.0.0.0": false, "::": false, "10.0.0.256": false, "10.0.1": false, "floe:7400": false, "a..b": false, "a b": false, "-a": false,
		"$(POD_IP)": false, long: false,
	} {
		c := Config{Bind: "127.0.0.1", Advertise: host, Listen: map[string]string{"peer": ":7400", "rmr": ":4560"}}
		if err := c.Check(); (err == nil) != valid {
			t.Errorf("--advertise %q: got %v, want valid: %t", host, err, valid)
		}
		if c.RMRPublished = "floe"; host == long && c.Check() != nil {
			t.Errorf("a long name with --rmr-published: %v", c.Check())
		}
	}
}
