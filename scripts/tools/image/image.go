package main

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"os"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// user is the conventional "nonroot" user and group id of distroless images.
const user = 65532

// release holds the metadata that the images of all architectures share.
type release struct {
	version, license, notices string
	created                   time.Time
}

// image returns the image of one binary. scripts/deploy/Dockerfile describes the same image.
func (r release) image(arch, binary string) (v1.Image, error) {
	layer, err := r.layer(binary)
	if err != nil {
		return nil, err
	}
	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	base, err = mutate.ConfigFile(base, &v1.ConfigFile{
		OS: "linux", Architecture: arch, Created: v1.Time{Time: r.created}, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{
			User:       fmt.Sprintf("%d:%d", user, user),
			Env:        []string{"PATH=/bin", "FLOE_DATA=/data/floe"}, // not /data itself, because a volume's root may hold lost+found
			Entrypoint: []string{"floe"},
			Cmd:        []string{"start"},
			Volumes:    map[string]struct{}{"/data": {}},
			Labels:     map[string]string{"org.opencontainers.image.title": "floe", "org.opencontainers.image.version": r.version},
		},
	})
	if err != nil {
		return nil, err
	}
	return mutate.AppendLayers(base, layer)
}

func (r release) layer(binary string) (v1.Layer, error) {
	var b bytes.Buffer
	err := writeTar(&b, []entry{
		{Header: tar.Header{Name: "LICENSE", Mode: 0o644}, source: r.license},
		{Header: tar.Header{Name: "THIRD_PARTY_NOTICES", Mode: 0o644}, source: r.notices},
		{Header: tar.Header{Name: "bin/", Mode: 0o755}},
		{Header: tar.Header{Name: "bin/floe", Mode: 0o755}, source: binary},
		{Header: tar.Header{Name: "data/", Mode: 0o755, Uid: user, Gid: user}},
		{Header: tar.Header{Name: "tmp/", Mode: 0o1777}}, // for large request bodies
	})
	if err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(b.Bytes())), nil }
	return tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer), tarball.WithCompressedCaching)
}

// entry is a file of a tar archive, or a directory if it has no source.
type entry struct {
	tar.Header
	source string
}

func writeTar(to io.Writer, entries []entry) (err error) {
	w := tar.NewWriter(to)
	for _, e := range entries {
		var content []byte
		if e.source != "" {
			if content, err = os.ReadFile(e.source); err != nil {
				return err
			}
		}
		e.Size = int64(len(content))
		if err := w.WriteHeader(&e.Header); err != nil {
			return err
		}
		if _, err := w.Write(content); err != nil {
			return err
		}
	}
	return w.Close()
}
