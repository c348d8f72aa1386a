package eventjson

import (
	"errors"
	"testing"
	"time"
)

func TestTimeReadsTheUsualVariantsOfRFC3339(t *testing.T) {
	want := time.Date(2026, 1, 31, 12, 0, 0, 5e8, time.UTC)
	for _, text := range []string{
		"2026-01-31T12:00:00.5Z", "2026-01-31t12:00:00.5z", "2026-01-31 12:00:00.5Z", "2026-01-31 13:00:00.500000+01:00",
		"2026-01-31 13:00:00.5+01", "2026-01-31T13:00:00,5+0100", "2026-01-31 13:00:00.5 +0100", "2026-01-31 12:00:00.5",
	} {
		var got Time
		if err := got.UnmarshalText([]byte(text)); err != nil || !time.Time(got).Equal(want) {
			t.Errorf("%s: got %v, %v", text, time.Time(got), err)
		}
	}
	for _, text := range []string{"", "noon", "2026-01-31", "2026-01-31 ", "2026-02-31 12:00:00Z", "2026-01-31 12:00:00 CET"} {
		if err := new(Time).UnmarshalText([]byte(text)); !errors.As(err, new(*time.ParseError)) {
			t.Errorf("%q: got %v", text, err)
		}
	}
}

func FuzzTimeAcceptsAllOfRFC3339(f *testing.F) {
	f.Add("2026-01-31T12:00:00.5+01:00")
	f.Add("2026-01-31 12:00:00")
	f.Fuzz(func(t *testing.T, text string) {
		var got Time
		var want time.Time
		err := got.UnmarshalText([]byte(text))
		if want.UnmarshalText([]byte(text)) == nil && (err != nil || !time.Time(got).Equal(want)) {
			t.Errorf("got %v, %v; want %v", time.Time(got), err, want)
		}
	})
}
