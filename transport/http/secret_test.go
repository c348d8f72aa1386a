package http_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/topics/access"
	floehttp "floe/transport/http"
)

var leakedSecret = "floe-" + strings.Repeat("Ab-_", 10) + "xyz"

func TestSecretInPlaceOfANameIsRefusedBeforeAnyLog(t *testing.T) {
	var audit strings.Builder
	w, _, _ := teamFixture(t, func(c *floehttp.Config) { c.Audit = hclog.New(&hclog.LoggerOptions{Output: &audit}) })
	w.group.Must(fsm.SetToken{Token: fsm.Token{Name: "ci", Role: fsm.RoleRead, Hash: fsm.HashToken(leakedSecret)}})
	before := w.group.View().Index

	for secret, want := range map[string]string{
		leakedSecret:                           "a secret of the token ci, and it stays valid",
		leakedSecret + "\r":                    "a secret of the token ci, and it stays valid",
		"token:" + leakedSecret:                "a secret of the token ci, and it stays valid",
		"FLOE_TOKEN=" + leakedSecret:           "a secret of the token ci, and it stays valid",
		"floe-join-" + strings.Repeat("Q", 43): "no token has that secret",
	} {
		for _, request := range []string{
			"DELETE /v1/tokens?name=" + url.QueryEscape(secret),
			"DELETE /v1/tokens/secrets?name=" + url.QueryEscape(secret),
			"DELETE /v1/access?who=token:" + url.QueryEscape(secret),
			fmt.Sprintf(`POST /v1/tokens {"name":%q,"role":"read"}`, secret),
			fmt.Sprintf(`POST /v1/tokens/secrets {"name":%q}`, secret),
			fmt.Sprintf(`POST /v1/access {"who":%q}`, "token:"+secret),
		} {
			if got := w.withToken(t, "root", request); !strings.Contains(got, want) || strings.Contains(got, "floe-") {
				t.Errorf("%s: %s", request, got)
			}
		}
	}

	w.withToken(t, "root", fmt.Sprintf(`POST /v1/remove {"id":%q}`, leakedSecret))
	if !strings.Contains(audit.String(), "(a secret)") {
		t.Errorf("the audit log lacks the call:\n%s", &audit)
	}

	const gossipKey = "YmJiYmJiYmJiYmJiYmJiYg=="
	for _, do := range []string{"use", "remove"} {
		request := fmt.Sprintf(`POST /v1/keys {"do":%q,"id":%q}`, do, gossipKey)
		if got := w.withToken(t, "root", request); !strings.Contains(got, "too long for the id") {
			t.Errorf("%s: %s", request, got)
		}
	}

	if w.group.View().Index != before || strings.Contains(audit.String(), "floe-") || strings.Contains(audit.String(), gossipKey) {
		t.Errorf("the log has grown from %d to %d; the audit log:\n%s", before, w.group.View().Index, &audit)
	}
}

func TestNameThatOnlyResemblesASecretPasses(t *testing.T) {
	w, _, _ := teamFixture(t)
	granted := "floe-" + strings.Repeat("G", 43)
	w.group.Must(tokenNamed(leakedSecret, fsm.RoleRead), fsm.ChangeAccess{Set: []access.Grant{{Who: access.Token(granted)}}})

	for _, request := range []string{
		"DELETE /v1/tokens?name=" + leakedSecret,
		"DELETE /v1/access?who=token:" + granted,
		fmt.Sprintf(`POST /v1/tokens {"name":%q,"role":"read"}`, strings.ToLower(leakedSecret)),
		fmt.Sprintf(`POST /v1/tokens {"name":%q,"role":"read"}`, leakedSecret+"s"),
	} {
		if got := w.withToken(t, "root", request); !strings.HasPrefix(got, "20") {
			t.Errorf("%s: %s", request, got)
		}
	}
}
