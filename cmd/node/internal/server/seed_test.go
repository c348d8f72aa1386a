package server

import (
	"fmt"
	"testing"
)

func TestSeedLoadsInPartOnlyIfItsRouteTableIsValid(t *testing.T) {
	const text = "newrt|start\nmse|200|%s|a:1\nnewrt|end|%d\nmeid_map|start\nmme_ar|a:1|x\nmeid_map|end|%d\n"
	for seedText, wantBlocks := range map[string]int{
		fmt.Sprintf(text, "-1", 1, 1): 2,
		fmt.Sprintf(text, "-1", 1, 2): 1,
		fmt.Sprintf(text, "-1", 2, 1): 0,
		fmt.Sprintf(text, "no", 1, 2): 0,
	} {
		s := &seed{}
		u, err := s.parse(seedText)
		if (err != nil) != (wantBlocks == 0) || err == nil && len(u.Blocks)+len(s.leftOut) != 2 || err == nil && len(u.Blocks) != wantBlocks {
			t.Errorf("%q: %d blocks, left out %v, error %v; want %d blocks", seedText, len(u.Blocks), s.leftOut, err, wantBlocks)
		}
	}
}
