package main

import (
	"archive/tar"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// writeArchive writes an OCI image layout with one multi-platform image as a tar file.
func writeArchive(file, tag string, images []v1.Image) error {
	var platforms v1.ImageIndex = empty.Index
	for _, image := range images {
		config, err := image.ConfigFile()
		if err != nil {
			return err
		}
		platforms = mutate.AppendManifests(platforms, mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: config.Platform()}})
	}
	dir, err := os.MkdirTemp("", "floe-image")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	names := map[string]string{"org.opencontainers.image.ref.name": tag, "io.containerd.image.name": tag}
	top := mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: platforms, Descriptor: v1.Descriptor{Annotations: names}})
	written, err := layout.Write(dir, top)
	if err != nil {
		return err
	}
	if err := addDockerManifest(written, tag, images[0]); err != nil {
		return err
	}
	return pack(file, dir)
}

// addDockerManifest adds the file that Docker's classic image store reads instead of the OCI index.
func addDockerManifest(dir layout.Path, tag string, image v1.Image) error {
	manifest, err := image.Manifest()
	if err != nil {
		return err
	}
	blob := func(d v1.Descriptor) string { return path.Join("blobs", d.Digest.Algorithm, d.Digest.Hex) }
	d := tarball.Descriptor{Config: blob(manifest.Config), RepoTags: []string{tag}}
	for _, layer := range manifest.Layers {
		d.Layers = append(d.Layers, blob(layer))
	}
	text, err := json.Marshal(tarball.Manifest{d})
	if err != nil {
		return err
	}
	return dir.WriteFile("manifest.json", text, 0o644)
}

// pack writes dir as a tar file. It omits times and owners, so that the archive is reproducible.
func pack(file, dir string) error {
	var entries []entry
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
		case d.IsDir():
			entries = append(entries, entry{Header: tar.Header{Name: name + "/", Mode: 0o755}})
		default:
			entries = append(entries, entry{Header: tar.Header{Name: name, Mode: 0o644}, source: filepath.Join(dir, name)})
		}
		return err
	})
	if err != nil {
		return err
	}
	out, err := os.Create(file)
	if err != nil {
		return err
	}
	return errors.Join(writeTar(out, entries), out.Close())
}
