package routing_test

import (
	"fmt"
	"testing"

	"floe/routing"
)

func TestLeaveOutSkipsInvalidRecordsOnly(t *testing.T) {
	const text = "newrt|start\nrte|1100|a:1\nrte|1101|b:1\nmse|200|POLICY|c:1\nmse|201|-1|gnb:001-001\nmse|5|-1|d:1\n"
	if routing.Parse(text+"newrt|end\n", routing.Options{}).Err() == nil {
		t.Error("accepted by default")
	}
	lenient := routing.Options{LeaveOut: true, RefuseReserved: true}
	p := routing.Parse(text+"newrt|end|5\n", lenient)
	var lines []int
	for _, f := range p.Findings {
		lines = append(lines, f.Line)
	}
	if p.Err() != nil || len(p.Update.Blocks[0].Records) != 2 || fmt.Sprint(lines) != "[2 4 5 6]" {
		t.Errorf("%+v", p)
	}
	for _, end := range []string{"", "newrt|end|2\n"} {
		if routing.Parse(text+end, lenient).Err() == nil {
			t.Errorf("accepted a table that ends with %q", end)
		}
	}
}
