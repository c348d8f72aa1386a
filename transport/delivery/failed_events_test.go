package delivery

import (
	"strings"
	"testing"

	"floe/transport/internal/failed"
)

func TestStatusNamesTheReceiverOfFailedEventsAlsoAfterARestart(t *testing.T) {
	for line, want := range map[string]string{
		`{"topic":"a b","subscriber":"shop/s"}`: `for subscriber "shop/s" of topic "a b"; deliver`,
		`{"topic":"a","link":"west/topic.b"}`:   `for the link from topic "a" to "west/b"; deliver`,
		`{"topic":"a"}`:                         `belong to topic "a"; deliver`,
		`damaged`:                               `(1 event); deliver`,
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
			if got := new(Hub).describeFailed(dir.Files()[0]); !strings.Contains(got, want) {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	}
}
