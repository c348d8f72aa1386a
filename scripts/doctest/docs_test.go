// Package doctest_test checks the documentation against the floe binary: links, commands, flags, HTTP calls, errors,
// metrics and cited test names. Start reading at blocks_test.go, which runs the manual's examples, and at
// drill_test.go, which runs its procedures under traffic.
package doctest_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/suite/lab"
)

func TestMain(m *testing.M) {
	lab.ServeWire()
	os.Exit(floetest.Main(m))
}

// root is the relative path of the repository root.
const root = "../.."

// docs is the relative path of the manual.
const docs = root + "/docs"

// pagePath finds a page of the manual by its file name, in whichever folder it is.
func pagePath(name string) string {
	if paths, _ := filepath.Glob(filepath.Join(docs, "*", name)); len(paths) > 0 {
		return paths[0]
	}
	return filepath.Join(docs, name)
}

func readPage(t *testing.T, name string) string {
	t.Helper()
	return read(t, pagePath(name))
}

// pages returns the text of the project's Markdown files, by path.
func pages(t *testing.T) map[string]string {
	t.Helper()
	found := map[string]string{}
	walk(t, func(path string) {
		if strings.HasSuffix(path, ".md") {
			found[path] = read(t, path)
		}
	})
	if len(found) < 8 {
		t.Fatalf("only %d pages found below %s", len(found), root)
	}
	return found
}

// walk visits every file of the repository, except for dependencies, build output and Git's files.
func walk(t *testing.T, visit func(path string)) {
	t.Helper()
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return nil // another test may have removed the file in the meantime
		}
		name := d.Name()
		if d.IsDir() && (name == "node_modules" || name == "out" || strings.HasPrefix(name, ".git")) {
			return fs.SkipDir
		}
		if !d.IsDir() {
			visit(path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	fenced  = regexp.MustCompile("(?ms)^ *```(\\w*)\n(.*?)^ *```$")
)

func TestMarkdownLinksResolve(t *testing.T) {
	for path, text := range pages(t) {
		checkLinks(t, path, text)
	}
}

// checkLinks checks all relative links of a page.
func checkLinks(t *testing.T, path, text string) {
	t.Helper()
	for _, m := range link.FindAllStringSubmatch(fenced.ReplaceAllString(text, ""), -1) {
		if !strings.Contains(m[1], "://") {
			checkLink(t, path, text, m[1])
		}
	}
}

// Messages, comments, scripts and the chart cite pages by their path from the repository root.
func TestCitedPagesExist(t *testing.T) {
	cited := regexp.MustCompile(`[\s"(](docs/[a-z/-]+\.md(?:#[a-z0-9-]+)?)`)
	walk(t, func(path string) {
		switch filepath.Ext(path) {
		case ".go", ".html", ".json", ".md", ".sh", ".xml", ".yaml", ".yml":
		default:
			if filepath.Dir(path) != filepath.Join(root, "scripts") {
				return
			}
		}
		for line := range strings.Lines(read(t, path)) {
			if !strings.Contains(line, "docs/") { // much faster than the pattern
				continue
			}
			for _, m := range cited.FindAllStringSubmatch(line, -1) {
				target, err := filepath.Rel(filepath.Dir(path), filepath.Join(root, m[1]))
				if err != nil {
					t.Fatal(err)
				}
				checkLink(t, path, "", target)
			}
		}
	})
}

func checkLink(t *testing.T, path, text, target string) {
	t.Helper()
	file, anchor, _ := strings.Cut(target, "#")
	if file != "" {
		other := filepath.Join(filepath.Dir(path), file)
		if _, err := os.Stat(other); err != nil {
			t.Errorf("%s: link to %s: %v", path, target, err)
			return
		}
		text = read(t, other)
	}
	if anchor != "" && !anchors(text)[anchor] {
		t.Errorf("%s: link to %s: no such heading", path, target)
	}
}

// anchors returns the link anchors of a page's headings.
func anchors(text string) map[string]bool {
	found := map[string]bool{}
	for _, m := range heading.FindAllStringSubmatch(fenced.ReplaceAllString(text, ""), -1) {
		found[anchorOf(m[1])] = true
	}
	return found
}

var notInAnchor = regexp.MustCompile(`[^\p{L}\p{N} _-]`)

func anchorOf(heading string) string {
	name := notInAnchor.ReplaceAllString(strings.ToLower(strings.TrimSpace(heading)), "")
	return strings.ReplaceAll(name, " ", "-")
}

// testNames returns the names of all Go tests in the repository.
func testNames(t *testing.T) map[string]bool {
	t.Helper()
	known := map[string]bool{}
	walk(t, func(path string) {
		if strings.HasSuffix(path, "_test.go") {
			for _, m := range regexp.MustCompile(`(?m)^func (Test\w+)\(`).FindAllStringSubmatch(read(t, path), -1) {
				known[m[1]] = true
			}
		}
	})
	return known
}

func TestReferenceCitesExistingTests(t *testing.T) {
	known := testNames(t)
	for path, text := range pages(t) {
		if !strings.HasPrefix(path, docs+"/reference/") {
			continue
		}
		for _, name := range regexp.MustCompile(`\bTest[A-Z]\w+`).FindAllString(text, -1) {
			if !known[name] {
				t.Errorf("%s names %s, which does not exist", path, name)
			}
		}
	}
}

func TestIndexListsEveryPage(t *testing.T) {
	index := read(t, docs+"/README.md")
	for path := range pages(t) {
		name, inManual := strings.CutPrefix(path, docs+"/")
		if inManual && name != "README.md" && !strings.Contains(index, "]("+name+")") {
			t.Errorf("the index does not list %s", name)
		}
	}
}
