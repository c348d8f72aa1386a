// Package web serves floe's web page: embedded, plain JavaScript modules that call only the JSON API of the node that
// served them. Start with [Handle] and DESIGN.md.
package web

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"net/http"
	"path"
	"strings"
)

//go:embed *.html *.css *.svg *.js
var files embed.FS

// policy is the Content-Security-Policy. It limits the page to its own files. Topic and application names can contain
// anything, and the policy ensures that even a bug in the page cannot execute one as a script.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// types maps file extensions to content types, so that the host's MIME tables do not matter.
var types = map[string]string{
	".html": "text/html; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".svg":  "image/svg+xml",
}

// file is an embedded file with its ETag.
type file struct {
	name string
	body []byte
	tag  string
}

// Handle registers the page at / and its files under /web/. It calls add with an [http.ServeMux] pattern for each.
func Handle(add func(pattern string, h http.Handler)) {
	entries, err := files.ReadDir(".")
	if err != nil {
		panic(err) // cannot happen: the files are embedded
	}
	for _, e := range entries {
		body, err := files.ReadFile(e.Name())
		if err != nil {
			panic(err)
		}
		sum := sha256.Sum256(body)
		f := file{e.Name(), body, `"` + hex.EncodeToString(sum[:8]) + `"`}
		if f.name == "index.html" {
			add("GET /{$}", f)
			continue
		}
		add("GET /web/"+f.name, f)
	}
}

// ServeHTTP sends the file. Browsers may cache it, but must revalidate it with the ETag.
func (f file) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cache-Control", "no-cache")
	h.Set("ETag", f.tag)
	if strings.Contains(r.Header.Get("If-None-Match"), f.tag) {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	h.Set("Content-Type", types[path.Ext(f.name)])
	_, _ = w.Write(f.body) // fails only if the client is gone
}
