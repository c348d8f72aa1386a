package history

import "math"

// Never is the end time of an operation that was not seen to complete.
const Never int64 = math.MaxInt64

// Op is an operation: an invocation and its completion, if there was one.
type Op struct {
	ID            uint64
	Process, Node string
	Func, Key     string
	// In is the argument and Out the result. Both are non-nil and must not be modified.
	In, Out *Value
	// Outcome is OK, Fail or Info.
	Outcome Type
	Error   string
	// Start, End and Ended are in nanoseconds. End is Never if the outcome is unknown, because the operation may still
	// take effect. Ended is when the client got its response or gave up.
	Start, End, Ended int64
}

// Read returns the operations of a history, in the order of invocation, and its notes.
func Read(path string) (ops []Op, notes []Event, err error) {
	open := map[uint64]int{}
	err = Scan(path, func(e Event) {
		switch e.Type {
		case Note:
			notes = append(notes, e)
		case Invoke:
			open[e.Op] = len(ops)
			ops = append(ops, invoked(e))
		default:
			if i, known := open[e.Op]; known {
				ops[i].complete(e)
				delete(open, e.Op)
			}
		}
	})
	return ops, notes, err
}

// empty is shared by all operations that have no argument or no result.
var empty = &Value{}

func invoked(e Event) Op {
	return Op{ID: e.Op, Process: e.Process, Node: e.Node, Func: e.Func, Key: e.Key,
		In: orEmpty(e.Value), Out: empty, Outcome: Info, Start: e.Time, End: Never, Ended: Never}
}

func (o *Op) complete(e Event) {
	o.Outcome, o.Error, o.Out, o.Ended = e.Type, e.Error, orEmpty(e.Value), e.Time
	if e.Type != Info {
		o.End = e.Time
	}
}

func orEmpty(v *Value) *Value {
	if v == nil {
		return empty
	}
	return v
}
