package http

import (
	"testing"

	"floe/fsm"
)

func TestEndpointLeadsToTheReplicaAtItsAddress(t *testing.T) {
	resolve := appResolver(&fsm.View{Apps: []fsm.App{
		{Name: "kpi:4560", Control: []string{"10.0.0.2:4561"}, Serial: 1},
		{Name: "kpi:4560@10.0.0.1:4561", Control: []string{"10.0.0.1:4561"}, Serial: 2},
	}})
	for endpoint, want := range map[string]string{
		"kpi:4560": "kpi:4560", "10.0.0.2:4560": "kpi:4560", "10.0.0.1:4560": "kpi:4560@10.0.0.1:4561", "10.0.0.1:4561": "",
	} {
		if got := resolve(endpoint); got != want {
			t.Errorf("%s leads to %q, want %q", endpoint, got, want)
		}
	}
}
