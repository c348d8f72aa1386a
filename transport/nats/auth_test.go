package nats

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/testca"
	"floe/scripts/floetest/virtual"
	"floe/topics/access"
	"floe/transport/standing"
)

// unnotified is a replica whose changes wake no goroutine.
type unnotified struct{ *node }

func (unnotified) Changed() <-chan struct{} { return nil }

func TestGrantAppliesToTheOperationsThatFollowIt(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var reported atomic.Int32
		n := startWith(t, Config{Denied: func(string, error) { reported.Add(1) }})
		n.server.authorizer.Cluster = unnotified{n}
		c := n.connect("")
		c.talk("SUB a 1|PUB a 0||PING|", "MSG a 1 0||PONG|")
		virtual.Wait()
		n.do(fsm.SetGrant{Grant: access.Grant{Who: "127.0.0.0/8", Publish: []string{"b"}, Subscribe: []string{"a", "b"}}})
		const denied = "-ERR 'Permissions Violation for "
		c.talk("SUB b 2|PUB a 0||PUB b c 0||SUB c 3|PING|", denied+`Publish to "a"'|`+denied+`Publish with Reply of "c"'|`+denied+`Subscription to "c"'|PONG|`)
		if reported.Load() != 3 {
			t.Errorf("%d denials were reported, want 3", reported.Load())
		}
	})
}

func TestPublishThatTheRoleForbidsIsReportedOnce(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		reported := make(chan error, 10)
		n := startWith(t, Config{Denied: func(_ string, err error) { reported <- err }})
		var audit strings.Builder
		n.server.config.Audit = hclog.New(&hclog.LoggerOptions{Output: &audit})
		n.do(fsm.SetToken{Token: fsm.Token{Name: "w", Role: fsm.RoleRead, Hash: fsm.HashToken("w")}})
		n.connect(`,"auth_token":"w"`).talk("PUB a 0||PING|", violation("Publish to", "a")+"PONG|")
		if len(reported) != 1 || audit.Len() > 0 {
			t.Fatalf("%d reports, and the log %q", len(reported), audit.String())
		}
		err := <-reported
		denial, ok := errors.AsType[*access.Denial](err)
		want := access.Denial{Who: "token:w", Action: access.Publish, What: "a"}
		if !ok || *denial != want || !strings.Contains(err.Error(), "has the role read, and publishing needs the role publish") {
			t.Errorf("reported: %v", err)
		}
	})
}

func TestSuspendedSubscriptionIsNamedWithoutQuotesAndResumes(t *testing.T) {
	for subject, shown := range map[string]string{"a": "a", `"b"`: `\"b\"`} {
		memnet.Test(t, func(t *testing.T) {
			n := start(t, 0)
			c := n.as("c", ">", ">")
			c.talk("SUB "+subject+" 1|PING|", "PONG|")
			n.as("c", ">", "b")
			c.talk("", "-ERR 'Permissions Violation for Subscription to "+shown+": suspended until a grant permits it'|")
			n.as("c", ">", ">")
			c.talk("PUB "+subject+" 0||", "MSG "+subject+" 1 0||")
		})
	}
}

func TestInboxReceivesOnlyWhileItsPrincipalHasAPermission(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, 0)
		asker, service := n.as("asker", "", ""), n.as("service", "", "svc")
		service.talk("SUB svc 1|PING|", "PONG|")
		asker.talk("SUB _INBOX.a.* 1|PUB svc _INBOX.a.1 0||", violation("Publish to", "svc"))

		n.as("asker", "svc", "")
		asker.talk("PUB svc _INBOX.a.2 0||", "")
		reply, _, _ := service.message()
		service.talk("PUB "+reply+" 0||", "")
		asker.talk("", "MSG _INBOX.a.2 1 0||")

		n.as("asker", "", "")
		asker.talk("PING|", "PONG|")
		service.talk("PUB "+reply+" 0||PING|", "PONG|")
		asker.talk("PING|", "PONG|")
	})
}

func TestConnectionEndsWithItsCertificate(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		cert := testca.New(t, "demo").Client("c", fsm.RoleRead, pingInterval+time.Minute)
		n := startWith(t, Config{TLS: &tls.Config{Certificates: []tls.Certificate{cert}, ClientAuth: tls.RequestClientCert}})
		var audit strings.Builder
		n.server.config.Audit = hclog.New(&hclog.LoggerOptions{Output: &audit})
		c, began := n.dial(), time.Now()
		c.Conn = tls.Client(c.Conn, &tls.Config{Certificates: []tls.Certificate{cert}, InsecureSkipVerify: true})
		c.r = bufio.NewReader(c.Conn)
		c.SetDeadline(began.Add(time.Hour))
		c.talk("PUB a 0||SUB a..b 1|", violation("Publish to", "a")+errSubject.line())
		who := n.server.Clients()[0].Info().Principal
		if c.talk("", "PING|"); time.Since(began) != pingInterval || who != "cert:c" {
			t.Errorf("%q got its first ping after %v", who, time.Since(began))
		}
		c.talk("", "$")
		if log := audit.String(); !strings.Contains(log, string(errExpired)) {
			t.Errorf("the audit log lacks a denial:\n%s", log)
		}
	})
}

