package client_test

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/transport/http/client"
)

func TestPlanOfForgetAppIsUnsupportedAndSendsNothing(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		address := serve(t, func(_ http.ResponseWriter, r *http.Request) { t.Errorf("request for %s", r.URL) })
		_, err := newClient(t, time.Second, address).Plan(func(c *client.Client) error {
			_, err := c.ForgetApp(t.Context(), "x:1", false)
			return err
		})
		if !errors.Is(err, errors.ErrUnsupported) {
			t.Error(err)
		}
	})
}
