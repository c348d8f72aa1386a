package nats

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/topics/access"
	"floe/transport/ice/proto"
	"floe/transport/native"
	"floe/transport/typed"
)

const (
	withHeaders = `,"headers":true`
	setHeader   = "Floe-Operation: set|"
	// setEncoded is set(n=9) as a raw client has it.
	setEncoded = "\x0e\x00\x00\x00\x01\x01\x09\x00\x00\x00\x00\x00\x00\x00"
	rawHeader  = setHeader + "Floe-Encapsulation: true|"
)

func (n *node) loadSlice() {
	n.do(fsm.SetSlice{Files: []fsm.SliceFile{{Name: "m.ice", Text: `module M {
		struct S { byte b; } sequence<S> Ss; sequence<double> Ds;
		interface I { void set(long n); idempotent void say(string text); void many(Ss all); void wide(Ds all); }
	}`}}})
}

// withHeader returns an HPUB or HMSG. start is its control line without the sizes, and header has "|" for CRLF.
func withHeader(start, header, payload string) string {
	header = "NATS/1.0|" + header + "|"
	size := len(header) + strings.Count(header, "|")
	return fmt.Sprintf("%s %d %d|%s%s|", start, size, size+len(payload), header, payload)
}

// headed reads an HMSG.
func (c *client) headed() (control []string, header, payload string) {
	c.t.Helper()
	line, err := c.r.ReadString('\n')
	control = strings.Fields(line)
	if err != nil || control[0] != "HMSG" {
		c.t.Fatalf("got %q, %v; want a message with headers", line, err)
	}
	headerSize, _ := strconv.Atoi(control[len(control)-2])
	size, _ := strconv.Atoi(control[len(control)-1])
	data := make([]byte, size+2)
	if _, err := io.ReadFull(c.r, data); err != nil || string(data[size:]) != "\r\n" {
		c.t.Fatalf("the message of %q is incomplete: %v", line, err)
	}
	return control, string(data[:headerSize]), string(data[headerSize:size])
}

func (n *node) subscriber(sub string) *client {
	c := n.connect(withHeaders)
	c.talk("SUB "+sub+" 1|PING|", "PONG|")
	return c
}

func TestEachSubscriberGetsTheFormThatItsPrefixNames(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		cluster := startCluster(t)
		cluster.n1.loadSlice()
		all, literal := cluster.n2.subscriber(">"), cluster.n1.subscriber("$FLOE.JSON.a.b")
		pattern, member := cluster.n2.subscriber("$FLOE.JSON.*.b"), cluster.n3.subscriber("$FLOE.JSON.a.> g")
		publisher := cluster.n1.connect(withHeaders)

		for _, sent := range []string{
			withHeader("HPUB a.b r", "k: v|"+rawHeader, setEncoded),
			withHeader("HPUB $FLOE.JSON.a.b r", "k: v|Floe-Mode: 2|"+setHeader, `{"n":9}`),
			withHeader("HPUB $FLOE.JSON.a.b r", "Floe-Encapsulation: true|k: v|"+setHeader, `{"n":"9"}`),
		} {
			publisher.talk(sent+"PING|", "PONG|")
			all.talk("", withHeader("HMSG a.b 1 r", "k: v|"+rawHeader, setEncoded))
			for _, c := range []*client{literal, pattern, member} {
				c.talk("", withHeader("HMSG $FLOE.JSON.a.b 1 r", "k: v|"+setHeader, `{"n":"9"}`))
			}
		}

		// One string has the form of a plain payload.
		const say = "Floe-Operation: say|Floe-Mode: 2|"
		publisher.talk(withHeader("HPUB $FLOE.JSON.a.b", "Floe-Operation: say|", `{"text":"hi"}`), "")
		all.talk("", withHeader("HMSG a.b 1", say, "hi"))
		literal.talk("", withHeader("HMSG $FLOE.JSON.a.b 1", say, `{"text":"hi"}`))
		all.expectSilence()
		if found := cluster.n1.server.config.Converter.Findings(); len(found) > 0 {
			t.Errorf("the status has %v", found)
		}
	})
}

