package cli

import (
	"os"
	"path/filepath"
	"testing"

	"floe/scripts/floetest/needs"
)

// bashrc makes floe print the words that it was called with.
const bashrc = `PS1='$ '
. /usr/share/bash-completion/bash_completion
floe() { if [[ $1 == __complete ]]; then floe-bin "$@"; else printf '<%s>' "$@"; echo; fi; }
source <(floe-bin completion bash)
`

// In a bash Tab goes on with commands, flags, topics, nodes, MEIDs and files; what is called then has the names as they are,
// and none of them is run.
func TestBashCompletes(t *testing.T) {
	needs.Time(t)
	if _, err := os.Stat("/usr/share/bash-completion/bash_completion"); err != nil {
		needs.Missing(t, "bash-completion, which scripts/install-deps installs")
	}
	_, address := start(t, "--id", "n1")
	for _, args := range [][]string{
		{"create", "News", "Weather", "odd name", "odd:colon", "net:one", "net:two", "eq=a", "it's $HOME", "pay $(touch ran) a", "pay $(touch ran) b", "münchen"},
		{"meid", "set", "10.0.0.1:38000", "gnb_001", "gnb:002", "cell_7"},
	} {
		if code, _, errs := runLive(address, args...); code != 0 {
			t.Fatal(args, errs)
		}
	}
	dir := t.TempDir()
	rc := filepath.Join(dir, "bashrc")
	if err := os.WriteFile(rc, []byte(bashrc), 0o600); err != nil {
		t.Fatal(err)
	}
	bash := sit(t, []string{"FLOE_ADDR=" + address, "TERM=dumb", "INPUTRC=/dev/null", "HOME=" + dir, "LC_ALL=C.UTF-8"}, "bash", "--rcfile", rc, "-i")
	bash.sees(`\$ $`)
	bash.types("cd\r")
	bash.sees(`\n\$ $`)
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
		bash.types("floe " + c.keys + "\r")
		bash.sees(`\n` + c.seen + `\r\n\$ $`)
	}
	bash.types("floe meid owner gnb\t\t")
	bash.sees(`\ngnb:002 +gnb_001 +\r\n\$ floe meid owner gnb$`)
	bash.types("\x03")
	bash.sees(`\n\$ $`)
	bash.types("floe pub net:\t\t")
	bash.sees(`\none +two +\r\n`)
	if _, err := os.Stat(filepath.Join(dir, "ran")); err == nil {
		t.Error("a topic's name was run")
	}
}
