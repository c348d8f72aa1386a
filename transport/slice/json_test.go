package slice

import (
	"bytes"
	"encoding/json"
	"math/big"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

func FuzzIndexAgreesWithEncodingJSON(f *testing.F) {
	for _, seed := range []string{
		`{"a":[1,-2.5e+3,0E-1,true,false,null,{},[],[[{"b":"ü\u00fC\n\/"}]]], "" : { "c" : [ ] } }`, " 0\t\r\n", "[0,0,0]", "[[[[]]]]",
		"", "[", "[[[[[[", "]", "[]]", "[}", "{]", "[1,]", "[,1]", "[1 2]", "[1:2]", `{"a"}`, `{"a":}`, `{"a":1,}`, `{a:1}`, `{1":1}`, `{"a",1}`, `{"a`,
		"01", "-", "-a", "1.", "1.e1", ".1", "1e", "1e+", "+1", "tru", "true", "null", "nul", "falsy", "1 1", "\x00", "\v1", "[/]", "[9:]",
		`"`, `"\`, `"\x"`, `"\u12"`, `"\u12g4"`, `"\u+123"`, `"\x1234"`, "\"\n\"", "\"\x1f\"", "\" \x7f\xff\"",
	} {
		f.Add([]byte(seed))
	}

	f.Fuzz(func(t *testing.T, text []byte) {
		const depthOfEncodingJSON = 10_000
		var doc document
		valid := doc.index(slices.Clone(text)) == nil
		if valid != json.Valid(text) && len(text) < depthOfEncodingJSON {
			t.Fatalf("index returns %t for %q", valid, text)
		}
		if !valid || len(text) >= depthOfEncodingJSON {
			return
		}

		var want bytes.Buffer
		if err := json.Compact(&want, text); err != nil {
			t.Fatal(err)
		}
		if got := appendCompact(nil, &doc, 0); !bytes.Equal(got, want.Bytes()) {
			t.Fatalf("the index of %q stands for %q", text, got)
		}
	})
}

// appendCompact writes a value from its index.
func appendCompact(dst []byte, doc *document, v ref) []byte {
	form := doc.form(v)
	if form != formObject && form != formArray {
		return append(dst, doc.source(v)...)
	}

	dst = append(dst, form)
	i := 0
	for item := range doc.elements(v) {
		if form == formObject && i%2 == 1 {
			dst = append(dst, ':')
		} else if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendCompact(dst, doc, item)
		i++
	}
	if form == formObject {
		return append(dst, '}')
	}
	return append(dst, ']')
}

func FuzzStringsAgreeWithEncodingJSON(f *testing.F) {
	var ascii []byte
	for b := range byte(utf8.RuneSelf) {
		ascii = append(ascii, b)
	}
	f.Add(string(ascii))
	f.Add("\u0080ü\u2027\u2028\u2029\u202a\ufffd😀")

	defs := mustParse(f, `interface I { void say(string s); }`)
	f.Fuzz(func(t *testing.T, text string) {
		if !utf8.ValidString(text) {
			return
		}

		args, _ := json.Marshal(map[string]string{"s": text})
		shown, err := defs.JSON("say", mustEncode(t, defs, "say", string(args)))
		if err != nil {
			t.Fatal(err)
		}

		var got struct{ S string }
		if err := json.Unmarshal(shown, &got); err != nil || got.S != text {
			t.Fatalf("%s became %s: %v", args, shown, err)
		}
	})
}

func FuzzParseIntegerIsExact(f *testing.F) {
	for _, seed := range []string{
		"0", "-0", "+7", "007", "10", "105", "1.0", "1.5", "1.", "1e3", "1E+3", "100e-2", "100e-3", "0.001e3", "10.50e1", "0e-999", "1e999",
		"9223372036854775807", "9223372036854775808", "-9223372036854775808", "-9223372036854775809", "922337203685477581e1",
		"18446744073709551617", "1e18", "1e19", "1000000000000000000000e-3", "", "-", "e1", "1e", "1e+", "1x1", "1e1x", "1.0.0", "0x1p3",
		"1e18446744073709551616", "0e18446744073709551616",
	} {
		f.Add(seed)
	}

	syntax := regexp.MustCompile(`^[-+]?(\d+(\.\d*)?)(?:[eE][-+]?(\d+))?$`)
	f.Fuzz(func(t *testing.T, text string) {
		n, plain, ok := parseInteger([]byte(text))
		parts := syntax.FindStringSubmatch(text)
		if parts == nil {
			if ok && !strings.HasPrefix(strings.TrimLeft(text, "+-"), ".") { // Slice has numbers such as .5
				t.Fatalf("%q is taken for %d", text, n)
			}
			return
		}

		exact, _ := new(big.Rat).SetString(parts[1])
		if exponent := bytes.TrimLeft([]byte(parts[3]), "0"); len(exponent) > 4 { // too large to compute
			if ok != (exact.Sign() == 0) && len(text) < 1000 {
				t.Fatalf("%s: got %d, %t", text, n, ok)
			}
			return
		}

		exact.SetString(text)
		fits := exact.IsInt() && exact.Num().IsInt64()
		if ok != fits || ok && (n != exact.Num().Int64() || plain != (parts[2] == "" && parts[3] == "")) {
			t.Fatalf("%s: got %d, plain %t, ok %t", text, n, plain, ok)
		}
	})
}
