package native

import (
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

func followed(m Msg) Received {
	r := decoded("A", new(converter).event(&m))
	r.restoreContext(m.Data[:m.Header])
	return r
}

func TestStreamsKeepTheExactContextAndMode(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	parts := []string{"%", "%0A", "%20", "%7F", "\x7f", "5", " ", "\n", ":", "ü", "\xff", "cost", headerMode, headerContext}
	text := func() (s string) {
		for range random.IntN(3) {
			s += parts[random.IntN(len(parts))]
		}
		return s
	}
	for i := range 10_000 {
		m := Message{Context: map[string]string{text(): text(), text(): text()}, Mode: byte(i % 3)}
		tail, _ := m.tail()
		ev, err := delivery.NewEvent(tail)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range []Received{decoded("A", ev), followed(new(converter).message(ev))} {
			got := r.Context
			if needed := !maps.Equal(got, m.Context) || strings.Contains(string(tail), "\xff"); needed != (r.RawContext != nil) {
				t.Fatalf("%q became %q with the raw context %q", m.Context, got, r.RawContext)
			} else if d := proto.NewDecoder(r.RawContext, proto.Encoding11); needed {
				got = d.StringDict()
			}
			if !maps.Equal(got, m.Context) || len(r.Context) > len(got) || r.Mode != m.Mode || r.Cost != ev.Cost {
				t.Fatalf("%q became %q in %+v", m.Context, got, r)
			}
		}
	}
}

func TestContextHeaderIsOnlyForAmbiguousEscapes(t *testing.T) {
	if got := appendContext(nil, proto.NewContext(map[string]string{"url": "a%20b\n"})); string(got) != "url: a%20b%0A\r\n" {
		t.Errorf("got %q", got)
	}
	block := "NATS/1.0\r\nk: 5%\r\nk: again\r\nFloe-Context: AQFrAXg=\r\n\r\n" // claims k=x
	if r := followed(Msg{Data: []byte(block), Header: len(block)}); r.Context["k"] != "5%" || r.RawContext != nil {
		t.Errorf("a header that contradicts the others was used: %+v", r)
	}
}

func TestMessageMustHaveAValidModeAndEncapsulation(t *testing.T) {
	empty := proto.AppendEmptyEncapsulation(nil, proto.Encoding10)
	for _, m := range []Message{{Mode: 3}, {Encapsulation: true}, {Encapsulation: true, Data: append(empty, 0)}} {
		if _, err := m.tail(); err == nil {
			t.Errorf("%+v was accepted", m)
		}
	}
	if tail, err := (Message{Operation: "f", Mode: 2, Encapsulation: true, Data: empty}).tail(); string(tail) != "\x01f\x02\x00"+string(empty) {
		t.Errorf("got %q, %v", tail, err)
	}
}

func decoded(topic string, ev *delivery.Event) Received { return *new(decoder).decode(topic, ev) }
