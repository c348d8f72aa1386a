package monitor

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"floe/transport/http/api"
)

var topFields = cmp.AllowUnexported(topicRate{}, subjectRate{}, endpointRate{})

func TestRatesOfComputesAndSortsRates(t *testing.T) {
	was := api.Top{Nodes: []string{"n1"}, Events: api.Counts{Offered: 10, Delivered: 10}, Messages: api.Counts{Offered: 50},
		Topics:    []api.TopicTraffic{{Name: "A", Published: 4, Links: []api.LinkTraffic{{To: "B", Forwarded: 4}}}},
		Endpoints: []api.EndpointTraffic{{Name: "x:1", Counts: api.Counts{Offered: 7}}}, Routes: []api.RouteTraffic{{MType: 7, SubID: -1, Messages: 10}}}
	now := api.Top{Nodes: []string{"n1"}, Events: api.Counts{Offered: 30, Delivered: 20, Queued: 10}, Messages: api.Counts{Offered: 20},
		Topics:    []api.TopicTraffic{{Name: "A", Published: 8, Offered: 2, Links: []api.LinkTraffic{{To: "B", Forwarded: 8}, {To: "C", Forwarded: 20}}}, {Name: "B", Published: 100, Linked: 4}},
		Endpoints: []api.EndpointTraffic{{Name: "w:1"}, {Name: "x:1", Counts: api.Counts{Offered: 9, Dropped: 2}, Dead: true}},
		Routes:    []api.RouteTraffic{{MType: 7, SubID: -1, Messages: 14}, {MType: 7, SubID: 3, Messages: 6}}}
	got := ratesOf(was, now, 2*time.Second)
	want := topRates{Seconds: 2, Nodes: []string{"n1"}, Events: rates{Offered: 10, Delivered: 5, Queued: 10}, Messages: rates{Offered: unknown},
		Topics:    []topicRate{{Name: "B", Published: 50, Arrived: 2}, {Name: "A", Published: 2, rates: rates{Offered: 1}}},
		Links:     []linkRate{{From: "A", To: "C", Forwarded: 10}, {From: "A", To: "B", Forwarded: 2}},
		Endpoints: []endpointRate{{Name: "x:1", rates: rates{Offered: 1, Dropped: 1}, Dead: true}, {Name: "w:1"}},
		Routes:    []routeRate{{MType: 7, SubID: 3, Messages: 3}, {MType: 7, SubID: -1, Messages: 2}}}
	if diff := cmp.Diff(got, want, topFields, cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("(-got +want):\n%s", diff)
	}
	got.cut(1)
	if len(got.Topics) != 1 || len(got.Links) != 1 || len(got.Endpoints) != 1 || len(got.Routes) != 1 || got.Topics[0].Name != "B" {
		t.Errorf("cut: %+v", got)
	}
}

// The output fits the screen, keeps its header, and shows every kind of row if there is space.
func TestTopFitsTheScreen(t *testing.T) {
	for height, last := range map[int]string{8: "and 2 more", 23: "ROUTE", 50: "ROUTE"} {
		r := topRates{Leader: "n2", Problems: []string{strings.Repeat("x", 100), "b", "c", "d", "e"},
			Topics: make([]topicRate, 30), Links: make([]linkRate, 30), Endpoints: make([]endpointRate, 30), Routes: make([]routeRate, 30)}
		got := r.fitted(80, height)
		lines := strings.Count(got, "\n") + 1 // the long problem line wraps
		if lines > height || lines <= height-4 || !strings.Contains(got, "leader n2") || !strings.Contains(got, last) {
			t.Errorf("in %d lines:\n%s", height, got)
		}
	}
}

func TestARateIsUnknownUnlessBothSamplesHaveTheSameSum(t *testing.T) {
	linked := func(events uint64) []api.TopicTraffic {
		return []api.TopicTraffic{{Name: "A", Published: events, Links: []api.LinkTraffic{{To: "B", Forwarded: events}}}}
	}
	for name, row := range map[string]struct {
		was         api.Top
		partial     bool
		topic, link perSecond
	}{
		"listed":         {was: api.Top{Truncated: true, Topics: linked(2)}, topic: 4, link: 4},
		"first event":    {topic: 6, link: 6},
		"not listed":     {was: api.Top{Truncated: true}, topic: unknown, link: unknown},
		"links were cut": {was: api.Top{Topics: []api.TopicTraffic{{Name: "A", MoreLinks: true}}}, topic: 6, link: unknown},
		"was partial":    {was: api.Top{Topics: []api.TopicTraffic{{Name: "A", Partial: true}}}, topic: unknown, link: unknown},
		"is partial":     {partial: true, topic: unknown, link: unknown},
		"other nodes":    {was: api.Top{Nodes: []string{"n2"}, Topics: linked(2)}, topic: unknown, link: unknown},
		"restart":        {was: api.Top{Topics: linked(9)}, topic: unknown, link: unknown},
	} {
		now := api.Top{Topics: linked(6)}
		now.Topics[0].Partial = row.partial
		got := ratesOf(row.was, now, time.Second)
		if got.Topics[0].Published != row.topic || got.Links[0].Forwarded != row.link {
			t.Errorf("%s: got %+v and %+v", name, got.Topics, got.Links)
		}
	}
}

func TestTopicsAreRankedByWhatIsPublishedOrArrivesFromUnlistedTopics(t *testing.T) {
	was := api.Top{Truncated: true, Topics: []api.TopicTraffic{{Name: "all"}, {Name: "fanned"}, {Name: "own"}}}
	now := was
	now.Topics = []api.TopicTraffic{
		{Name: "all", Arrived: 10, Linked: 1990}, {Name: "fanned", Published: 100, Offered: 9000}, {Name: "own", Published: 1500},
	}

	want := []topicRate{{Name: "all", Arrived: 2000}, {Name: "own", Published: 1500}, {Name: "fanned", Published: 100, rates: rates{Offered: 9000}}}
	if diff := cmp.Diff(want, ratesOf(was, now, time.Second).Topics, topFields); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestRowsWithUnknownRatesComeBeforeIdleOnes(t *testing.T) {
	was := api.Top{Truncated: true, Topics: []api.TopicTraffic{{Name: "a"}, {Name: "b"}, {Name: "fast"}},
		Endpoints: make([]api.EndpointTraffic, api.TopLimit), Routes: make([]api.RouteTraffic, api.TopLimit)}
	now := api.Top{Topics: []api.TopicTraffic{{Name: "a"}, {Name: "b"}, {Name: "fast", Published: 30}, {Name: "new", Published: 900, Recent: 60}},
		Endpoints: []api.EndpointTraffic{{}, {Name: "new:1"}}, Routes: []api.RouteTraffic{{}, {MType: 7}}}
	got := ratesOf(was, now, time.Second)

	var names []string
	for _, topic := range got.Topics {
		names = append(names, topic.Name)
	}
	if diff := cmp.Diff([]string{"fast", "new", "a", "b"}, names); diff != "" {
		t.Error(diff)
	}
	if got.Endpoints[0].Offered != unknown || got.Routes[0].Messages != unknown {
		t.Errorf("got %+v and %+v", got.Endpoints, got.Routes)
	}

	encoded, err := json.Marshal(got.Routes)
	if want := `[{"mtype":7,"subid":0,"messages":null},{"mtype":0,"subid":0,"messages":0}]`; err != nil || string(encoded) != want {
		t.Errorf("got %s: %v", encoded, err)
	}
	if text := got.text(); !strings.Contains(text, " -  type 7") || !strings.Contains(text, " 0.0  type 0") {
		t.Errorf("got:\n%s", text)
	}
}