func TestOneConnectionMixesRawAndJSONSubscriptions(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, 0)
		n.loadSlice()
		c := n.connect(withHeaders)
		c.talk("SUB $FLOE.JSON.a 1|SUB b 2|UNSUB 1 1|"+withHeader("HPUB a", rawHeader, setEncoded)+"PUB b 1|x|PING|",
			withHeader("HMSG $FLOE.JSON.a 1", setHeader, `{"n":"9"}`)+"MSG b 2 1|x|PONG|")
		c.talk("SUB a 3|PUB a 1|y|", "MSG a 3 1|y|") // it has the slot of the first
		if subs := n.server.Clients()[0].Subscriptions(); len(subs) != 2 {
			t.Errorf("got %v", subs)
		}
	})
}

func TestPlainSubscriberIsToldOfAnEventThatCannotBeConverted(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, 0)
		sub, publisher := n.subscriber("$FLOE.JSON.a g"), n.connect(withHeaders)
		expectFailure := func(sent string, parts ...string) {
			t.Helper()
			publisher.talk(sent, "")
			_, header, payload := sub.headed()
			status := fmt.Sprint(n.server.config.Converter.Findings())
			for _, part := range parts {
				if !strings.HasPrefix(header, "NATS/1.0\r\nFloe-Error: ") || !strings.Contains(header, part) || payload != "" {
					t.Errorf("got %q and %q, want an error with %q", header, payload, part)
				}
				if !strings.Contains(status, part) {
					t.Errorf("the status %q lacks %q", status, part)
				}
			}
		}

		expectFailure(withHeader("HPUB a", rawHeader, setEncoded), `operation "set"`, "floe slice load")
		n.loadSlice()
		expectFailure("PUB a 1|x|", `no operation "message"`)
		expectFailure(withHeader("HPUB a", setHeader, "x"), "does not match")
		publisher.talk(withHeader("HPUB a", rawHeader, setEncoded), "")
		sub.talk("", withHeader("HMSG $FLOE.JSON.a 1", setHeader, `{"n":"9"}`))
	})
}

func TestBadJSONIsRefusedAndPublishesNothing(t *testing.T) {
	for name, c := range map[string]struct{ subject, header, payload, cause string }{
		"no operation":   {"a", "", `{"n":1}`, "header Floe-Operation"},
		"unknown":        {"a", "Floe-Operation: x|", `{}`, `no operation "x"`},
		"failure":        {"a", setHeader + "Floe-Error: x|", `{"n":1}`, "reports a failure"},
		"wrong type":     {"a", setHeader, `{"n":true}`, "n: expected"},
		"line break":     {"a", setHeader, "{\"\\r\\nPONG\":1}", "unknown name"},
		"not JSON":       {"a", setHeader, "{\r\n", "JSON"},
		"too large":      {"a", "Floe-Operation: wide|", `{"all":[0` + strings.Repeat(",0", 140_000) + "]}", "bytes"},
		"large for Ice":  {"t", "Floe-Operation: wide|", `{"all":[0` + strings.Repeat(",0", 70_000) + "]}", "size limit"},
		"large headers":  {"a", "Floe-Operation: wide|k: " + strings.Repeat("v", 5000) + "|", `{"all":[0` + strings.Repeat(",0", 131_000) + "]}", "size limit"},
		"no subject":     {"", setHeader, `{"n":1}`, "a subject must follow"},
		"prefix twice":   {"$FLOE.JSON.a", setHeader, `{"n":1}`, "a subject must follow"},
		"worker's reply": {"$FLOE.ACK." + strings.Repeat("0", 32) + ".6e31", setHeader, `{"n":1}`, "a subject must follow"},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			n := startDurable(t, 1<<20)
			n.do(fsm.CreateTopic{Name: "t"})
			n.do(iceSubscriber("t"))
			n.loadSlice()
			observer, publisher := n.observer(">"), n.requester("")
			written := "$FLOE.JSON." + c.subject

			for _, reply := range []string{"", " nobody"} {
				publisher.talk(withHeader("HPUB "+written+reply, c.header, c.payload)+"PING|", "")
				line, _ := publisher.r.ReadString('\n')
				if !strings.HasPrefix(line, `-ERR 'Permissions Violation for Publish to "`+written+`": `) || !strings.Contains(line, c.cause) {
					t.Errorf("got %q, want a violation with %q", line, c.cause)
				}
				publisher.talk("", "PONG|")
			}

			publisher.talk(withHeader("HPUB "+written+" _INBOX.p.1", c.header, c.payload), "")
			control, header, payload := publisher.headed()
			var response struct {
				Error struct {
					Code        int
					ErrCode     int `json:"err_code"`
					Description string
				}
			}
			err := json.Unmarshal([]byte(payload), &response)
			if e := response.Error; err != nil || e.Code != 400 || e.ErrCode != 10003 || !strings.Contains(e.Description, c.cause) {
				t.Errorf("got %s, %v", payload, err)
			}
			if control[1] != "_INBOX.p.1" || !strings.Contains(header, "Floe-Error: ") || !strings.Contains(header, c.cause) {
				t.Errorf("got %q with %q", control, header)
			}
			publisher.talk("PING|", "PONG|")
			observer.expectSilence()
		})
	}
}

