package http

import (
	"reflect"
	"testing"
	"time"

	"floe/fsm"
)

func TestEveryFieldOfAPolicySurvivesItsJSONForm(t *testing.T) {
	p := fsm.Policy{Pattern: "a.>", Durable: true, Keep: time.Hour, MaxAge: 1001 * time.Millisecond, Retry: time.Minute, Receipts: true,
		Latest: true, Key: "id"}
	for field, value := range reflect.ValueOf(p).Fields() {
		if value.IsZero() {
			t.Errorf("the test sets no %s", field.Name)
		}
	}
	if got := PolicyFromAPI(PolicyToAPI(p)); got != p {
		t.Errorf("got %+v, want %+v", got, p)
	}
}
