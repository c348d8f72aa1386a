package slice

import "errors"

// Limits of a cluster's definitions. Raise them only with the cluster version, and never lower them: each node must be able
// to compile what another has accepted.
const (
	maxStoredTokens = 128 << 10 // of all files together, and of one with its includes and macro expansions
	maxWork         = 64 << 20  // see budget

	// The approximate sizes in bytes of what the parser allocates.
	tokenCost      = 48
	definitionCost = 256
	memberCost     = 128
	operationCost  = 128
)

const loadFewer = "load only the files that define the topics' interfaces"

var errTooComplex = errors.New("the definitions are too complex for a node, which reads each file with all that it includes; " + loadFewer)

// budget bounds the time and memory of a compilation, which the size of the text does not: includes, macros, constants and
// interface choices all multiply it. It counts the bytes that are allocated or compared. A nil budget is unlimited.
type budget struct{ left int }

// spend fails if the budget is used up.
func (b *budget) spend(bytes int) {
	if b == nil {
		return
	}
	b.left -= bytes
	if b.left < 0 {
		panic(failure{errTooComplex})
	}
}

// tokenLimit returns how many tokens a file may have with its includes and macro expansions.
func (b *budget) tokenLimit() int {
	if b == nil {
		return maxTokens
	}
	return maxStoredTokens
}