func TestPrefixNeedsHeadersAndIsNoReplySubject(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, 0)
		c := n.connect("")
		c.talk("SUB $FLOE.JSON.a g 1|PUB a 1|x|PING|",
			`-ERR 'Permissions Violation for Subscription to "$FLOE.JSON.a" using queue "g": `+jsonNeedsHeaders+"'|PONG|")
		c.talk("SUB a 2|PUB a $FLOE.JSON.b 1|x|PING|",
			`-ERR 'Permissions Violation for Publish with Reply of "$FLOE.JSON.b": `+errJSONReply.Error()+"'|PONG|")
		n.connect(withHeaders).talk("SUB $FLOE.JSON. 1|PING|", "-ERR 'Invalid Subject'|PONG|")
	})
}

func TestGrantsAndRolesApplyToTheSubjectWithoutThePrefix(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startWithRoles(t)
		n.loadSlice()
		n.do(fsm.SetGrant{Grant: access.Grant{Who: access.Token("publish"), Publish: []string{"a", "$FLOE.>"}, Subscribe: []string{"a", "$FLOE.>"}}})
		as := func(role string) *client { return n.connect(withHeaders + `,"auth_token":"` + role + `"`) }
		limited, reader, admin := as("publish"), as("read"), as("cluster")

		limited.talk("SUB $FLOE.JSON.b 1|", `-ERR 'Permissions Violation for Subscription to "$FLOE.JSON.b"'|`)
		limited.talk(withHeader("HPUB $FLOE.JSON.b", setHeader, "bad"), `-ERR 'Permissions Violation for Publish to "$FLOE.JSON.b"'|`)
		limited.talk("SUB $FLOE.JSON.> 2|PING|", "PONG|")
		admin.talk(withHeader("HPUB b", rawHeader, setEncoded)+"PING|", "PONG|")
		limited.talk(withHeader("HPUB $FLOE.JSON.a", setHeader, `{"n":1}`), withHeader("HMSG $FLOE.JSON.a 2", setHeader, `{"n":"1"}`))

		reader.talk("SUB $FLOE.JSON.orders w 1|",
			`-ERR 'Permissions Violation for Subscription to "$FLOE.JSON.orders" using queue "w": `+workerNeedsRole+"'|")
		reader.talk(withHeader("HPUB $FLOE.JSON.a", setHeader, "{}"), `-ERR 'Permissions Violation for Publish to "$FLOE.JSON.a"'|`)
	})
}

func TestWorkerGetsAnEventOnlyOnceItCanBeConverted(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const events = 300 // more than one write takes
		n := startDurable(t, 1<<24)
		n.declare(withReceipts("orders"))
		worker := n.subscriber("$FLOE.JSON.orders w")
		n.connect(withHeaders).talk(strings.Repeat(withHeader("HPUB orders", rawHeader, setEncoded), events)+"PING|", "PONG|")

		time.Sleep(45 * time.Second)
		worker.expectSilence()
		worker.talk("PING|", "PONG|")
		if offered, acknowledged := n.counts("orders"); offered != events || acknowledged != 0 {
			t.Fatalf("%d offered, %d acknowledged", offered, acknowledged)
		}
		status := fmt.Sprint(n.hub.Findings())
		for _, part := range []string{"cannot be converted to JSON", `operation \"set\"`, "no Slice definitions", "start a worker without JSON"} {
			if !strings.Contains(status, part) {
				t.Errorf("the status %s lacks %q", status, part)
			}
		}
		if found := n.server.config.Converter.Findings(); len(found) > 0 {
			t.Errorf("a worker is reported as a plain subscriber: %v", found)
		}
		if got := n.server.config.Converter.Stats(); got.AtWorkers < events || got.AtSubscribers > 0 {
			t.Errorf("got %+v", got)
		}

		n.loadSlice()
		n.requester("").talk(withHeader("HPUB $FLOE.JSON.orders _INBOX.p.1", setHeader, `{"n":9}`), receiptFor("orders", 1))
		for range events + 1 {
			control, header, payload := worker.headed()
			if payload != `{"n":"9"}` || !strings.Contains(header, "floe.id: ") {
				t.Fatalf("got %q with %q", payload, header)
			}
			worker.talk("PUB "+control[3]+" 0||", "")
		}
		if _, acknowledged := n.counts("orders"); acknowledged != events+1 || len(n.hub.Findings()) > 0 {
			t.Errorf("%d acknowledged, and the status has %v", acknowledged, n.hub.Findings())
		}
	})
}

