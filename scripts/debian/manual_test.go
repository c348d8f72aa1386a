package debian

import (
	"os"
	"path/filepath"
	"strings"
)

// followManual runs the commands of the manual's Debian section as printed. The first builds the package, so it runs on
// the host. The others run in root's home directory, which the user floe cannot read.
func followManual(c *container) {
	page, err := os.ReadFile("../../docs/start/install.md")
	if err != nil {
		c.t.Fatal(err)
	}
	_, block, found := strings.Cut(string(page), "<!-- run by TestPackage -->\n```sh\n")
	if !found {
		c.t.Fatal("install.md has no commands for this test")
	}
	block, _, _ = strings.Cut(block, "\n```")
	commands := strings.Split(block, "\n")

	printed := strings.Split(strings.TrimSpace(run(c.t, "env", "-C", "../..", "sh", "-c", commands[0])), "\n")
	deb := filepath.Join("out/package", filepath.Base(printed[len(printed)-1]))
	c.must("mkdir", "-p", "/root/out/package")
	c.put(filepath.Join("../..", deb), filepath.Join("root", deb))
	for _, command := range commands[1:] {
		if strings.HasPrefix(command, "systemctl enable") && c.pid() != "0" {
			c.t.Error("installing started the node")
		}
		c.must("env", "-C", "/root", "HOME=/root", "sh", "-c", command)
	}
}
