package server

import (
	"strings"
	"testing"

	iceconfig "floe/transport/ice/config"
)

func TestAnotherInstanceNameIsRefusedOrReported(t *testing.T) {
	for _, tt := range []struct {
		given, service          string
		icebox, joins, reported bool
	}{
		{"Old", "S", true, false, false}, {"New", "S", true, true, true}, {"IceStorm", "S", true, false, true},
		{"IceStorm", "S", true, true, false}, {"New", "", false, false, true}, {"IceStorm", "", false, false, false},
	} {
		var c Config
		c.IceInstance, c.IceService.Name, c.IceBox = tt.given, tt.service, tt.icebox
		if tt.joins {
			c.Join = []string{"127.0.0.1:1"}
		}
		reported, refused := c.instanceMismatch("Old") != nil, c.CheckInstance("Old") != nil
		if reported != tt.reported || refused != (tt.reported && tt.service != "") || c.CheckInstance("") != nil {
			t.Errorf("%+v: reported %t, refused %t", tt, reported, refused)
		}
	}
}

func TestSharedListenerAllowsOnlyTheOriginsOfBothAdapters(t *testing.T) {
	for _, tt := range [][3]string{{"", "", ""}, {"a", "", "a"}, {"a b", "b c", "b b"}, {"a", "b", "none"}} {
		if got := commonOrigins([]*iceconfig.Adapter{{Origins: strings.Fields(tt[0])}, {Origins: strings.Fields(tt[1])}}); got != tt[2] {
			t.Errorf("%q: got %q", tt, got)
		}
	}
}
