package cluster

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/scripts/rmrapp"
	"floe/transport/rmr/proto"
)

// "floe top" on one node shows the rates of the traffic on another node: for topics, their subscribers, a link, an
// endpoint and a route.
func TestTopShowsTraffic(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 2)
	busy, queried := c.Nodes[0], c.Nodes[1]
	busy.Must("create", "A", "B")
	busy.Must("link", "A", "B")
	peers.Subscribe(t, harness.Service(busy), peers.CPP, "B", "--mode", "oneway", "--print", "summary")
	app := harness.StartApp(t, busy, rmrapp.Config{Handle: func(*rmrapp.App, *rmrapp.Received) {}})
	harness.LoadRoutes(t, busy, "newrt|start\nmse|7|5|"+app.ID()+"\nnewrt|end|1\n")
	pub := peers.StartPublisher(t, harness.Service(busy), peers.CPP, "A", "--count", "0", "--rate", "200", "--publisher-kind", "local")
	defer pub.Stop()
	sender := harness.DialRMR(t, busy.IP, harness.RMRAddr(busy))
	m := harness.Message(7, "x")
	m.SubID = 5
	frame, err := proto.Append(nil, &m)
	if err != nil {
		t.Fatal(err)
	}
	stop, sending := make(chan struct{}), sync.WaitGroup{}
	defer sending.Wait()
	defer close(stop)
	sending.Go(func() {
		tick := time.NewTicker(5 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
			case <-stop:
				return
			}
			if _, err := sender.Conn.Write(frame); err != nil {
				t.Error(err)
				return
			}
		}
	})

	// rows lists the numeric columns of each row that must be above zero. See the table headers in the output.
	rows := map[string][]int{
		"events": {0, 1}, "messages": {0, 1},
		"A": {0}, "B": {2, 3}, "A to B": {0}, app.ID(): {0, 1}, "type 7, sub id 5": {0},
	}
	floetest.Eventually(t, floetest.Patience, func() error {
		out := queried.Must("top", "--once", "--interval", "300ms")
		for name, cells := range rows {
			row := topRow(out, name)
			for _, i := range cells {
				if i >= len(row) || row[i] <= 0 {
					return fmt.Errorf("%s is %v, want more than 0 at %v:\n%s", name, row, cells, out)
				}
			}
		}
		return nil
	})
}

var numbers = regexp.MustCompile(`\d+(\.\d)?`)

// topRow returns the numbers in the named row.
func topRow(out, name string) (cells []float64) {
	for line := range strings.Lines(out) {
		line = strings.TrimSpace(line)
		rest, ours := strings.CutSuffix(line, "  "+name)
		if !ours {
			rest, ours = strings.CutPrefix(line, name+" ") // the first table has its names in the first column
		}
		if !ours {
			continue
		}
		for _, text := range numbers.FindAllString(rest, -1) {
			n, _ := strconv.ParseFloat(text, 64) // the pattern matches only numbers
			cells = append(cells, n)
		}
		return cells
	}
	return nil
}
