package httpguard

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
)

func requestWithID(id string) *http.Request {
	r := httptest.NewRequest(http.MethodPost, "/", nil)
	r.Header.Set(RequestIDHeader, id)
	return r
}

func acting() bool  { return true }
func refused() bool { return false }

func TestRepeatOfARequestInFlightIsNotServed(t *testing.T) {
	var p Repeats
	p.Once(requestWithID("1"), func() bool {
		if !p.Once(requestWithID("1"), acting) {
			t.Error("the repeat was served beside its original")
		}
		return false
	})

	if p.Once(requestWithID("1"), acting) {
		t.Error("the id of a refused request is still taken")
	}
}

func TestRefusedRequestsDoNotDisplaceTheIDOfAChange(t *testing.T) {
	var p Repeats
	p.Once(requestWithID("change"), acting)
	for i := range 2 * len(p.done) {
		p.Once(requestWithID(strconv.Itoa(i)), refused)
	}

	if !p.Once(requestWithID("change"), acting) {
		t.Error("the change was served twice")
	}
}
