package event

import "testing"

func TestSameArgsIgnoresOnlyHowANumberIsWritten(t *testing.T) {
	for _, c := range []struct {
		decoded, args string
		want          bool
	}{
		{`{"a":[{"n":1}],"b":null}`, `{"b":null, "a":[{"n":"1"}]}`, true},
		{`{"n":1}`, `{"n":1.0}`, true},
		{`{"n":9007199254740993}`, `{"n":9007199254740992}`, true},
		{`{"n":9007199254740993}`, `{"n":"9007199254740993"}`, true},
		{`{"n":9007199254740993}`, `{"n":"9007199254740992"}`, false},
		{`{"n":1}`, `{"n":2}`, false},
		{`{"n":0}`, `{"n":"zero"}`, false},
		{`{"n":0.5}`, `{"n":"0"}`, false},
		{`{"n":1}`, `{"n":true}`, false},
		{`{"s":"1"}`, `{"s":"01"}`, false},
		{`{"s":"1"}`, `{"s":{}}`, false},
		{`{"a":[]}`, `{"a":null}`, false},
		{`{"a":[1]}`, `{"a":[1,1]}`, false},
		{`{"d":{}}`, `{"d":null}`, false},
		{`{"n":1}`, `{"n":1,"m":1}`, false},
	} {
		if got := sameArgs([]byte(c.decoded), []byte(c.args)); got != c.want {
			t.Errorf("%s and %s: got %t, want %t", c.decoded, c.args, got, c.want)
		}
	}
}
