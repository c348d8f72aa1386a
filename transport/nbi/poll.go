package nbi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
)

// get fetches url and returns the body. Any status other than 200 is an error.
func (s *Sources) get(ctx context.Context, url string) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Accept", "application/json")
	resp, err := s.config.Client.Do(r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxBody+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: the response is truncated: %w", url, err)
	case resp.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("%s responded with %s", url, resp.Status)
	case len(text) > maxBody:
		return nil, fmt.Errorf("%s responded with more than %d bytes", url, maxBody)
	}
	return text, nil
}

// hook is the request that registers a web hook with appmgr. It must be sent periodically, because appmgr drops a hook
// that it could not reach. Repeating the request is safe, because appmgr recognizes a hook with the same target and
// events.
type hook struct {
	Data hookData `json:"data"`
}

type hookData struct {
	TargetURL  string `json:"targetUrl"`
	EventType  string `json:"eventType"`
	MaxRetries int    `json:"maxRetries"`
	RetryTimer int    `json:"retryTimer"` // seconds
}

func (s *Sources) registerHook(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, s.config.Timeout)
	defer cancel()
	text, err := json.Marshal(hook{hookData{TargetURL: s.config.URLs.Target, EventType: "all", MaxRetries: 5, RetryTimer: 10}})
	if err != nil {
		return false, err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, s.config.URLs.Hooks, bytes.NewReader(text))
	if err != nil {
		return false, err
	}
	r.Header.Set("Content-Type", "application/json")
	resp, err := s.config.Client.Do(r)
	if err != nil {
		return false, err
	}
	defer resp.Body.Close()
	if resp.StatusCode < 200 || resp.StatusCode > 299 {
		return false, fmt.Errorf("%s responded with %s", s.config.URLs.Hooks, resp.Status)
	}
	_, _ = io.Copy(io.Discard, io.LimitReader(resp.Body, maxBody)) // allows connection reuse
	return false, nil
}
