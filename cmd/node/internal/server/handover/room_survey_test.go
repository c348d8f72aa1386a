package handover

import "testing"

func TestRoomSurveyFindsOnlyAnotherVoterWithASpool(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		if NewRoomSurvey(w.a).Elsewhere(t.Context()) {
			t.Error("the only voter counts its own room, or a non-voter's")
		}
		survey := NewRoomSurvey(w.b)
		expect := func(when string, want bool) {
			t.Helper()
			if got := survey.Elsewhere(t.Context()); got != want {
				t.Errorf("%s: got %v", when, got)
			}
		}
		expect("with room", true)
		w.a.room = 0
		expect("while the result holds", true)
		pass(surveyValid)
		expect("without room", false)
		w.a.room = 1 << 20
		w.a.service.taker.config.NoSpool = true
		pass(surveyValid)
		expect("without a spool", false)
	})
}
