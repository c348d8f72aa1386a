package slice

import "testing"

func TestSelectionPrefersANameThenTheFirstPattern(t *testing.T) {
	defs := mustParse(t, `interface A { void f(byte a); } interface B { void f(byte b); } interface C { void f(byte c); }
		interface D { void g(); }`)
	s, err := defs.Select([]string{"C", "x.*=A", "x.>=B", "x.named=B", "k = v=A", "k = v=D"})
	if err != nil {
		t.Fatal(err)
	}
	for topic, want := range map[string]string{"x.y": "a", "x.y.z": "b", "x.named": "b", "k = v": "a", "other": "c"} {
		expectText(t, s.For(topic, ""), "f", "01", "f("+want+"=1)")
	}
	expectText(t, s.For("", "k%20=%20v"), "g", "", "g()")
	for _, choice := range []string{"x=None", "None", "x="} {
		_, err := defs.Select([]string{choice})
		expectError(t, err, "no interface")
	}
}

func TestSelectionChecksEveryChoiceAndLeavesOtherTopicsAlone(t *testing.T) {
	defs := mustParse(t, `interface A { void f(); } interface B { void g(); }`)
	_, err := defs.Select([]string{"x=None", "y=A"})
	expectError(t, err, "no interface")
	s, err := defs.Select([]string{"x=A"})
	if err != nil {
		t.Fatal(err)
	}
	expectText(t, s.For("y", ""), "g", "", "g()")
}
