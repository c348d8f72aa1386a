package apply_test

import (
	"strings"
	"testing"

	"floe/scripts/floetest/apitest"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

func TestCommandThatACommentJoinsToALaterLineIsRefused(t *testing.T) {
	for text, refused := range map[string]bool{
		"create A // fire\naccess default deny":      true,
		"create A // fire\n// more\n'B'":             true,
		"link A B // cost\n5":                        true,
		"create A /* fire\n*/ access default deny":   true,
		"create A /* fire\n*/ B /* too */ policy":    false,
		"// first\ncreate A; // fire\ncreate B C":    false,
		"create A // fire\n\ncreate B \\\n C // end": false,
	} {
		_, err := floehttp.CheckFiles(api.ApplyFiles{Files: []api.File{api.NewFile("f", text)}})
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "a comment joins") {
			t.Errorf("%q: got %v, want refused = %t", text, err, refused)
		}
	}
}

func TestHashCommentAfterCreateIsRefused(t *testing.T) {
	for text, refused := range map[string]bool{
		"create A # note": true, "create A #note": true, "create # A B": true, "create A link # note": true,
		"create #exported": false, "create A '#' C#": false,
	} {
		_, err := floehttp.CheckFiles(apitest.Files("f", text))
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "# starts no comment") {
			t.Errorf("%q: got %v, want refused = %t", text, err, refused)
		}
	}
}