func TestUnconvertedEventDelaysNoOtherAndIsSetAsideByRetry(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startDurable(t, 1<<24)
		n.declare(fsm.Policy{Pattern: "orders", Durable: true, Retry: 5 * time.Second})
		n.loadSlice()
		worker := n.subscriber("$FLOE.JSON.orders w")
		n.connect(withHeaders).talk("PUB orders 1|x|"+withHeader("HPUB orders", rawHeader, setEncoded)+"PING|", "PONG|")

		began := time.Now()
		control, _, payload := worker.headed()
		if payload != `{"n":"9"}` || time.Since(began) > time.Second {
			t.Errorf("got %q after %v", payload, time.Since(began))
		}
		worker.talk("PUB "+control[3]+" 0||", "")

		time.Sleep(20 * time.Second)
		virtual.Wait()
		worker.expectSilence()
		worker.talk("UNSUB 1|PING|", "PONG|")
		for c := range n.server.open() {
			if !c.client.AwaitsOnlyReplies() {
				t.Error("the failed attempts still count as the worker's jobs")
			}
		}
		if files := n.hub.FailedDir().Files(); len(files) != 1 || files[0].Events != 1 {
			t.Errorf("set aside: %+v; the status has %v", files, n.hub.Findings())
		}
	})
}

// manyStructs returns a raw call of many, and its JSON.
func manyStructs(n int, value byte) (raw, json string) {
	item := fmt.Sprintf(`{"b":%d}`, value)
	parameters := append(proto.AppendSize(nil, n), strings.Repeat(string([]byte{value}), n)...)
	encaps, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	raw = withHeader("HPUB a", "Floe-Operation: many|Floe-Encapsulation: true|", string(proto.EndEncapsulation(append(encaps, parameters...), start)))
	return raw, `{"all":[` + strings.Repeat(item+",", n-1) + item + "]}"
}

func TestFrozenSubscribersOfLargeEventsDelayNoOtherAndLoseNothing(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const events, structs = 5, 800_000 // their JSON exceeds the cache
		n := start(t, 0)
		n.loadSlice()
		healthy, publisher := n.subscriber("$FLOE.JSON.a"), n.connect(withHeaders)
		expect := func(c *client, event int) {
			t.Helper()
			_, want := manyStructs(structs, byte(event))
			if _, _, got := c.headed(); got != want {
				t.Fatalf("event %d has %d bytes that differ", event, len(got))
			}
		}

		var frozen []*client
		began := time.Now()
		for event := range events { // each freezes within another event
			frozen = append(frozen, n.subscriber("$FLOE.JSON.a"))
			raw, _ := manyStructs(structs, byte(event))
			publisher.talk(raw+"PING|", "PONG|")
			expect(healthy, event)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("the healthy subscriber has waited for %v", took)
		}

		frozen[0].talk("PING|", "")
		for event := range events {
			expect(frozen[0], event)
		}
		frozen[0].talk("", "PONG|")
	})
}

func TestManyJSONMessagesOfOneReadStayApart(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const messages, doubles = 300, 2000 // those of a large read exceed maxEncoded
		n := start(t, 0)
		n.loadSlice()
		sub := n.subscriber("$FLOE.JSON.a")
		args := func(i int) string { return fmt.Sprintf(`{"all":[%d%s]}`, i, strings.Repeat(",0", doubles)) }

		var sent strings.Builder
		for i := range messages {
			sent.WriteString(withHeader("HPUB $FLOE.JSON.a", "Floe-Operation: wide|", args(i)))
		}
		n.connect(withHeaders).talk(sent.String()+"PING|", "PONG|")
		for i := range messages {
			if _, header, got := sub.headed(); got != args(i) || strings.Contains(header, native.HeaderError) {
				t.Fatalf("message %d: got %.40s with %q", i, got, header)
			}
		}
		if got := n.server.config.Converter.Stats(); got != (typed.Stats{}) {
			t.Errorf("got %+v", got)
		}
	})
}
