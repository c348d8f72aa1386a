package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	// "scripts/bench render" fills the page of tables, and writes the charts beside the summary.
	tablesPage, summaryPage = "reference/benchmarks.md", "operate/performance.md"
	// maxColumns is how many metrics a table may have and still fit a Git host's page. Wider tables are split.
	maxColumns = 4
)

// standalone lists the suites whose blocks state their own origin. Each can be rendered without the others, and the
// others without it.
var standalone = []string{
	orderedSuite, graphSuite, queuesSuite,
	natsSuite, jsonSuite, interfacesSuite, rmrSuite, "scale", linksSuite, groupsSuite, latestSuite, "changes", "outage",
}

// variants matches the rows that repeat another with more clients, subjects or events, or with TLS.
// The page has one only if floe is behind in it.
var variants = regexp.MustCompile(`4 publishers|link within a server, (ordered|batch)|subscribers?, TLS|10,000 events/s|^100,000 subjects`)

// errIncomplete is returned if rows lack results. A page without them could hide where floe is behind.
var errIncomplete = errors.New("nothing was written, because these rows have no result")

// section holds the results of all rows of one suite, in table order.
type section struct {
	*results
	suite string
	rows  []result
}

// render replaces the generated blocks and the charts of the manual with the results in dir. It runs no benchmark.
func render(dir, manual string) error {
	saved, from, err := loadResults(dir)
	if err != nil {
		return err
	}
	delete(saved, growthSuite) // it tests how costs grow, and is not published
	if len(saved) == 0 {
		return fmt.Errorf("%s holds no results; run scripts/bench all --out %[1]s", dir)
	}
	var sections []section
	var missing []string
	blocks, files := map[string]string{}, map[string]string{}
	names := slices.Sorted(maps.Keys(saved))
	if slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(standalone, name) }) {
		names = slices.DeleteFunc(slices.Clone(publicationOrder), func(name string) bool {
			return saved[name] == nil && slices.Contains(standalone, name)
		})
	}
	for _, name := range names {
		o, err := parse([]string{name})
		if err != nil {
			return err
		}
		s := section{results: cmp.Or(saved[name], &results{}), suite: name}
		for _, r := range suites[name].rows(&o) {
			got := s.find(r)
			if len(got.samples[0]) == 0 {
				missing = append(missing, name+": "+r.name)
			}
			s.rows = append(s.rows, got)
		}
		if c, ok := charts[name]; ok {
			files[filepath.Join(manual, filepath.Dir(summaryPage), c.file)] = c.draw(s)
		}
		if slices.Contains(standalone, name) {
			blocks[name] = s.ownOriginText() + s.tables()
			continue
		}
		sections, blocks[name] = append(sections, s), s.tables()
	}
	if len(missing) > 0 {
		return fmt.Errorf("%w:\n%s", errIncomplete, strings.Join(missing, "\n"))
	}
	if len(sections) > 0 {
		blocks["origin"] = originText(from, sections)
	}
	page := filepath.Join(manual, tablesPage)
	data, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	if files[page], err = fill(string(data), blocks); err != nil {
		return fmt.Errorf("%s: %w", page, err)
	}
	for path, text := range files {
		if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
			return err
		}
	}
	return nil
}

// fill replaces what stands between the lines "<!-- begin NAME -->" and "<!-- end NAME -->" for each block.
func fill(page string, blocks map[string]string) (string, error) {
	for name, text := range blocks {
		begin, end := "<!-- begin "+name+" -->", "<!-- end "+name+" -->"
		before, rest, _ := strings.Cut(page, begin)
		_, after, found := strings.Cut(rest, end)
		if !found {
			return "", fmt.Errorf("no %s followed by %s", begin, end)
		}
		page = before + begin + "\n\n" + strings.TrimSpace(text) + "\n\n" + end + after
	}
	return page, nil
}

