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

func TestOriginsFlagIsCanonicalOrRefused(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "*": "*", "HTTPS://a.example:443/, http://b.example:8080": "https://a.example,http://b.example:8080",
	} {
		if got, err := checkOrigins(text); got != want || err != nil {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
	if _, err := checkOrigins("https://a.example,b.example"); err == nil {
		t.Error("a host name passed as an origin")
	}
}
