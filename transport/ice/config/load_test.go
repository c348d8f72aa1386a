package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	entry     = "IceBox.Service.IceStorm=IceStormService,37:createIceStorm"
	listeners = "IceStorm.TopicManager.Endpoints=tcp -p 1\nIceStorm.Publish.Endpoints=tcp -p 2\n"
)

// load writes the files f0, f1, ... and loads the first.
func load(t *testing.T, args []string, files ...string) (*Plan, error) {
	dir := t.TempDir()
	for i, text := range files {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint("f", i)), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Load(Input{Args: args, Files: filepath.Join(dir, "f0")})
}

func TestLoadFollowsIcePrecedence(t *testing.T) {
	const no, yes = "IceStorm.InstanceName=no\n", "IceStorm.InstanceName=yes\n"
	for name, tt := range map[string]struct{ args, files []string }{
		"later line":        {nil, []string{no + yes}},
		"line without =":    {nil, []string{yes + "IceStorm.InstanceName"}},
		"later file":        {nil, []string{entry + " --Ice.Config='f1, f2'", no, yes}},
		"entry argument":    {nil, []string{entry + ` "--IceStorm.InstanceName=yes" --Ice.Config=f1`, no}},
		"process argument":  {[]string{"--IceStorm.InstanceName=yes"}, []string{entry + " --Ice.Config=f1 --" + no, no}},
		"inherited":         {nil, []string{entry + " --Ice.Config=f1\nIceBox.InheritProperties=1\n" + yes, listeners}},
		"file names itself": {nil, []string{entry + " --Ice.Config=f0\n" + yes}},
		"dotted service":    {nil, []string{"A.B.TopicManager.Endpoints=tcp\nA.B.InstanceName=yes\n" + no}},
		"service Floe":      {nil, []string{"Floe.TopicManager.Endpoints=tcp\nFloe.InstanceName=yes"}},
		"prefix of Ice 3.8": {nil, []string{"IceBox.Service.Bus=IceStormService,38:createIceStorm\n" + yes}},
		"as editors save":   {nil, []string{"\ufeff# S\xfcd\x00\r IceStorm.InstanceName = yes # \xe9\r"}},
	} {
		plan, err := load(t, tt.args, tt.files...)
		if err != nil || plan.Err() != nil || plan.Services[0].Instance != "yes" {
			t.Errorf("%s: error %v, plan %+v, want a valid plan with instance \"yes\"", name, err, plan)
		}
	}
}

func TestPropertiesThatAreNotInheritedGetAWarning(t *testing.T) {
	plan, err := load(t, nil, "IceSSL.VerifyPeer=0\n"+entry+" --Ice.Config=f1", listeners+"IceSSL.CAs=ca.pem")
	if err != nil || plan.Services[0].SSL.VerifyPeer != 2 || !plan.Entries[0].Warn {
		t.Errorf("error %v, plan %+v, want VerifyPeer 2 and a warning", err, plan)
	}
}

func TestLoadRejectsInvalidFiles(t *testing.T) {
	for text, want := range map[string]string{
		"":                              "empty",
		"\ufeff# nothing\r\n":           "empty",
		"=x":                            "line 1",
		"<icegrid/>":                    "XML",
		"I\x00c\x00e\x00":               "binary data",
		"Ice.Trace.Network=1":           "no IceStorm service",
		"IceStorm.TopicManager.Proxy=x": "no IceStorm service",
		entry + " --Ice.Config=absent":  "absent: no such file",
		entry + " '":                    "unmatched quote",
	} {
		if _, err := load(t, nil, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

var verdicts = map[Verdict][]string{
	Honoured:    {"IceSSL.VerifyPeer=1", "IceSSL.Protocols=TLSv1_2,tls1_3", "Ice.MessageSizeMax=-1", "IceStorm.Publish.ProxyOptions=-o -s", "IceMX.Metrics.V.Accept.id=a"},
	Irrelevant:  {"IceSSL.RevocationCheck=0", "IceStorm.Publish.ThreadPool.Size=4", "App.Colour=red", "IceStorm.Nodes.0=n:tcp"},
	Unsupported: {"IceStorm.Flush.Timeou=5", "icessl.verifypeer=2", "IceStorm.Flush.Timeout=-1", "Ice.ACM.Timeout=soon", "Ice.ServerIdleTime=9", "no equals sign"},
	Refused: {
		"IceSSL.Ciphers=HIGH", "IceSSL.RevocationCheck=1", "IceSSL.VerifyPeer=3", "IceSSL.TrustOnly=CN", "IceSSL.Protocols=tls1_0",
		"IceStorm.Publish.AllowedOrigins=a", "Ice.Default.Router=r:tcp", "Ice.ChangeUser=no-such-user", "Ice.MessageSizeMax=lots",
		"IceStorm.Publish.Endpoints=tcp -x", "IceStorm.Publish.Endpoints=tcp:bt", "Ice.Admin.Endpoints=:", "Ice.Default.EncodingVersion=2",
	},
}

func TestLoadAssignsExpectedVerdicts(t *testing.T) {
	for want, lines := range verdicts {
		for _, line := range lines {
			plan, err := load(t, nil, listeners+line)
			if err != nil {
				t.Fatal(err)
			}
			if e := plan.Entries[2]; e.Verdict != want || want == Unsupported && !e.Warn || (plan.Err() != nil) != (want == Refused) {
				t.Errorf("%s: %+v, want %s", line, e, want)
			}
		}
	}
}

func TestAdminObjectHidesSecrets(t *testing.T) {
	text := entry + " --IceSSL.Password=sesame\n" + listeners + "Floe.JoinToken=sesame\nApp.DB=pg://me:sesame@db\nIce.Admin.Endpoints=tcp\n"
	plan, err := load(t, nil, text)
	if err != nil {
		t.Fatal(err)
	}
	if shown := fmt.Sprint(plan.Admin.Config); strings.Contains(shown, "sesame") || !strings.Contains(shown, "tcp -p 2") {
		t.Errorf("the admin object shows %s", shown)
	}
	if plan, err = load(t, []string{"--Ice.Admin.Enabled=0"}, text); err != nil || plan.Admin != nil {
		t.Errorf("with Ice.Admin.Enabled=0: error %v, plan %+v, want no admin object", err, plan)
	}
}

func FuzzLoad(f *testing.F) {
	for _, lines := range verdicts {
		f.Add(entry + "\nIceStorm.NodeId=0\nIceStorm.Node.Endpoints=tcp\n" + listeners + strings.Join(lines, "\n"))
	}
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(text, "Config") {
			t.Skip("it would read other files")
		}
		plan, err := load(t, nil, text)
		if err == nil && slices.ContainsFunc(plan.Entries, func(e *Entry) bool { return e.Verdict == "" || e.Reason == "" }) {
			t.Error("an entry has no verdict")
		}
	})
}