func TestClientIsToldThatItsTokenExpired(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, 0)
		ends := time.Now().Add(time.Second).UnixNano()
		n.do(fsm.SetToken{Token: fsm.Token{Name: "short", Role: fsm.RoleRead, Hash: fsm.HashToken("short"), Ends: ends}})
		n.dial().talk(`CONNECT {"verbose":false,"auth_token":"short"}|PING|`, "PONG|"+errExpired.line()+"$")
	})
}

func TestSilentClientIsPingedIfItNeedsNoCredentials(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := start(t, 0).dial()
		c.SetDeadline(time.Now().Add(time.Hour))
		c.talk("", "PING|")
	})
}

func TestSignedReplySubjectWorksAfterTheGrantWasWidened(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, 0)
		asker, service := n.as("asker", ">", ">"), n.as("service", "", "svc")
		service.talk("SUB svc 1|PING|", "PONG|")
		asker.talk("SUB done 1|PUB svc done 0||", "")
		reply, _, _ := service.message()
		n.as("service", ">", "svc").talk("PUB "+reply+" 0||", "")
		asker.talk("", "MSG done 1 0||")
	})
}

func TestRevokedClientGetsNoBacklog(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, 0)
		from, to := n.as("from", "a", ""), n.as("to", "", "a")
		to.talk("SUB a 1|PING|", "PONG|")
		const events, size = 128, 1 << 16
		from.talk(strings.Repeat(fmt.Sprintf("PUB a %d|%s|", size, strings.Repeat("x", size)), events)+"PING|", "PONG|")
		n.do(fsm.DropToken{Name: "to"})
		virtual.Wait()
		if got, _ := io.Copy(io.Discard, to.r); got >= events*size {
			t.Errorf("received all %d bytes", got)
		}
	})
}

func TestRequestsUnderAGrantLeaveNothingOnTheHeap(t *testing.T) {
	needs.Soak(t, "long")
	const connections, batches = 60, 65
	memnet.Test(t, func(t *testing.T) {
		n := start(t, 0)
		service := n.as("service", "", "svc")
		service.talk("SUB svc 1|PING|", "PONG|")
		heap := func() int64 {
			var m runtime.MemStats
			virtual.Wait()
			runtime.GC()
			runtime.GC() // empties the pools
			runtime.ReadMemStats(&m)
			return int64(m.HeapAlloc)
		}
		exchange := func(c *client, inbox string) {
			var requests, answers strings.Builder
			for i := range 1000 {
				fmt.Fprintf(&requests, "PUB svc %s.%d 0||", inbox, i)
			}
			c.talk(requests.String(), "")
			for range 1000 {
				reply, _, _ := service.message()
				answers.WriteString("PUB " + reply + " 0||")
			}
			service.talk(answers.String(), "")
			for range 1000 {
				c.message()
			}
		}
		var askers []*client
		for i := range connections {
			c := n.as(fmt.Sprint("asker", i%2), "svc", []string{"", "_INBOX.>"}[i%2])
			c.talk(fmt.Sprintf("SUB _INBOX.%d.> 1|", i), "")
			exchange(c, fmt.Sprintf("_INBOX.%d.first", i))
			askers = append(askers, c)
		}
		time.Sleep(5 * time.Second)
		before := heap()
		for i, c := range askers {
			for batch := range batches {
				exchange(c, fmt.Sprintf("_INBOX.%d.%d", i, batch))
			}
		}
		time.Sleep(5 * time.Second)
		after, requests := heap(), int64(connections*batches*1000)
		t.Logf("heap: %d bytes before and %d after %d requests", before, after, requests)
		if after-before > requests {
			t.Error("the heap grows with the requests")
		}
	})
}

func TestAddressesOfOtherNodesAreSentInsideTLS(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		cert := testca.New(t, "demo").Client("c", fsm.RoleRead, time.Hour)
		n := startWith(t, Config{TLS: &tls.Config{Certificates: []tls.Certificate{cert}, ClientAuth: tls.RequestClientCert}})
		n.do(fsm.SetMember{Member: fsm.Member{ID: "n2", Supports: fsm.ProgramVersion, Addresses: map[string][]string{Listener: {"n2:4222"}}}})
		c := n.dial()
		c.Conn = tls.Client(c.Conn, &tls.Config{Certificates: []tls.Certificate{cert}, InsecureSkipVerify: true})
		c.r = bufio.NewReader(c.Conn)
		c.talk(`CONNECT {"verbose":false,"protocol":1}|PING|`, "PONG|")
		c.info(`"connect_urls":["n2:4222"]`)
		c.talk("PING|", "PONG|")
	})
}

// behind is a node that runs a function to catch up.
type behind struct {
	standing.Fixed
	catchUp func() error
}

func (b *behind) CatchUp(context.Context) error { return b.catchUp() }

func TestUnknownTokenIsRefusedOnlyByANodeThatHasCaughtUp(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		source := &behind{catchUp: func() error { return errors.New("the disk is full") }}
		n := startWith(t, Config{Standing: source})
		n.as("known", ">", ">")
		const connect = `CONNECT {"verbose":false,"auth_token":"new"}|PING|`
		n.dial().talk(connect, "$")
		source.catchUp = func() error { return nil }
		n.dial().talk(connect, errAuthorization.line()+"$")
		source.catchUp = func() error {
			_, err := n.Commit(fsm.SetToken{Token: fsm.Token{Name: "new", Role: fsm.RoleRead, Hash: fsm.HashToken("new")}})
			return err
		}
		n.dial().talk(connect, "PONG|")
	})
}
