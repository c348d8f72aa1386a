package deploy

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"floe/scripts/floetest/needs"
)

// image is the configuration of the image under test, with the paths of its layers.
type image struct {
	User                 string
	Env, Entrypoint, Cmd []string
	name                 string
	layers               []string
}

// loadImage follows the OCI index to the image for this architecture, and checks that Docker's manifest.json refers to
// the same image.
func loadImage(t *testing.T) image {
	t.Helper()
	dir := t.TempDir()
	archive, err := imageArchive()
	must(t, err)
	run(t, "tar", "-xf", archive, "-C", dir)
	type descriptor struct {
		Digest      string
		Platform    struct{ Architecture string }
		Annotations map[string]string
	}
	blob := func(d descriptor) string { return "blobs/" + strings.Replace(d.Digest, ":", "/", 1) }
	decode := func(name string, into any) { must(t, json.Unmarshal([]byte(read(t, dir, name)), into)) }
	var top, platforms, manifest struct {
		Manifests, Layers []descriptor
		Config            descriptor
	}
	decode("index.json", &top)
	decode(blob(top.Manifests[0]), &platforms)
	if got := platforms.Manifests[0].Platform.Architecture; got != runtime.GOARCH {
		t.Fatalf("architecture of the first image = %s, want %s", got, runtime.GOARCH)
	}
	decode(blob(platforms.Manifests[0]), &manifest)
	var file struct{ Config image }
	decode(blob(manifest.Config), &file)
	i := file.Config
	i.name = top.Manifests[0].Annotations["org.opencontainers.image.ref.name"]
	var docker []struct {
		Config           string
		RepoTags, Layers []string
	}
	decode("manifest.json", &docker)
	for n, layer := range manifest.Layers {
		if d := docker[0]; d.Config != blob(manifest.Config) || d.Layers[n] != blob(layer) || !slices.Contains(d.RepoTags, i.name) {
			t.Fatalf("Docker would load another image: %+v", d)
		}
		i.layers = append(i.layers, filepath.Join(dir, blob(layer)))
	}
	return i
}

func (i image) unpack(t *testing.T, dir string) string {
	t.Helper()
	for _, layer := range i.layers {
		run(t, "tar", "--numeric-owner", "-xf", layer, "-C", dir)
	}
	return dir
}

func TestDockerfileMatchesTheImage(t *testing.T) {
	needs.Soak(t, "image")
	i, lines := loadImage(t), strings.Split(read(t, "Dockerfile"), "\n")
	for _, want := range []string{
		"USER " + i.User, "ENV " + strings.Join(i.Env, " "), fmt.Sprintf("ENTRYPOINT %q", i.Entrypoint), fmt.Sprintf("CMD %q", i.Cmd),
	} {
		if !slices.Contains(lines, want) {
			t.Errorf("the Dockerfile lacks %s", want)
		}
	}
}
