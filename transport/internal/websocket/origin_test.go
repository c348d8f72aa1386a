package websocket

import (
	"io"
	"net"
	"sync"
	"testing"
)

func TestAcceptChecksTheOrigin(t *testing.T) {
	for header, listed := range map[string]bool{
		"": true, "Origin: https://a\r\n": true, "origin: HTTPS://A:443/\r\n": true,
		"origin: http://a\r\n": false, "Origin: https://a:80\r\n": false, "Origin: null\r\n": false, "Origin: https://a/x\r\n": false,
	} {
		for _, origins := range [][]string{nil, {"https://a"}} {
			near, far := net.Pipe()
			var client sync.WaitGroup
			client.Go(func() { io.Copy(io.Discard, near) })
			client.Go(func() {
				io.WriteString(near, "GET / HTTP/1.1\r\nHost: h\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"+
					"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"+header+"\r\n")
			})
			if _, err := Accept(far, origins...); (err == nil) != (listed || origins == nil) {
				t.Errorf("%q with the origins %q: %v", header, origins, err)
			}
			far.Close()
			client.Wait()
		}
	}
}
