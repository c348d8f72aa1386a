package report

import (
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/check"
)

//go:embed page.html
var pageText string

var page = template.Must(template.New("page").Funcs(template.FuncMap{
	"duration": duration,
	"bound":    bound,
	"number":   number,
	"percent":  percent,
	"at":       func(ns int64) string { return fmt.Sprintf("%.1f s", time.Duration(ns).Seconds()) },
	"join":     func(all []string) string { return strings.Join(all, ", ") },
	"class":    func(r check.Result) string { return strings.ReplaceAll(string(r), " ", "-") },
	"byName": func(all []Outcome) []Outcome {
		return slices.SortedFunc(slices.Values(all), func(a, b Outcome) int { return cmp.Compare(a.Name, b.Name) })
	},
}).Parse(pageText))

// HTML renders report.html. The page is self-contained, except for links to the logs and to the pictures of failing histories.
func (p *Page) HTML() (string, error) {
	charts := p.Timeline.SVG(Desktop, p.Faults, p.Machine.Periods) + p.Timeline.SVG(Phone, p.Faults, p.Machine.Periods)
	var b strings.Builder
	err := page.Execute(&b, struct {
		*Page
		Chart template.HTML
	}{p, template.HTML(charts)}) // SVG escapes all text
	return b.String(), err
}
