package icestorm

import "testing"

func TestParsePropertyHandlesEscapesAndComments(t *testing.T) {
	for _, want := range []struct {
		line, name, value string
		assigned          bool
	}{
		{line: "   "},
		{line: "# a comment"},
		{line: "flag", name: "flag"},
		{line: "Storm.Send.QueueSizeMax=", name: "Storm.Send.QueueSizeMax", assigned: true},
		{line: "  Storm.InstanceName =  Demo  # theirs", name: "Storm.InstanceName", value: "Demo", assigned: true},
		{line: `Storm.A\=B = x\#y\\z = w\ `, name: "Storm.A=B", value: `x#y\z = w `, assigned: true},
	} {
		name, value, assigned, err := ParseProperty(want.line)
		if err != nil || name != want.name || value != want.value || assigned != want.assigned {
			t.Errorf("got %q, %q, %t, %v; want %+v", name, value, assigned, err, want)
		}
	}
}

func TestParsePropertyRejectsAValueWithoutAName(t *testing.T) {
	for _, line := range []string{"=x", " = y"} {
		if _, _, _, err := ParseProperty(line); err == nil {
			t.Errorf("%q was accepted, want an error", line)
		}
	}
}
