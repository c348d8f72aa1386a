package cluster

import (
	"encoding/json"
	"net/http"
	"testing"

	"floe/scripts/floetest"
	"floe/transport/http/api"
)

func TestStreamMarksAnEventThatCrossedALinkOnAnotherNode(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 2)
	publisher := c.Nodes[0]
	publisher.Must("create", "source", "target")
	publisher.Must("link", "source", "target")

	client := http.Client{Timeout: floetest.Patience}
	response, err := client.Get("http://" + c.Nodes[1].HTTP() + "/v1/events?topic=target&values=true")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	lines := json.NewDecoder(response.Body)
	next := func() (line api.Event) {
		for !line.Subscribed && line.Received == nil {
			if err := lines.Decode(&line); err != nil {
				t.Fatal(err)
			}
		}
		return line
	}
	next()

	for _, topic := range []string{"source", "target"} {
		publisher.Must("pub", topic, "text")
		if line := next(); line.Received.Topic != "target" || line.Linked != (topic == "source") {
			t.Errorf("an event on %s arrived on %s, and is linked: %t", topic, line.Received.Topic, line.Linked)
		}
	}
}
