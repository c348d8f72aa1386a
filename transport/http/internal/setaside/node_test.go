package setaside

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/http/api"
	"floe/transport/internal/failed"
)

// fixture is a node with a file for the subscriber shop/s of topic a.
type fixture struct {
	Node
	t         *testing.T
	group     *fakecluster.Cluster
	path      string
	listed    Selection
	delivered string
}

func line(topic, text string) string {
	return fmt.Sprintf(`{"topic":%q,"subscriber":"shop/s","text":%q}`+"\n", topic, text)
}

func newFixture(t *testing.T, content string) *fixture {
	f := &fixture{t: t, group: fakecluster.New(fsm.New(fsm.Config{}))}
	f.Node = Node{Dir: failed.In(t.TempDir()), View: f.group.View, Redeliver: func(_ context.Context, e api.Publish) error {
		switch e.Text {
		case "refused":
			return os.ErrClosed
		case "fails again":
			return f.Dir.Append(f.path, []byte(line("a", e.Text)))
		}
		f.delivered += e.Text
		return nil
	}}
	f.CheckPresent = func(context.Context, api.Publish) error { return nil }
	f.Orphans = delivery.New(delivery.Config{Cluster: f.group})
	f.commit(fsm.Init{ClusterID: "test", Instance: "IceStorm", Version: fsm.ProgramVersion})
	f.commit(fsm.SetPolicy{Policy: fsm.Policy{Pattern: ">", Durable: true}})
	f.path = f.Dir.Path("a", "shop/s")
	if err := f.Dir.Append(f.path, []byte(content)); err != nil {
		t.Fatal(err)
	}
	file := f.files()[0]
	f.listed = Selection{Topic: file.Topic, Span: failed.Span{ID: file.ID, From: file.From, To: file.To}}
	return f
}

func (f *fixture) commit(op fsm.Op) {
	f.t.Helper()
	if _, err := f.group.Commit(op); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) files() []api.FailedFile {
	f.t.Helper()
	files, err := f.list(f.t.Context())
	if err != nil {
		f.t.Fatal(err)
	}
	return files
}

func (f *fixture) removeAll(step time.Duration, use lineUser) (events int, err error) {
	for more := true; more && err == nil && events < 100; {
		var removed api.FailedRemoved
		removed, err = f.remove(f.t.Context(), f.listed, step, use)
		events += removed.Events
		more = removed.More
	}
	return events, err
}

func (f *fixture) want(delivered, left string) {
	f.t.Helper()
	if got, _ := os.ReadFile(f.path); f.delivered != delivered || string(got) != left {
		f.t.Errorf("delivered %q and left %q, want %q and %q", f.delivered, got, delivered, left)
	}
}

func TestReplayEndsAlthoughAnEventFailsAgain(t *testing.T) {
	for _, step := range []time.Duration{0, time.Hour} {
		f := newFixture(t, line("a", "1")+line("a", "fails again")+line("a", "2"))
		if events, err := f.removeAll(step, f.newReplay()); events != 3 || err != nil {
			t.Errorf("replayed %d, %v", events, err)
		}
		f.want("12", line("a", "fails again"))
	}
}

func TestReplayKeepsAllFromTheFirstLineThatItCannotDeliver(t *testing.T) {
	for _, bad := range []string{line("a", "refused"), line("b", "x"), "damaged\n"} {
		f := newFixture(t, line("a", "1")+bad+line("a", "2"))
		if events, err := f.removeAll(time.Hour, f.newReplay()); events != 1 || err == nil {
			t.Errorf("%q: replayed %d, %v", bad, events, err)
		}
		f.want("1", bad+line("a", "2"))
	}
}

func TestConcurrentReplaysDeliverEachEventOnce(t *testing.T) {
	f := newFixture(t, strings.Repeat(line("a", "1")+line("a", "2"), 5))
	var replays sync.WaitGroup
	for range 4 {
		replays.Go(func() { f.removeAll(0, f.newReplay()) })
	}
	replays.Wait()
	f.want("1212121212", "")
}

