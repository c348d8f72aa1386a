package nats

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/transport/http/api"
)

func TestHTTPPublishingTakesTextAndCost(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1", withNATS)
	n.Must("create", "A", "B")
	n.Must("link", "A", "B", "1")
	client := connectNATS(t, n)
	a, b := client.sub("A"), client.sub("B")
	post := func(path, body string) (message string) {
		t.Helper()
		response, err := http.Post("http://"+n.HTTP()+"/v1/events"+path, "application/json", strings.NewReader(body))
		client.must(err)
		defer response.Body.Close()
		var failure api.ErrorBody
		if client.must(json.NewDecoder(response.Body).Decode(&failure)); failure.Error != nil {
			return failure.Error.Message
		}
		return ""
	}
	for _, bad := range [][3]string{
		{"", `{"topic":"A","data":{"a":1}}`, `"data" must be a base64 string, not an object; for plain text, use "text"`},
		{"", `{"topic":"A","data":"hello world"}`, `"data" must be a base64 string; for plain text, use "text"`},
		{"", `{"topic":"A","text":{"a":1}}`, `"text" must be a string, not an object`},
		{"", `{"topic":"A","text":"a","data":"YQ=="}`, `"text" and "data" are mutually exclusive`},
		{"", `{"topic":"A","cost":"1"}`, `"cost" must be a 32-bit integer, not a string`},
		{"", `{"topic":"A","cost":1.5}`, `"cost" must be a 32-bit integer, not the number 1.5`},
		{"", `{"topic":"A","cost":1,"context":{"cost":"2"}}`, `"cost" is 1, but the context's entry "cost" is "2"`},
		{"", `{"topic":"A","context":{"k":1}}`, `"context" must be an object of strings, but it holds a number`},
		{"", `{"topic":"A","txt":"a"}`, `unknown field "txt"; did you mean "text"?`},
		{"", `{"topic":"A","subject":"B"}`, `"topic" and "subject" are mutually exclusive`},
		{"", `{"text":"a"}`, `the field "topic" is missing`},
		{"", `hello`, `it is not JSON`},
		{"", ``, `it is empty`},
		{"?topic=A", `hello`, `"topic" belongs in the JSON body`},
		{"/batch", `{"topic":"A","payloads":["a b"]}`, `must be an array of base64 strings; for plain text, use "texts"`},
		{"/batch", `{"topic":"A","payloads":[""],"texts":[""]}`, `mutually exclusive`},
	} {
		if got := post(bad[0], bad[1]); !strings.Contains(got, bad[2]) {
			t.Errorf("%s %s: got %q, want %q", bad[0], bad[1], got, bad[2])
		}
	}
	for _, good := range [][2]string{
		{"", `{"topic":"A","text":"grüß \"dich\"","cost":2}`},
		{"", `{"topic":"A","subject":"A","operation":"message","cost":1,"context":{"cost":"1"},"data":"YWdhaW4="}`},
		{"/batch", `{"topic":"A","texts":["dear"],"cost":5}`},
		{"/batch", `{"subject":"A","texts":["x",""]}`},
	} {
		if got := post(good[0], good[1]); got != "" {
			t.Errorf("%s: %s", good[1], got)
		}
	}
	if cost := a.expect(`grüß "dich"`).Header.Get("cost"); cost != "2" {
		t.Errorf("cost = %q, want 2", cost)
	}
	a.expect("again", "dear", "x", "")
	b.expect("again", "x", "")
}
