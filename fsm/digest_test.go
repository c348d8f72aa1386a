package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestDigesterMatchesFullDigestAfterAppChanges(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var g Digester
	v := *New(Config{}).View()
	for step := range 3000 {
		v.Apps = slices.Clone(v.Apps)
		for range r.IntN(4) {
			name, n := fmt.Sprint("app", r.IntN(20)), r.Uint64N(3)
			i, known := findApp(v.Apps, name)
			if !known {
				v.Apps = slices.Insert(v.Apps, i, App{Name: name})
				continue
			}
			switch a := &v.Apps[i]; r.IntN(7) {
			case 0:
				a.Node = fmt.Sprint(n)
			case 1:
				a.Before = fmt.Sprint(n)
			case 2:
				a.Serial = n
			case 3:
				a.Assigned = n
			case 4:
				a.Acked = n
			case 5:
				a.Control = []string{"a:1", "b:1"}[:n]
			default:
				v.Apps = slices.Delete(v.Apps, i, i+1)
			}
		}
		want := v.digestWithoutApps()
		for i := range v.Apps {
			want = want.Add(hashApp(&v.Apps[i]))
		}
		if got := g.Digest(&v); got != want {
			t.Fatalf("step %d: got %v, want %v", step, got, want)
		}
	}
}