func TestLineWithoutAReceiverWaitsForTheSubscriberOfItsFile(t *testing.T) {
	const old = `{"topic":"a","text":"1"}` + "\n"
	f := newFixture(t, old)
	subscribe := func(category string) fsm.Op {
		return fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{
			Identity: topics.Identity{Category: category, Name: "s"}, Proxy: []byte{1}}}
	}
	for _, op := range []fsm.Op{fsm.CreateTopic{Name: "a"}, subscribe("other"), subscribe("shop")} {
		f.removeAll(0, f.newReplay())
		f.want("", old)
		if _, err := f.group.Propose(t.Context(), op, "test"); err != nil {
			t.Fatal(err)
		}
	}
	if got := f.files()[0].Receiver; got != "shop/s" {
		t.Errorf("the receiver is %q", got)
	}
	f.removeAll(0, f.newReplay())
	f.want("1", "")
}

func TestLinkIsListedUnderTheNameOfItsTarget(t *testing.T) {
	f := newFixture(t, `{"topic":"a","link":"west/topic.News"}`)
	if got := f.files()[0].Receiver; got != "west/News" {
		t.Errorf("the receiver is %q", got)
	}
}

func TestDiscardSparesLaterEventsAndOtherTopics(t *testing.T) {
	f := newFixture(t, line("a", "1")+"damaged\n")
	f.Dir.Append(f.path, []byte(line("a", "later")))
	for range 2 {
		f.removeAll(time.Hour, discardLine)
		f.want("", line("a", "later"))
	}
	f = newFixture(t, line("a", "1")+line("b", "2"))
	f.removeAll(time.Hour, discardLine)
	f.want("", line("b", "2"))
}

func TestRequestForAnotherTopicIsRefused(t *testing.T) {
	for _, content := range []string{line("a", "1"), "damaged\n"} {
		f := newFixture(t, content)
		f.listed.Topic = new("b")
		_, readErr := f.readFile(f.listed)
		_, discardErr := f.removeAll(0, discardLine)
		if !errors.Is(readErr, errOtherTopic) || !errors.Is(discardErr, errOtherTopic) {
			t.Errorf("%q: %v and %v", content, readErr, discardErr)
		}
	}
}

func TestReadRevealsNoPartOfALineOfAnotherTopic(t *testing.T) {
	own := line("a", strings.Repeat("x", 10_000)) + "\n"
	secret := line("b", "secret")
	for _, other := range []string{secret, secret[1:], strings.TrimSpace(own) + secret} {
		f := newFixture(t, line("a", "taken")+own+other+own)
		if _, err := f.remove(t.Context(), f.listed, 0, discardLine); err != nil {
			t.Fatal(err)
		}
		start := f.files()[0].From
		for offset, want := range map[int]string{
			0: own, 9000: own[9000:], len(own): "", len(own) + 5: "", len(own+other) - 1: "", len(own + other): own,
		} {
			f.listed.From = start + int64(offset)
			got, err := f.readFile(f.listed)
			if string(got) != want || errors.Is(err, errOtherTopic) != (want == "") {
				t.Errorf("%.20q from %d: read %d bytes, want %d; %v", other, offset, len(got), len(want), err)
			}
		}
		f.listed.Topic = nil
		f.listed.From = start
		if got, err := f.readFile(f.listed); string(got) != own+other+own {
			t.Errorf("%.20q without a topic: read %d bytes, %v", other, len(got), err)
		}
	}
}

func TestReadIsBoundedAndRefusesPositionsOutsideTheFile(t *testing.T) {
	content := line("a", strings.Repeat("x", readBytes))
	f := newFixture(t, content)
	first, _ := f.readFile(f.listed)
	f.listed.From = readBytes
	if rest, err := f.readFile(f.listed); len(first) != readBytes || string(first)+string(rest) != content {
		t.Errorf("read %d and %d bytes, %v", len(first), len(rest), err)
	}
	f.listed.From = f.listed.To + 1
	if _, err := f.readFile(f.listed); !errors.Is(err, failed.ErrGone) {
		t.Errorf("behind the end: %v", err)
	}
}

