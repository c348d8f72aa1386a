package subject

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

var subjects = map[string]string{
	"A": "A", "a.b": "a.b", "50%": "50%", "a*": "a*", "ü/x": "ü/x", "": "%", "%": "%25", "a b": "a%20b", "a%20b": "a%2520b",
	"x\r\ny": "x%0D%0Ay", ".a..b.": "%2Ea.%2Eb%2E", "*.>": "%2A.%3E",
}

func TestAppendEscapesTopicNames(t *testing.T) {
	for name, want := range subjects {
		if got := string(Append(nil, name)); got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
	for _, other := range []string{"%41", "*", "a..b", ""} {
		if name, ok := TopicName([]byte(other)); ok {
			t.Errorf("TopicName(%q) = %q, true; want false", other, name)
		}
	}
}

func FuzzTopicName(f *testing.F) {
	for name := range subjects {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		s := Append(nil, name)
		if back, ok := TopicName(s); !ok || back != name || !Literal(string(s)) || strings.ContainsAny(string(s), " \t\r\n") {
			t.Fatalf("%q became %q, and then %q, %t", name, s, back, ok)
		}
		if topic, ok := TopicName([]byte(name)); ok && string(Append(nil, topic)) != name {
			t.Fatalf("%q is not the subject of %q", name, topic)
		}
	})
}

func matches(pattern, subject []string) bool {
	if len(pattern) == 0 || len(subject) == 0 {
		return len(pattern) == len(subject)
	}
	return pattern[0] == ">" || (pattern[0] == "*" || pattern[0] == subject[0]) && matches(pattern[1:], subject[1:])
}

func TestIndexAgreesWithLinearSearch(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	tokens := func() (all []string) {
		for range 1 + random.IntN(3) {
			all = append(all, []string{"a", "a", "b", "*", ">", ""}[random.IntN(6)])
		}
		return all
	}
	var index Index[int]
	var entries []*Entry[int]
	for i := range 3000 {
		if k := random.IntN(80); k < len(entries) {
			index.Remove(entries[k])
			entries = slices.Delete(entries, k, k+1)
		} else if e := (&Entry[int]{Pattern: strings.Join(tokens(), "."), Value: i}); ValidPattern(e.Pattern) {
			index.Add(e)
			entries = append(entries, e)
		}
		var want []int
		subject := tokens()
		for _, e := range entries {
			if !slices.Contains(subject, "") && matches(strings.Split(e.Pattern, "."), subject) {
				want = append(want, e.Value)
			}
		}
		got := index.Match(nil, []byte(strings.Join(subject, ".")))
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Fatalf("step %d, %q: got %v, want %v", i, subject, got, want)
		}
	}
	index.Add(&Entry[int]{Pattern: "last"})
	for _, e := range entries {
		index.Remove(e)
	}
	if len(index.edges) != 0 || len(index.literals) != 1 {
		t.Errorf("%d edges and %d literals are left", len(index.edges), len(index.literals))
	}
}
