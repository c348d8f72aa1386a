package spool

import (
	"maps"
	"slices"
)

// Salvage reads a directory of segments without a manifest. It passes every intact record to use, log by log and in order,
// including the records that were delivered.
func Salvage(dir FS, use func(log uint64, r Record) error) error {
	files, err := dir.List()
	if err != nil {
		return err
	}
	delete(files, spareName)
	s := New(dir)
	logs := s.loadLogs(files)
	for _, id := range slices.Sorted(maps.Keys(logs)) {
		for _, g := range logs[id].segments {
			content, err := s.readFile(g.name(), g.size)
			if err != nil {
				return err
			}
			for _, r := range intactRecords(content) {
				if err := use(id, r); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// intactRecords is like parse, but skips a damaged record if its length is intact.
func intactRecords(b []byte) (records []Record) {
	for size := claimedSize(b); size <= int64(len(b)); size = claimedSize(b) {
		records = parse(records, b[:size])
		b = b[size:]
	}
	return records
}