func TestLastLineWithoutANewlineIsReadAndReplayedOnlyForItsTopic(t *testing.T) {
	first := line("a", "1")
	own, other := strings.TrimSpace(line("a", "2")), strings.TrimSpace(line("b", "2"))
	for _, c := range []struct {
		last, read, delivered, left string
		err                         error
	}{{own, first + own, "12", "", nil}, {other, first, "1", other, errOtherTopic}} {
		f := newFixture(t, first)
		err := os.WriteFile(f.path, []byte(first+c.last), 0o600)
		if err != nil {
			t.Fatal(err)
		}
		file := f.files()[0]
		f.listed.Span = failed.Span{ID: file.ID, From: file.From, To: file.To}
		if got, err := f.readFile(f.listed); string(got) != c.read || err != nil {
			t.Errorf("read %q, want %q; %v", got, c.read, err)
		}
		_, err = f.removeAll(time.Hour, f.newReplay())
		if !errors.Is(err, c.err) {
			t.Errorf("replay: %v, want %v", err, c.err)
		}
		f.want(c.delivered, c.left)
	}
}

func TestRemoveReportsNoMoreAtTheEndOfTheSelection(t *testing.T) {
	f := newFixture(t, line("a", "1")+line("a", "2")+line("a", "3"))
	f.listed.To -= int64(len(line("a", "3")))
	for _, want := range []api.FailedRemoved{{Events: 1, More: true}, {Events: 1}, {}} {
		got, err := f.remove(t.Context(), f.listed, 0, discardLine)
		if got != want || err != nil {
			t.Errorf("removed %+v, want %+v; %v", got, want, err)
		}
	}
	f.want("", line("a", "3"))
}

func TestReadRefusesASelectionThatEndsBehindTheFile(t *testing.T) {
	f := newFixture(t, line("a", "1"))
	f.listed.To++
	if got, err := f.readFile(f.listed); len(got) > 0 || !errors.Is(err, failed.ErrGone) {
		t.Errorf("read %q, %v", got, err)
	}
}

func TestEachStepOfAReplayIsLimitedAndChecksTheSubscriberOnce(t *testing.T) {
	f := newFixture(t, strings.Repeat(line("a", "1"), stepEvents)+line("a", "2"))
	absent := errors.New("absent")
	checks := 0
	f.CheckPresent = func(context.Context, api.Publish) error {
		checks++
		if checks > 1 {
			return absent
		}
		return nil
	}
	got, err := f.remove(t.Context(), f.listed, time.Hour, f.newReplay())
	if got != (api.FailedRemoved{Events: stepEvents, More: true}) || err != nil {
		t.Errorf("first step: %+v, %v", got, err)
	}
	got, err = f.remove(t.Context(), f.listed, time.Hour, f.newReplay())
	if got.Events != 0 || !errors.Is(err, absent) {
		t.Errorf("second step: %+v, %v", got, err)
	}
	f.want(strings.Repeat("1", stepEvents), line("a", "2"))
}

func TestReplayChecksEachSubscriberOfAMergedFile(t *testing.T) {
	other := `{"topic":"a","subscriber":"gone","text":"2"}` + "\n"
	f := newFixture(t, line("a", "1")+other+line("a", "3"))
	absent := errors.New("absent")
	f.CheckPresent = func(_ context.Context, e api.Publish) error {
		if *e.Subscriber == "gone" {
			return absent
		}
		return nil
	}
	if events, err := f.removeAll(time.Hour, f.newReplay()); events != 1 || !errors.Is(err, absent) {
		t.Errorf("replayed %d, %v", events, err)
	}
	f.want("1", other+line("a", "3"))
}

func TestReplayIntoATopicThatIsNoLongerDurableIsRefused(t *testing.T) {
	f := newFixture(t, line("a", "1")+line("a", "2"))
	f.commit(fsm.CreateTopic{Name: "a"})
	f.commit(fsm.DropPolicy{Pattern: ">"})

	events, err := f.removeAll(time.Second, f.newReplay())
	if events != 0 || f.delivered != "" || f.files()[0].Events != 2 {
		t.Errorf("replayed %d events, delivered %q", events, f.delivered)
	}
	if want := "floe policy set --durable -- a"; err == nil || !strings.HasSuffix(err.Error(), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestReplayForARemovedGroupNamesTheCommandThatAddsIt(t *testing.T) {
	event := api.Publish{Topic: "new orders", Subscriber: new("group/billing")}
	var to delivery.Recipient
	to.Identity.Name = "billing"

	const want = "first run floe group add -- 'new orders' billing"
	if err := NoReceiver(event, to); !strings.HasSuffix(err.Error(), want) {
		t.Errorf("got %v, want the end %q", err, want)
	}
}
