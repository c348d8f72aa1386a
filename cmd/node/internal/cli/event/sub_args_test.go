package event

import "testing"

func TestArgsOfAnEditedRecordingAreCompact(t *testing.T) {
	step, err := new(eventPrinter).parseRecorded([]byte("{\"topic\":\"t\",\"operation\":\"f\",\"args\":{ \"a\":\t\"b c\",\r\"n\": 1.50 }}"))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := string(step.event.Args), `{"a":"b c","n":1.50}`; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
