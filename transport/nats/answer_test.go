package nats

import (
	"io"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/topics/access"
	"floe/transport/delivery"
)

func TestAnswerToAGroupsEventNeedsNoGrantAndReachesNoClient(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, 0)
		observer := n.as("observer", ">", ">")
		n.do(fsm.SetToken{Token: fsm.Token{Name: "worker", Role: fsm.RolePublish, Hash: fsm.HashToken("worker")}})
		n.do(fsm.SetGrant{Grant: access.Grant{Who: access.Token("worker"), Subscribe: []string{"orders"}}})
		worker := n.connect(`,"auth_token":"worker"`)
		observer.talk("SUB > 1|PING|", "PONG|")
		reply := "$FLOE.ACK." + strings.Repeat("0", 32) + ".6e31"
		worker.talk("PUB "+reply+" 4|+ACK|PING|", "PONG|")
		worker.talk("SUB _INBOX.w.* 1|PUB "+reply+" _INBOX.w.1 4|+ACK|", "MSG _INBOX.w.1 1 0||") // AckSync
		worker.talk("PUB $FLOE.ACK.x 0||", violation("Publish to", "$FLOE.ACK.x"))
		observer.talk("PUB $FLOE.ACK.x 0||PING|", "MSG $FLOE.ACK.x 1 0||PONG|")
	})
}

// nats.java answers only to a subject that begins with $JS.ACK., and reads eight tokens or more as JetStream's metadata.
func TestWorkerGetsAReplySubjectThatJavaAnswers(t *testing.T) {
	for _, subject := range []string{"orders", "$FLOE.JSON.orders"} {
		memnet.Run(t, subject, func(t *testing.T) {
			n := startDurable(t, 1<<20)
			n.declare(fsm.Policy{Pattern: "orders", Durable: true})
			n.loadSlice()
			shop, worker := n.as("shop", "orders", ""), n.as("worker", "", "orders")
			worker.talk("SUB _INBOX.w.* 2|SUB "+subject+" w 1|PING|", "PONG|")
			shop.talk(withHeader("HPUB orders", rawHeader, setEncoded)+"PING|", "PONG|")

			nextReply := func() string {
				control, _, _ := worker.headed()
				reply := control[3]
				if !strings.HasPrefix(reply, "$JS.ACK.") || len(strings.Split(reply, ".")) >= 8 {
					t.Errorf("the reply subject is %s", reply)
				}
				return reply
			}
			worker.talk("PUB "+nextReply()+` 23|-NAK {"delay": 1000000}|`, "")
			worker.talk("PUB "+nextReply()+" _INBOX.w.1 4|+ACK|", "MSG _INBOX.w.1 2 0||")
			if _, acknowledged := n.counts("orders"); acknowledged != 1 {
				t.Errorf("%d events are acknowledged, want 1", acknowledged)
			}
		})
	}
}

func TestForwardedReplySubjectKeepsItsFormAndAcknowledges(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startDurable(t, 1<<20)
		n.declare(fsm.Policy{Pattern: "orders", Durable: true})
		// The worker's grant has the form of nodes, which is the one that travels.
		shop, worker, helper := n.as("shop", "orders", ""), n.as("worker", "help $FLOE.ACK.>", "orders"), n.as("helper", "", "help")
		helper.talk("SUB help 1|PING|", "PONG|")
		worker.talk("SUB orders w 1|PING|", "PONG|")
		shop.talk("PUB orders 1|x|PING|", "PONG|")

		control, _, _ := worker.headed()
		reply := control[3]
		worker.talk("PUB help "+reply+" 0||PING|", "PONG|")
		helper.talk("", "MSG help 1 "+reply+" 0||")
		helper.talk("PUB "+reply+" 0||PING|", "PONG|")
		if _, acknowledged := n.counts("orders"); acknowledged != 1 {
			t.Errorf("%d events are acknowledged, want 1", acknowledged)
		}
	})
}

func TestOtherReplySubjectsOfJetStreamStayAsTheyAre(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		start(t, 0).connect("").talk("SUB a 1|PUB a $JS.ACK.s.c.1 0||", "MSG a 1 $JS.ACK.s.c.1 0||")
	})
}

