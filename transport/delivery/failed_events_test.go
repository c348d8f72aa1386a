package delivery

import (
	"strings"
	"testing"

	"floe/transport/internal/failed"
)

func TestStatusNamesTheReceiverOfFailedEventsAlsoAfterARestart(t *testing.T) {
	for line, want := range map[string]string{
		`{"topic":"a b","subscriber":"shop/s"}`: `subscriber "shop/s" of topic "a b": events that it kept failing on are set aside in `,
		`{"topic":"a","link":"west/topic.b"}`:   `the link from topic "a" to "west/b": events that it kept`,
		`{"topic":"a"}`:                         `topic "a": events that a subscriber kept`,
		`damaged`:                               `events that a subscriber kept`,
	} {
		spool := t.TempDir()
		running, restarted := failed.In(spool), failed.In(spool)
		if err := running.Append(running.Path("a", "s"), []byte(line+"\n")); err != nil {
			t.Fatal(err)
		}
		if err := restarted.Load(); err != nil {
			t.Fatal(err)
		}
		for _, dir := range []*failed.Dir{running, restarted} {
			if got := new(Hub).describeFailed(dir.Files()[0]); !strings.HasPrefix(got, want) || !strings.Contains(got, "(1 event); deliver") {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	}
}
