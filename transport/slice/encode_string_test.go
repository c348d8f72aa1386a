package slice

import (
	"runtime"
	"strings"
	"testing"

	"floe/fsm"
)

func TestLargeStringWithoutEscapesIsNotCopied(t *testing.T) {
	text := "module M { sequence<byte> B; interface I { void image(B v); void text(string v); } }"
	selection, err := Compile(&fsm.Slice{Files: []fsm.SliceFile{{Name: "m.ice", Text: text}}})
	if err != nil {
		t.Fatal(err)
	}
	args := []byte(`{"v":"` + strings.Repeat("QUJD", 1<<18) + `"}`)
	dst := make([]byte, 0, 2*len(args))

	for _, operation := range []string{"image", "text"} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, _, err := selection.For("t", "").AppendEncapsulation(dst, operation, args, cap(dst))
		runtime.ReadMemStats(&after)

		if allocated := after.TotalAlloc - before.TotalAlloc; err != nil || allocated > uint64(len(args)/2) {
			t.Errorf("%s has allocated %d bytes: %v", operation, allocated, err)
		}
	}
}
