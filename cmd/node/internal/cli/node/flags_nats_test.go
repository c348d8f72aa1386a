package node

import "testing"

func TestNATSPublishedMustBeReachable(t *testing.T) {
	for text, valid := range map[string]bool{
		"": true, "off": true, "lb.example": true, "lb.example:443": true, "10.0.0.1": true,
		"::1": true, "[::1]:1": true,
		"0.0.0.0": false, ":4222": false, "a:0": false, "a:65536": false, "a b": false,
		"nats://a:1": false, "a,b": false,
	} {
		if _, err := checkNATSPublished(text); (err == nil) != valid {
			t.Errorf("%q: error = %v, want valid = %t", text, err, valid)
		}
	}
}
