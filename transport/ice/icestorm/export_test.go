package icestorm

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/transport/ice/proto"
)

// odd is testdata/odd.export, written by icestormdb 3.7.8 from the database of
// an IceStorm 3.7.8 with ten topics, four links and eight subscribers.
func odd(t testing.TB) []byte {
	b, err := os.ReadFile("testdata/odd.export")
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestParseExportReadsRealDatabase(t *testing.T) {
	c, err := ParseExport(odd(t), "")
	if err != nil {
		t.Fatal(err)
	}
	wanted := []string{"", `"quoted"\`, "a/b", "clock", "grüße 漢", "new\nline", "tab\t", strings.Repeat("x", 255), strings.Repeat("y", 254)}
	if diff := cmp.Diff(c.Topics, wanted); diff != "" || c.Instance != "IceStorm" {
		t.Errorf("instance %q, topics (-got +want):\n%s", c.Instance, diff)
	}
	var got []string
	for _, r := range c.Receivers {
		line := r.Topic + " " + r.Proxy.String()
		if r.Link {
			line = r.Topic + " to " + r.Proxy.Identity.Name + " " + string(rune('0'+r.Cost%10))
		}
		for k, v := range r.QoS {
			line += " " + k + "=" + v
		}
		got = append(got, line)
	}
	const at = ":tcp -h 127.0.0.1 -p 9 -t 5000 -z:ws -h h -p 8 -t 60000 -r /x"
	for _, want := range []string{
		" odd -t -e 1.0 @ adapter reliability=ordered",
		" wellknown -t -e 1.1",
		"a/b op -t -e 1.0:opaque -t 99 -e 1.1 -v AAECAw==",
		"clock cat/s0 -f fac -t -e 1.1" + at,
		"clock cat/s3 -f fac -d -e 1.1:udp -h 127.0.0.1 -p 1",
		"clock to topic. 0",
		"clock to topic.clock 7",
		"new\nline to topic.grüße 漢 7",
	} {
		if !slices.Contains(got, want) {
			t.Errorf("no receiver %q", want)
		}
	}
	i := slices.IndexFunc(c.Receivers, func(r Receiver) bool { return r.Proxy.Identity.Name == "topic.a/b" })
	if len(got) != 12 || c.Receivers[i].Cost != -5 {
		t.Errorf("got %d receivers: %q, want 12, and a link of cost -5", len(got), got)
	}
	if len(c.Left) != 1 || !strings.HasPrefix(c.Left[0], `topic "yyy`) {
		t.Errorf("Left = %q, want only the topic with the overlong name", c.Left)
	}
}

func TestParseExportRejectsUnknownInstance(t *testing.T) {
	c, err := ParseExport(odd(t), "Other")
	if want := `no topic of the instance "Other" is in the database, which has ["IceStorm"]: choose one with --instance`; err == nil || err.Error() != want {
		t.Errorf("ParseExport = %+v, %v, want the error %q", c, err, want)
	}
}

// A skipped topic is reported once, however many receivers it has.
func TestTopicOfAnotherInstanceIsReportedOnce(t *testing.T) {
	topic := func(instance string) proto.Identity { return proto.Identity{Name: "topic.A", Category: instance} }
	one := proto.Identity{Name: "one"}
	c, err := contents([]record{{topic: topic("I")}, {topic: topic("J")}, {topic: topic("I"), id: one, receiver: proto.NewProxy(one)}, {topic: topic("J"), id: one, receiver: proto.NewProxy(one)}}, "I")
	if err != nil {
		t.Fatal(err)
	}
	if want := []string{`record of "J/topic.A": it is not a topic of instance "I"`}; !slices.Equal(c.Left, want) || len(c.Receivers) != 1 {
		t.Errorf("contents = %+v, want one receiver and Left = %q", c, want)
	}
}

func TestParseExportRejectsCorruptInput(t *testing.T) {
	whole := odd(t)
	for n := range whole {
		if c, err := ParseExport(whole[:n], ""); err == nil {
			t.Fatalf("an export truncated to %d bytes was accepted: %+v", n, c)
		}
	}
	if _, err := ParseExport(append(slices.Clone(whole), 0), ""); err == nil {
		t.Error("a trailing byte was accepted")
	}
	two := slices.Clone(whole)
	two[strings.Index(string(two), "\x08IceStorm\x03odd")+1] = 'X'
	if _, err := ParseExport(two, ""); err == nil || !strings.Contains(err.Error(), "--instance") {
		t.Errorf("two instances: %v, want an error that suggests --instance", err)
	}
}

func FuzzParseExport(f *testing.F) {
	f.Add(odd(f))
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := ParseExport(b, "")
		if err != nil {
			return
		}
		for _, r := range c.Receivers {
			d := proto.NewDecoder(proto.AppendProxy(nil, &r.Proxy, proto.Encoding11), proto.Encoding11)
			if again := d.Proxy(); d.Err() != nil || again.String() != r.Proxy.String() {
				t.Errorf("%v became %v: %v", r.Proxy, again, d.Err())
			}
		}
	})
}

func TestInvalidReceiversAreSkippedAndReported(t *testing.T) {
	c := Contents{Instance: "I", Topics: []string{"A"}, Receivers: []Receiver{
		{Topic: "A", Link: true, Proxy: proto.NewProxy(proto.Identity{Name: "topic.gone", Category: "I"})},
		{Topic: "A", Link: true, Proxy: proto.NewProxy(proto.Identity{Name: "topic.gone", Category: "Other"})},
		{Topic: "B", Proxy: proto.NewProxy(proto.Identity{Name: "s"})},
		{Topic: "A", Proxy: proto.NewProxy(proto.Identity{Name: "s"}), QoS: map[string]string{"k": "\xff"}},
		{Topic: "A"},
	}}
	c.dropUnsupported()
	if len(c.Receivers) != 2 || len(c.Left) != 3 {
		t.Errorf("receivers = %+v, Left = %q, want 2 and 3 items", c.Receivers, c.Left)
	}
}
