// Command image packs floe binaries, given as ARCH=FILE, into an OCI image archive. Run it through scripts/image.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

func run() error {
	out := flag.String("out", "", "archive to write")
	reference := flag.String("tag", "", "NAME:TAG of the image")
	version := flag.String("version", "", "floe's version, for the image label")
	license := flag.String("license", "", "license file to include")
	notices := flag.String("notices", "", "file with the licenses of the linked modules")
	created := flag.Int64("created", 0, "creation time in Unix seconds")
	flag.Parse()
	if flag.NArg() == 0 {
		return errors.New("at least one ARCH=FILE is required")
	}
	if tag, err := name.NewTag(*reference); err != nil || !strings.HasSuffix(*reference, ":"+tag.TagStr()) {
		return fmt.Errorf("--tag %q is not a valid NAME:TAG", *reference)
	}
	r := release{version: *version, license: *license, notices: *notices, created: time.Unix(*created, 0).UTC()}
	var images []v1.Image
	for _, arg := range flag.Args() {
		arch, binary, _ := strings.Cut(arg, "=")
		image, err := r.image(arch, binary)
		if err != nil {
			return fmt.Errorf("%s: %w", arch, err)
		}
		images = append(images, image)
	}
	return writeArchive(*out, *reference, images)
}
