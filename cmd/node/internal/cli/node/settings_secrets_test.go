package node

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestFlagsOfANodeHideItsSecrets(t *testing.T) {
	flags := pflag.NewFlagSet("start", pflag.ContinueOnError)
	startFlags(flags)
	if err := flags.Parse([]string{"--join-token", "hunter1", "--ice-property", "IceSSL.Password=a,hunter2=b"}); err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint((&liveSettings{flags: flags}).withoutSecrets())
	if strings.Contains(got, "hunter") || !strings.Contains(got, "IceSSL.Password") || !strings.Contains(got, "{timing lan}") {
		t.Errorf("flags = %s", got)
	}
}
