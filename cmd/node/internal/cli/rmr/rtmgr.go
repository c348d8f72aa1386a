package rmr

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"floe/cmd/node/internal/cli/command"
	"floe/transport/resolve"
	"floe/transport/textfile"
)

// ReadRtmgr returns the contents of a file or, for a URL, the getdebuginfo response of a running rtmgr.
func ReadRtmgr(ctx context.Context, s *command.Session, from string) (string, error) {
	if !strings.HasPrefix(from, "http://") && !strings.HasPrefix(from, "https://") {
		text, err := s.ReadFile(from, importLimit)
		return string(textfile.Printable([]byte(text))), err
	}
	at, err := url.Parse(from)
	if err != nil {
		return "", command.Usagef("%v", err)
	}
	if strings.Trim(at.Path, "/") == "" {
		at.Path = "/ric/v1/getdebuginfo"
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, at.String(), nil)
	if err != nil {
		return "", err
	}
	response, err := resolve.HTTPClient().Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	b, err := io.ReadAll(io.LimitReader(response.Body, importLimit+1))
	switch {
	case err != nil:
		return "", fmt.Errorf("%s: %w", at, err)
	case response.StatusCode != http.StatusOK:
		return "", fmt.Errorf("%s responded with %s", at, response.Status)
	case len(b) > importLimit:
		return "", fmt.Errorf("%s: more than %d bytes", at, importLimit)
	}
	return string(b), nil
}

// importLimit is the size limit of an rtmgr configuration or response, in bytes.
const importLimit = 16 << 20
