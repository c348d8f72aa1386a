package websocket

import (
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
)

func TestAcceptRefusesAnOriginWithTheErrorOfItsCheck(t *testing.T) {
	errForeign := errors.New("foreign")
	onlyA := func(origin string) error {
		if CanonicalOrigin(origin) != "https://a" {
			return errForeign
		}
		return nil
	}

	for header, want := range map[string]error{
		"": nil, "Origin: https://a\r\n": nil, "origin: HTTPS://A:443/\r\n": nil,
		"origin: http://a\r\n": errForeign, "Origin: https://a:80\r\n": errForeign, "Origin: null\r\n": errForeign,
		"Origin: https://a/x\r\n": errForeign,
	} {
		near, far := net.Pipe()
		var client sync.WaitGroup
		var response strings.Builder
		client.Go(func() { io.Copy(&response, near) })
		client.Go(func() {
			io.WriteString(near, "GET / HTTP/1.1\r\nHost: h\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"+
				"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"+header+"\r\n")
		})

		_, err := Accept(far, onlyA)
		far.Close()
		client.Wait()
		if forbidden := strings.HasPrefix(response.String(), "HTTP/1.1 403"); err != want || forbidden != (want != nil) {
			t.Errorf("%q: error %v, response %q", header, err, &response)
		}
	}
}
