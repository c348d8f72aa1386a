package deploy

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

// oldRelease is the commit of v0.16.0, whose chart and image must upgrade.
const oldRelease = "2c0695ee"

// kubernetesFiles returns the path of a file that prepareKubernetesFiles has made.
func kubernetesFiles(name string) string {
	return filepath.Join(os.Getenv("FLOE_TEST_KUBERNETES_FILES"), name)
}

// prepareKubernetesFiles builds the image under test, and makes:
//
//	old/       the source of oldRelease
//	old.tar    an image with its binary, or with that in FLOE_TEST_OLD_BINARY
//	tools.tar  an image with floe, a shell, the Ice client, curl and nft, all taken from this machine
//	bin/floe   the binary under test
func prepareKubernetesFiles(t *testing.T) {
	t.Helper()
	needs.Commit(t, oldRelease)
	needs.Tool(t, "kubectl")
	run(t, "../helm", "version") // installs it if necessary
	archive, err := imageArchive()
	must(t, err)
	t.Setenv("FLOE_TEST_IMAGE", archive)
	t.Setenv("FLOE_TEST_KUBERNETES_FILES", t.TempDir())
	current := loadImage(t)
	current.unpack(t, kubernetesFiles(""))

	source, old := kubernetesFiles("old"), t.TempDir()
	must(t, os.Mkdir(source, 0o755))
	run(t, "git", "-C", "../..", "archive", "-o", source+".source", oldRelease)
	run(t, "tar", "-xf", source+".source", "-C", source)
	if binary := os.Getenv("FLOE_TEST_OLD_BINARY"); binary != "" {
		run(t, "install", "-D", binary, old+"/bin/floe")
	} else {
		run(t, "env", "CGO_ENABLED=0", "go", "build", "-C", source, "-buildvcs=false", "-trimpath",
			"-o", old+"/bin/floe", "./cmd/node")
	}
	packImage(t, old, "old", current)

	tools := t.TempDir()
	programs := []string{kubernetesFiles("bin/floe"), peers.Program(t)}
	for _, name := range []string{"bash", "sleep", "curl", "nft"} {
		programs = append(programs, needs.Tool(t, name))
	}
	libraries := map[string]bool{}
	for _, program := range programs {
		run(t, "install", "-D", program, filepath.Join(tools, "bin", filepath.Base(program)))
		listing, _ := exec.Command("ldd", program).Output() // fails for a static binary
		for _, match := range regexp.MustCompile(`(/\S+) \(0x`).FindAllStringSubmatch(string(listing), -1) {
			libraries[match[1]] = true
		}
	}
	for library := range libraries {
		run(t, "install", "-D", library, filepath.Join(tools, library))
	}
	config := image{User: current.User, Env: []string{"PATH=/bin"}, Cmd: []string{"sleep", "infinity"}}
	packImage(t, tools, "tools", config)
}

// packImage writes NAME.tar, a Docker archive of the image localhost/NAME:latest with the files below root.
func packImage(t *testing.T, root, name string, config image) {
	t.Helper()
	dir := t.TempDir()
	run(t, "tar", "--owner=0", "--group=0", "--mode=a+rX", "-cf", dir+"/layer.tar", "-C", root, ".")
	save := func(file string, value any) {
		text, err := json.Marshal(value)
		must(t, err)
		write(t, dir, file, string(text))
	}
	digest := fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(read(t, dir, "layer.tar"))))
	save("config.json", map[string]any{
		"architecture": runtime.GOARCH, "os": "linux", "config": config,
		"rootfs": map[string]any{"type": "layers", "diff_ids": []string{digest}},
	})
	save("manifest.json", []map[string]any{{
		"Config": "config.json", "RepoTags": []string{"localhost/" + name + ":latest"}, "Layers": []string{"layer.tar"},
	}})
	run(t, "tar", "-cf", kubernetesFiles(name+".tar"), "-C", dir, "manifest.json", "config.json", "layer.tar")
}

// testImage is an archive, in skopeo's notation, with the name of its image and the names that pods pull it by.
type testImage struct {
	source, name string
	targets      []string
}

func testImages(t *testing.T) []testImage {
	return []testImage{
		{"oci-archive:" + os.Getenv("FLOE_TEST_IMAGE"), loadImage(t).name, []string{"floe:1", "floe:2"}},
		{"docker-archive:" + kubernetesFiles("old.tar"), "localhost/old:latest", []string{"floe:old"}},
		{"docker-archive:" + kubernetesFiles("tools.tar"), "localhost/tools:latest", []string{"tools:1"}},
	}
}

// load imports the image into the containerd of a machine.
func (i testImage) load(t *testing.T, m *machine, registry string) {
	t.Helper()
	_, archive, _ := strings.Cut(i.source, ":")
	m.ctr(t, "images", "import", archive)
	for _, target := range i.targets {
		m.ctr(t, "images", "tag", i.name, registry+"/"+target)
	}
}

func (i testImage) push(t *testing.T, registry string) {
	t.Helper()
	for _, target := range i.targets {
		run(t, needs.Tool(t, "skopeo"), "copy", "--all", i.source, "docker://"+registry+"/"+target)
	}
}
