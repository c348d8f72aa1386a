package relay

import (
	"fmt"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/transport/rmr/proto"
)

func TestOldAlarmsExpireAndMakeRoom(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var all alarms
		raise := func(source string) {
			all.record(&proto.Message{Src: []byte(source), Payload: []byte(`{"AlarmAction": "RAISE"}`)}, time.Now())
		}
		for i := range maxAlarms {
			raise(fmt.Sprintf("old%d:4561", i))
		}
		time.Sleep(alarmAge + time.Second)
		raise("new:4561")
		time.Sleep(alarmAge)
		if got := all.list(); len(got) != 1 || got[0].Source != "new:4561" {
			t.Errorf("%d alarms, want only the new one", len(got))
		}
		time.Sleep(time.Second)
		if got := all.list(); len(got) != 0 {
			t.Errorf("%d alarms have not expired", len(got))
		}
	})
}
