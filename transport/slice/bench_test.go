package slice

import (
	"strings"
	"testing"
)

const weatherTypes = `module Demo {
	class Reading { double temperature; double humidity; }
	struct Sample { long at; float value; string unit; }
	sequence<Sample> Samples; sequence<Reading> Readings; sequence<byte> Bytes; dictionary<string, int> Counts;
	interface Weather {
		void report(string sensorId, long timeStamp, Reading reading);
		void samples(Samples all); void readings(Readings all); void image(Bytes data); void counts(Counts all);
	}
}`

const reportArgs = `{"sensorId":"s1","timeStamp":"1","reading":{"@type":"::Demo::Reading","temperature":20.5,"humidity":50}}`

// joined returns n copies of an item, with commas between them.
func joined(n int, item string) string { return strings.Repeat(item+",", n-1) + item }

func benchmarkEvents(b *testing.B, run func(b *testing.B, defs *Definitions, operation string, args, encaps []byte)) {
	defs := mustParse(b, weatherTypes)
	for _, c := range []struct{ operation, args string }{
		{"report", reportArgs},
		{"samples", `{"all":[` + joined(20_000, `{"at":"1700000000000","value":0.25,"unit":"hPa"}`) + `]}`},
		{"readings", `{"all":[` + joined(20_000, `{"temperature":20.5,"humidity":50}`) + `]}`},
		{"image", `{"data":"` + strings.Repeat("AAEC", 250_000) + `"}`},
		{"counts", `{"all":{` + repeat(50_000, `"key%d":%d,`) + `"":0}}`},
	} {
		encaps, err := defs.Encode(c.operation, []byte(c.args))
		if err != nil {
			b.Fatal(err)
		}
		b.Run(c.operation, func(b *testing.B) {
			b.ReportAllocs()
			b.SetBytes(int64(len(c.args)))
			run(b, defs, c.operation, []byte(c.args), encaps)
		})
	}
}

func BenchmarkAppendJSON(b *testing.B) {
	dst := make([]byte, 0, 4<<20)
	benchmarkEvents(b, func(b *testing.B, defs *Definitions, operation string, _, encaps []byte) {
		for b.Loop() {
			if _, err := defs.AppendJSON(dst, operation, encaps, cap(dst)); err != nil {
				b.Fatal(err)
			}
		}
	})
}

func BenchmarkAppendEncapsulation(b *testing.B) {
	dst := make([]byte, 0, 4<<20)
	benchmarkEvents(b, func(b *testing.B, defs *Definitions, operation string, args, _ []byte) {
		for b.Loop() {
			if _, _, err := defs.AppendEncapsulation(dst, operation, args, cap(dst)); err != nil {
				b.Fatal(err)
			}
		}
	})
}