// startPipeline returns a node with the durable topics "in" and "out", and a worker that has received an event of "in". ack
// is its acknowledgement.
func startPipeline(t *testing.T) (n *durableNode, worker *client, ack string) {
	n = startDurable(t, 1<<20)
	n.declare(fsm.Policy{Pattern: "in", Durable: true})
	n.declare(fsm.Policy{Pattern: "out", Durable: true})
	n.connect("").talk("PUB in 5|input|PING|", "PONG|")
	worker = n.connect("")
	worker.talk("SUB in w 1|", "")
	reply, _, _ := worker.message()
	return n, worker, "PUB " + reply + " 4|+ACK|"
}

func (n *durableNode) expectRepeatOfInput() {
	n.t.Helper()
	next := n.connect("")
	next.talk("SUB in w 1|", "")
	if _, payload, _ := next.message(); string(payload) != "input" {
		n.t.Errorf("the next worker got %q, want the input", payload)
	}
}

func TestAnswerAppliesOnceTheWorkersResultIsSynced(t *testing.T) {
	for name, closes := range map[string]bool{"the connection stays": false, "the connection ends at once": true} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				n, worker, ack := startPipeline(t)
				worker.talk("PUB out 1|x|"+ack, "")
				if closes {
					worker.Close()
				}
				_, inputs := n.counts("in")
				results, _ := n.counts("out")
				if inputs != 1 || results != 1 {
					t.Errorf("%d inputs are acknowledged and %d results stored, want 1 and 1", inputs, results)
				}
			})
		})
	}
}

func TestNakRepeatsTheEvent(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n, worker, ack := startPipeline(t)
		worker.talk(strings.Replace(ack, "+ACK", "-NAK", 1), "")
		if _, payload, _ := worker.message(); string(payload) != "input" {
			t.Errorf("the worker got %q, want the input again", payload)
		}
		if _, acknowledged := n.counts("in"); acknowledged != 0 {
			t.Error("the Nak has acknowledged the event")
		}
	})
}

func TestHeaderOfAServiceErrorDoesNotAcknowledge(t *testing.T) {
	for name, result := range map[string]string{"at once": "", "after a sync": "PUB out 1|x|"} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				n, worker, ack := startPipeline(t)
				n.do(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "in", Durable: true, Retry: time.Hour}})
				time.Sleep(time.Second) // until the hub has applied --retry, the error would set the event aside
				reply := strings.Fields(ack)[1]
				worker.talk(`CONNECT {"verbose":false,"headers":true}|`+result+"HPUB "+reply+" 35 35|NATS/1.0|Nats-Service-Error: x|||", "HMSG in 1 ")
				if _, acknowledged := n.counts("in"); acknowledged != 0 {
					t.Error("the error has acknowledged the event")
				}
			})
		})
	}
}

func TestResponseToAnAnswerPrecedesALaterPong(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, worker, ack := startPipeline(t)
		ackSync := strings.Replace(ack, " 4|", " r 4|", 1)
		worker.talk("SUB r 2|PUB out 1|x|"+ackSync+"PING|", "MSG r 2 0||PONG|")
	})
}

func TestInputIsRepeatedIfTheWorkersResultIsNotSynced(t *testing.T) {
	for name, sameRead := range map[string]bool{"in one read": true, "in two reads": false} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				n, worker, ack := startPipeline(t)
				repair := n.breakSpool("out")
				text := "PUB out 1|x|"
				if !sameRead {
					worker.talk(text, "")
					worker.expectSilence()
					text = ""
				}
				worker.talk("SUB r 2|"+text+strings.Replace(ack, " 4|", " r 4|", 1), "-ERR '"+refusalPrefix+delivery.ErrNotSynced.Error())
				if rest, _ := io.ReadAll(worker.r); strings.Contains(string(rest), "MSG") {
					t.Errorf("the error is followed by %q", rest)
				}
				repair()
				n.expectRepeatOfInput()
			})
		})
	}
}

func TestInputIsRepeatedIfTheWorkersResultIsRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n, worker, ack := startPipeline(t)
		worker.talk(publishOfSize("out", 1<<20)+ack, "-ERR '"+refusalPrefix+delivery.ErrNotAccepted.Error())
		n.connect("").talk(ack+"PING|", "PONG|") // the worker has reconnected, and its old connection lingers
		n.expectRepeatOfInput()
	})
}

func TestAnswerAfterAResultIsDiscardedOnARemovedNode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n, worker, ack := startPipeline(t)
		n.removed.Store(true)
		worker.talk("PUB out 1|x|"+ack, "$")
		if _, acknowledged := n.counts("in"); acknowledged != 0 {
			t.Error("the input is acknowledged")
		}
	})
}
