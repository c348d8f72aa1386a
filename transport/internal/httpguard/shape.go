package httpguard

// Shape says how much structure a JSON text has. Decoded, an item takes many
// times the few bytes that it needs in the text.
type Shape struct {
	// Items is the size of the largest array or object; an empty one counts as 1.
	Items int
	// Fields is the same for the outermost value.
	Fields int
	// Depth is how deep arrays and objects are nested.
	Depth int
}

// maxDepth is the nesting beyond which encoding/json refuses a text.
const maxDepth = 10_000

// ShapeOf measures a JSON text without decoding or validating it.
func ShapeOf[T string | []byte](text T) (s Shape) {
	var open []int // items so far, in each array or object that has not ended
	for i := 0; i < len(text) && len(open) <= maxDepth; i++ {
		switch c := text[i]; {
		case c == '"':
			for i++; i < len(text) && text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
		case c == '[' || c == '{':
			open = append(open, 0)
			fallthrough
		case c == ',' && len(open) > 0:
			open[len(open)-1]++
			s = Shape{max(s.Items, open[len(open)-1]), max(s.Fields, open[0]), max(s.Depth, len(open))}
		case (c == ']' || c == '}') && len(open) > 0:
			open = open[:len(open)-1]
		}
	}
	return s
}
