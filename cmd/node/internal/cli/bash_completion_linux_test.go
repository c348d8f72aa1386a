package cli

import (
	"os"
	"path/filepath"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

// bashrc makes floe print the words that it was called with.
const bashrc = `PS1='$ '
. /usr/share/bash-completion/bash_completion
floe() { if [[ $1 == __complete ]]; then floe-bin "$@"; else printf '<%s>' "$@"; echo; fi; }
source <(floe-bin completion bash)
`

// Completed names must reach floe unchanged, and bash must never execute any part of a name.
func TestBashCompletionQuotesNames(t *testing.T) {
	needs.Time(t)
	if _, err := os.Stat("/usr/share/bash-completion/bash_completion"); err != nil {
		needs.Missing(t, "bash-completion, which scripts/install-deps installs")
	}
	_, address := clitest.StartNode(t, "--id", "n1")
	for _, args := range [][]string{
		{"create", "News", "Weather", "odd name", "odd:colon", "net:one", "net:two", "eq=a", "it's $HOME", "pay $(touch ran) a", "pay $(touch ran) b", "münchen"},
		{"meid", "set", "10.0.0.1:38000", "gnb_001", "gnb:002", "cell_7"},
	} {
		clitest.MustRun(t, address, args...)
	}
	dir := t.TempDir()
	rc := filepath.Join(dir, "bashrc")
	if err := os.WriteFile(rc, []byte(bashrc), 0o600); err != nil {
		t.Fatal(err)
	}
	bash := clitest.StartOnPTY(t, []string{"FLOE_ADDR=" + address, "FLOE_TIMEOUT=" + floetest.Patience.String(), "TERM=dumb", "INPUTRC=/dev/null", "HOME=" + dir, "LC_ALL=C.UTF-8"}, "bash", "--rcfile", rc, "-i")
	bash.Expect(`\$ $`)
	bash.Send("cd\r")
	bash.Expect(`\n\$ $`)
	for _, c := range []struct{ keys, seen string }{
		{"topi\t", "<topics>"},
		{"topics --st\t", "<topics><--stale>"},
		{"graph --format m\t", "<graph><--format><mermaid>"},
		{"remove \t", "<remove><n1>"},
		{"pub N\t", "<pub><News>"},
		{"pub odd\\ \t", "<pub><odd name>"},
		{"link odd\\ name W\t", "<link><odd name><Weather>"},
		{"link \"odd name\" W\t", "<link><odd name><Weather>"},
		{"pub odd:\t", "<pub><odd:colon>"},
		{"link net:one net:t\t", "<link><net:one><net:two>"},
		{"link odd:c\todd\\ \t", "<link><odd:colon><odd name>"},
		{"pub eq\t", "<pub><eq=a>"},
		{"restore bash\t", "<restore><bashrc>"},
		{"routes load --if-version 1 bash\t", "<routes><load><--if-version><1><bashrc>"},
		{"settings log-level d\t", "<settings><log-level><debug>"},
		{"pub it\t", `<pub><it's \$HOME>`},
		{"pub mü\t", "<pub><münchen>"},
		{"pub pa\tb\t", `<pub><pay \$\(touch ran\) b>`},
		{"meid owner gnb:\t", "<meid><owner><gnb:002>"},
		{"trace message --meid=c\t", "<trace><message><--meid=cell_7>"},
	} {
		bash.Send("floe " + c.keys + "\r")
		bash.Expect(`\n` + c.seen + `\r\n\$ $`)
	}
	bash.Send("floe meid owner gnb\t\t")
	bash.Expect(`\ngnb:002 +gnb_001 +\r\n\$ floe meid owner gnb$`)
	bash.Send("\x15\r") // not Ctrl-C, which bash can lose if it arrives just after a list of completions
	bash.Expect(`\n\$ $`)
	bash.Send("floe pub net:\t\t")
	bash.Expect(`\none +two +\r\n`)
	if _, err := os.Stat(filepath.Join(dir, "ran")); err == nil {
		t.Error("bash executed a part of a topic name")
	}
}
