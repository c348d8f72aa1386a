package doctest_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"floe/scripts/floetest"
	"floe/transport/http/api"
)

// callFailed calls the endpoints for failed events, on a node that finds two such events at its start.
func (a *apiChecker) callFailed() {
	const line = `{"topic":"A","subscriber":"nobody","text":"hello"}` + "\n"
	n := floetest.StartNode(a.t, "n1")
	n.Must("create", "A")
	n.Must("policy", "set", "A", "--durable")
	subscribe(a.t, n, "A")
	n.Stop()
	dir := filepath.Join(n.Dir, "spool", "failed")
	err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, "A.jsonl"), []byte(line+line), 0o600))
	if err != nil {
		a.t.Fatal(err)
	}
	n.Start()
	n.WaitReady()
	do := func(method, path string) string { return a.call(apiRequest{method: method, url: n.HTTP() + path}) }
	var list api.FailedList
	err = json.Unmarshal([]byte(do("GET", "/v1/failed?topic=A&receiver=nobody")), &list)
	if err != nil || len(list.Files) != 1 {
		a.t.Fatalf("listed %+v, %v", list, err)
	}
	first := func(lines int) string {
		return fmt.Sprintf("?node=n1&topic=A&id=%s&to=%d", list.Files[0].ID, lines*len(line))
	}
	do("GET", "/v1/failed/events"+first(2)+"&from=0")
	do("POST", "/v1/failed/replay"+first(1))
	do("DELETE", "/v1/failed"+first(2))
}
