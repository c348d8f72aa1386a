package nats

import (
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
	"floe/transport/native"
)

// spelling is how a library gets "München" in UTF-8 and in Latin-1.
type spelling struct{ utf8, latin1 string }

var unescaped = spelling{utf8: "München", latin1: "M\xfcnchen"}

// spellings has the official libraries by the lang of their CONNECT.
var spellings = map[string]spelling{
	"java":    {utf8: "M%C3%BCnchen", latin1: "M%FCnchen"},
	"rust":    {utf8: "München", latin1: "M%FCnchen"},
	"python":  {utf8: "München", latin1: "M%FCnchen"},
	"python3": unescaped, "go": unescaped, "nats.js": unescaped, "C": unescaped, "ruby": unescaped, ".NET": unescaped, "": unescaped,
}

func (n *node) connectAs(lang string) *client {
	return n.connect(withHeaders + `,"no_responders":true,"lang":"` + lang + `"`)
}

func TestEachLibraryGetsAPublishersHeadersInAFormThatItReads(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		cluster := startCluster(t)
		cluster.n1.loadSlice()
		raw, asJSON := map[string]*client{}, map[string]*client{}
		for lang := range spellings {
			raw[lang], asJSON[lang] = cluster.n1.connectAs(lang), cluster.n2.connectAs(lang)
			raw[lang].talk("SUB a 1|SUB big 2|PING|", "PONG|")
			asJSON[lang].talk("SUB $FLOE.JSON.a 1|PING|", "PONG|")
		}

		// Equal sizes share a control line, and a large payload is written in place.
		large := strings.Repeat("x", 3*uncopiedTLS)
		events := func(start, header, payload string, s spelling) (text string) {
			for _, site := range []string{"Muenchen", s.utf8, s.utf8, s.latin1, "Muenchen"} {
				text += withHeader(start, "site: "+site+"|"+header, payload)
			}
			return text
		}
		publisher := cluster.n1.connect(withHeaders)
		publisher.talk(events("HPUB a", rawHeader, setEncoded, unescaped)+events("HPUB big r", "", large, unescaped)+"PUB big 1|x|", "")

		for lang, want := range spellings {
			t.Log("lang: ", lang)
			raw[lang].talk("", events("HMSG a 1", rawHeader, setEncoded, want)+events("HMSG big 2 r", "", large, want)+"MSG big 2 1|x|")
			asJSON[lang].talk("", events("HMSG $FLOE.JSON.a 1", setHeader, `{"n":"9"}`, want))
		}
	})
}

func TestSubscribersAndWorkersGetAContextInAFormThatTheyRead(t *testing.T) {
	for lang, want := range spellings {
		memnet.Run(t, lang, func(t *testing.T) {
			n := startDurable(t, 1<<20)
			n.declare(fsm.Policy{Pattern: "orders", Durable: true})
			subscriber, worker := n.connectAs(lang), n.connectAs(lang)
			subscriber.talk("SUB orders 1|PING|", "PONG|")
			worker.talk("SUB orders w 1|PING|", "PONG|")

			for sent, site := range map[string]string{unescaped.utf8: want.utf8, unescaped.latin1: want.latin1} {
				n.publishEvent("orders", map[string]string{"site": sent, "größe": "1"})
				for _, c := range []*client{subscriber, worker} {
					_, header, payload := c.headed()
					hasContext := strings.Contains(header, "\nsite: "+site+"\r") && strings.Contains(header, "\ngr%C3%B6%C3%9Fe: 1\r")
					if !hasContext || payload != "x" {
						t.Errorf("got %q with %q, want the site %q", payload, header, site)
					}
				}
			}
		})
	}
}

// publishEvent publishes "x" with a context, as an Ice publisher does.
func (n *node) publishEvent(topic string, context map[string]string) {
	n.t.Helper()
	tail := proto.AppendTail(nil, native.DefaultOperation, proto.ModeNormal, proto.NewContext(context), native.Payload([]byte("x")))
	event, err := delivery.NewEvent(tail)
	if err == nil {
		err = n.hub.Topic(topic).PublishAndConfirm(n.t.Context(), event)
	}
	if err != nil {
		n.t.Fatal(err)
	}
}

func TestJavaGetsTheNodesOwnHeadersInASCII(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, 0)
		n.loadSlice()
		java := n.connectAs("java")
		java.talk("SUB r 1|SUB $FLOE.JSON.a 2|PUB d.küche r 0||", "HMSG r 1 44 44|NATS/1.0 503|Nats-Subject: d.k%C3%BCche|||")

		for _, subjects := range []string{"$FLOE.JSON.b r", "a"} { // a refused request, and an event that cannot be converted
			java.talk(withHeader("HPUB "+subjects, "Floe-Operation: grüß|", "{}"), "")
			_, header, _ := java.headed()
			_, cause, _ := strings.Cut(header, "Floe-Error: ")
			if !strings.Contains(cause, `"gr%C3%BC%C3%9F"`) || strings.Contains(header, "ü") {
				t.Errorf("%s: got %q", subjects, header)
			}
		}
	})
}

func TestJavaWithoutHeadersGetsOnlyThePayload(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, 0)
		java := n.connect(`,"lang":"java"`)
		java.talk("SUB a 1|PING|", "PONG|")
		n.connect(withHeaders).talk(withHeader("HPUB a", "site: München|", "x"), "")
		java.talk("", "MSG a 1 1|x|")
	})
}