func tableLine(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |\n" }

func tableHead(cells ...string) string {
	return tableLine(cells...) + "|" + strings.Repeat(" --- |", len(cells)) + "\n"
}

// originText describes the run: its commit, machine, peers and rounds.
func originText(from origin, sections []section) string {
	text := fmt.Sprintf("Commit %s, on %s.\n", from.Commit, from.Machine)
	if from.Settings != "" {
		text += fmt.Sprintf("Measured with `%s`.\n", from.Settings)
	}
	text += "\n" + tableHead("Benchmark", "Compared with", "Rounds", "Date")
	for _, s := range sections {
		var rounds []float64
		for _, r := range s.rows {
			if n := len(r.samples[0]); n > 0 {
				rounds = append(rounds, float64(n))
			}
		}
		if len(rounds) > 0 {
			text += tableLine("`"+s.suite+"`", cmp.Or(s.Peer, "-"), format(median(rounds))+rangeText(rounds, format), s.Date)
		}
	}
	return text
}

// ownOriginText describes the run of a section that can be rendered alone.
func (s section) ownOriginText() string {
	text := fmt.Sprintf("Measured at commit %s on %s, in %s", s.Commit, s.Date, counted(len(s.rows[0].samples[0]), "round"))
	if peers := cmp.Or(s.References, s.Peer); peers != "" {
		text += ", beside " + peers
	}
	text += fmt.Sprintf(".\nThe machine: %s.\n", s.Machine)
	for setting := range strings.FieldsSeq(s.Settings) {
		if strings.HasPrefix(setting, "--baseline=") {
			text += fmt.Sprintf("The baseline is %s.\n", s.Peer)
		} else {
			text += fmt.Sprintf("Measured with `%s`.\n", setting)
		}
	}
	return text + "\n"
}

// tables returns the section's tables, each under its title.
func (s section) tables() string {
	var text strings.Builder
	var done []*table
	for _, first := range s.rows {
		t := first.table
		if slices.Contains(done, t) {
			continue
		}
		done = append(done, t)
		rows := slices.DeleteFunc(slices.Clone(s.rows), func(r result) bool { return r.table != t })
		if len(rows) > 1 {
			rows = slices.DeleteFunc(rows, func(r result) bool { return variants.MatchString(r.name) && !r.isBehind() })
		}
		fmt.Fprintf(&text, "### %s\n\n", t.title)
		metrics := slices.DeleteFunc(t.published(), func(m metric) bool { return m.isLoss() && alwaysZero(rows, m) })
		parts := (len(metrics) + maxColumns - 1) / maxColumns
		for columns := range slices.Chunk(metrics, (len(metrics)+parts-1)/parts) {
			text.WriteString(s.table(rows, columns) + "\n")
		}
	}
	return text.String()
}

// isBehind reports whether floe had a lower rate, a higher latency or more CPU time than the peer in every round.
func (r result) isBehind() bool {
	return r.differs(delivered) < 0 || slices.ContainsFunc([]metric{p50, p99, cpuEvent}, func(m metric) bool { return r.differs(m) > 0 })
}

// alwaysZero reports whether neither side had another value than 0 in any round.
func alwaysZero(rows []result, m metric) bool {
	return !slices.ContainsFunc(rows, func(r result) bool {
		return slices.ContainsFunc(slices.Concat(r.values(0, m), r.values(1, m)), func(v float64) bool { return v != 0 })
	})
}

// table formats rows of one table, one line for each.
func (s section) table(rows []result, columns []metric) string {
	head := []string{"Workload"}
	for _, m := range columns {
		head = append(head, string(m))
	}
	text := tableHead(head...)
	for _, r := range rows {
		cells := []string{r.name}
		for _, m := range columns {
			cells = append(cells, r.cellText(m))
		}
		text += tableLine(cells...)
	}
	return text
}

// cellText returns floe's median. If the row has a peer, its median and the range of the ratios follow.
func (r result) cellText(m metric) string {
	side := func(i int) string {
		if m.isLoss() || r.gaveUp(i, m) { // a median would hide a bad round
			return r.valueText(i, m)
		}
		return firstWord(r.valueText(i, m))
	}
	if len(r.samples[1]) == 0 {
		return side(0)
	}
	text := side(0) + " : " + side(1)
	if r.ratioText(m) != "" && !r.gaveUp(1, m) {
		text += rangeText(r.ratios(m), formatRatio)
	}
	return text
}

// compared returns the rows that compare floe with the peer.
func (s section) compared() []result {
	return slices.DeleteFunc(slices.Clone(s.rows), func(r result) bool { return len(r.samples[1]) == 0 })
}
