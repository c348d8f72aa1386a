package httpguard

// Shape measures the structure of a JSON text. It matters because a decoded item uses many times more memory than its
// few bytes of text.
type Shape struct {
	// Items is the size of the largest array or object; an empty one counts as 1.
	Items int
	// Fields is the number of items in the outermost value.
	Fields int
	// Depth is the maximum nesting of arrays and objects.
	Depth int
}

// maxDepth is encoding/json's nesting limit.
const maxDepth = 10_000

// ShapeOf measures a JSON text without decoding or validating it.
func ShapeOf[T string | []byte](text T) (s Shape) {
	var open []int // item count of each array or object that is still open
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
