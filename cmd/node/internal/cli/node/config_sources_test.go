package node

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
)

func TestFlagOverridesEnvironmentOverridesFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "floe.toml")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	tests := []struct {
		name string
		file string
		env  map[string]string
		args []string
		want string // expected value of --queue-bytes
		bad  string // expected part of the error
	}{
		{name: "default", want: "off"},
		{name: "file", file: `queue-bytes = "1MiB"`, want: "1MiB"},
		{name: "number in the file", file: `queue-bytes = 70000`, want: "70000"},
		{name: "environment over file", file: `queue-bytes = "1MiB"`, env: map[string]string{"FLOE_QUEUE_BYTES": "2MiB"}, want: "2MiB"},
		{name: "flag over both", file: `queue-bytes = "1MiB"`, env: map[string]string{"FLOE_QUEUE_BYTES": "2MiB"}, args: []string{"--queue-bytes", "3MiB"}, want: "3MiB"},
		{name: "keys of other commands are known", file: "addr = \"h:1\"\nqueue-bytes = 5", want: "5"},
		{name: "unknown key", file: `queue-byte = 5`, bad: `unknown key "queue-byte"`},
		{name: "table", file: "[queue]\nbytes = 5", bad: `unknown key "queue"`},
		{name: "not valid TOML", file: `queue-bytes = `, bad: "--config"},
		{name: "bad value in the file", file: `queue-bytes = "x"`, bad: "key queue-bytes in"},
		{name: "float in the file", file: `queue-bytes = 1.5`, bad: "not a valid setting"},
		{name: "bad value in the environment", env: map[string]string{"FLOE_QUEUE_BYTES": "x"}, bad: "FLOE_QUEUE_BYTES in the environment"},
		{name: "empty in the environment", env: map[string]string{"FLOE_QUEUE_BYTES": ""}, bad: "FLOE_QUEUE_BYTES in the environment"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var got string
			root := settingsRoot(command.Process{Env: func(name string) (string, bool) { v, ok := tt.env[name]; return v, ok }})
			cmd, _, err := root.Find([]string{"start"})
			if err != nil {
				t.Fatal(err)
			}
			if tt.file != "" {
				write(tt.file)
				tt.args = append(tt.args, "--config", file)
			}
			if err := cmd.ParseFlags(tt.args); err != nil {
				t.Fatal(err)
			}
			err = cmd.PreRunE(cmd, nil)
			got = cmd.Flag("queue-bytes").Value.String()
			switch {
			case tt.bad == "" && (err != nil || got != tt.want):
				t.Errorf("got %q, %v, want %q", got, err, tt.want)
			case tt.bad != "" && (err == nil || !strings.Contains(err.Error(), tt.bad) || command.ExitCode(err) != 2):
				t.Errorf("got %v, want a usage error with %q", err, tt.bad)
			}
		})
	}
}

// Unknown FLOE_ variables are reported, except for those that Kubernetes sets.
func TestUnknownEnvironmentVariablesAreReported(t *testing.T) {
	environ := []string{"FLOE_ADDR=x", "FLOE_CONFIG=x", "FLOE_TOKEN=x", "FLOE_GOSSIP_KEY=x", "FLOE_SEED_RT=x", "FLOE_QUEUE_EVENTS=1", "FLOE_TLS_CA=x", "FLOEX=1", "PATH=x",
		"FLOE_SERVICE_HOST=h", "FLOE_SERVICE_PORT=1", "FLOE_SERVICE_PORT_HTTP=1", "FLOE_PORT=tcp://h:1", "FLOE_PORT_7480_TCP=x", "FLOE_PORT_7480_TCP_ADDR=h", "FLOE_DATA_SERVICE_HOST=h"}
	if names, _ := unknownEnv(clitest.Process(environ...)); len(names) > 0 {
		t.Errorf("unknownEnv = %q, want none", names)
	}
	names, near := unknownEnv(clitest.Process("FLOE_SOMETHING_ELSE=1", "FLOE_QUEUE_EVENT=5", "FLOE_ADR=x"))
	if want := []string{"FLOE_ADR", "FLOE_QUEUE_EVENT", "FLOE_SOMETHING_ELSE"}; !slices.Equal(names, want) || near[0] != "; did you mean FLOE_ADDR?" || near[1] != "; did you mean FLOE_QUEUE_EVENTS?" || near[2] != "" {
		t.Errorf("got %q, %q", names, near)
	}
	_, _, errs := clitest.RunCancelled(t, map[string]string{"FLOE_ADR": "h:1", "FLOE_SOMETHING_ELSE": "1"}, "topics")
	if want := "warning: FLOE_ADR: ignoring an unknown environment variable; did you mean FLOE_ADDR?\n"; !strings.HasPrefix(errs, want) || strings.Contains(errs, "SOMETHING") {
		t.Errorf("got %q", errs)
	}
	args := append([]string{"start", "--data", t.TempDir()}, clitest.FreePorts...)
	_, _, errs = clitest.RunCancelled(t, map[string]string{"FLOE_QUEUE_EVENT": "5", "FLOE_SOMETHING_ELSE": "1"}, args...)
	if !strings.Contains(errs, "ignoring an unknown environment variable; did you mean FLOE_QUEUE_EVENTS?: name=FLOE_QUEUE_EVENT") || !strings.Contains(errs, "name=FLOE_SOMETHING_ELSE") {
		t.Errorf("the log of a start: %s", errs)
	}
}

func TestConfigListsAndEnvironmentAliasesSetFlags(t *testing.T) {
	file := filepath.Join(t.TempDir(), "floe.toml")
	if err := os.WriteFile(file, []byte("join = [\"a:1\", \"b:2\"]\nnon-voter = true\ninsecure = [\"peer\", \"http\"]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	root := settingsRoot(command.Process{Env: func(name string) (string, bool) {
		return map[string]string{"FLOE_SEED_RT": "routes", "FLOE_CONFIG": file}[name], name == "FLOE_SEED_RT" || name == "FLOE_CONFIG"
	}})
	cmd, _, err := root.Find([]string{"start"})
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.PreRunE(cmd, nil); err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for _, name := range []string{"join", "non-voter", "insecure", "seed-routes"} {
		got[name] = cmd.Flag(name).Value.String()
	}
	if d := cmp.Diff(map[string]string{"join": "a:1,b:2", "non-voter": "true", "insecure": "peer,http", "seed-routes": "routes"}, got); d != "" {
		t.Error(d)
	}
}

// settingsRoot returns floe start and floe status, which only load their settings.
func settingsRoot(std command.Process) *cobra.Command {
	std.Commands = clitest.Process().Commands
	root := &cobra.Command{Use: "floe"}
	AddConfigFlag(root.PersistentFlags())
	for _, c := range std.Commands() {
		if c.Path() == "start" || c.Path() == "status" {
			cmd := &cobra.Command{Use: c.Name, PreRunE: func(cmd *cobra.Command, _ []string) error { return LoadSettings(cmd, std) }}
			c.AddFlags(cmd.Flags(), true)
			root.AddCommand(cmd)
		}
	}
	return root
}
