package raftnet

import "testing"

func TestDuringIsCancelledWhenTheLeaderChanges(t *testing.T) {
	w := NewLeaderWatch()
	w.Set("a")
	asking, cancel := w.During(t.Context(), "a")
	defer cancel()
	w.Set("a")
	if asking.Err() != nil {
		t.Fatal("the context was cancelled although the leader did not change")
	}
	w.Set("")
	<-asking.Done()
	late, cancel := w.During(t.Context(), "a")
	defer cancel()
	<-late.Done()
	w.Set("b")
	next, cancel := w.During(t.Context(), "b")
	cancel()
	<-next.Done()
}
