package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// mutant is one small fault.
type mutant struct {
	id      int // from 1
	file    string
	line    int
	change  string
	verdict verdict
}

// edit replaces length bytes at offset. Edits at one offset apply in the order of rank.
type edit struct {
	offset, length, rank int
	text                 string
}

// mutator rewrites one file so that each of its mutants can be switched on. Line numbers do not change.
type mutator struct {
	file   *token.File
	source []byte
	types  *types.Info
	// add registers a mutant and returns its id, or 0 if the line is not to be mutated.
	add   func(line int, change string) int
	edits []edit
}

func (m *mutator) rewrite(file *ast.File) []byte {
	ast.PreorderStack(file, nil, m.visit)
	slices.SortFunc(m.edits, func(a, b edit) int { return cmp.Or(a.offset-b.offset, a.rank-b.rank) })
	var out []byte
	copied := 0
	for _, e := range m.edits {
		out = append(append(out, m.source[copied:e.offset]...), e.text...)
		copied = e.offset + e.length
	}
	return append(out, m.source[copied:]...)
}

func (m *mutator) visit(node ast.Node, stack []ast.Node) bool {
	switch n := node.(type) {
	case ast.Stmt:
		if m.exempt(n) {
			return false
		}
		if droppable(n, stack[len(stack)-1]) {
			m.wrap(n, "drop "+m.quote(n), "if !mutantOn(%d) {", "}")
		}
	case ast.Expr:
		if m.types.Types[n].Value != nil {
			return false // a constant
		}
		m.field(n, stack[len(stack)-1])
		for _, value := range forcedValues(n, stack) {
			m.wrap(n, m.quote(n)+" is always "+value, "mutantForce(%d,"+value+",", ")")
		}
		if binary, ok := n.(*ast.BinaryExpr); ok {
			m.operator(binary)
		}
	}
	return true
}

// exempt reports whether a statement logs, locks or panics. Mutants of those say little about the tests.
func (m *mutator) exempt(s ast.Stmt) bool {
	var call *ast.CallExpr
	switch s := s.(type) {
	case *ast.ExprStmt:
		call, _ = s.X.(*ast.CallExpr)
	case *ast.DeferStmt:
		call = s.Call
	}
	if call == nil {
		return false
	}
	if selector, ok := call.Fun.(*ast.SelectorExpr); ok {
		f, ok := m.types.Uses[selector.Sel].(*types.Func)
		return ok && (strings.Contains(f.FullName(), "go-hclog.Logger)") || strings.Contains(f.FullName(), "Mutex)"))
	}
	return types.ExprString(call.Fun) == "panic"
}

// droppable reports whether the code still compiles if s becomes conditional.
func droppable(s ast.Stmt, parent ast.Node) bool {
	switch p := parent.(type) {
	case *ast.BlockStmt, *ast.CaseClause:
	case *ast.CommClause:
		if p.Comm == s {
			return false
		}
	default:
		return false
	}
	switch s := s.(type) {
	case *ast.ExprStmt, *ast.IncDecStmt, *ast.SendStmt, *ast.DeferStmt, *ast.GoStmt:
		return true
	case *ast.AssignStmt:
		return s.Tok != token.DEFINE
	}
	return false
}

// forcedValues returns the constants that may replace e: both for a condition, and for a clause the one that drops it.
func forcedValues(e ast.Expr, stack []ast.Node) []string {
	both := []string{"true", "false"}
	var op token.Token
	if binary, ok := e.(*ast.BinaryExpr); ok {
		op = binary.Op
	}
	switch p := stack[len(stack)-1].(type) {
	case *ast.BinaryExpr:
		if p.Op == op {
			return nil // a chain, whose clauses are dropped one by one
		}
		return map[token.Token][]string{token.LAND: {"true"}, token.LOR: {"false"}}[p.Op]
	case *ast.ParenExpr:
		return nil
	case *ast.IfStmt:
		return both
	case *ast.ForStmt:
		return []string{"false"}
	case *ast.CaseClause:
		if s, ok := stack[len(stack)-3].(*ast.SwitchStmt); ok && s.Tag == nil {
			return both
		}
	}
	if op.IsOperator() && op.Precedence() <= token.EQL.Precedence() {
		return both
	}
	return nil
}

// field omits e if it is the value of a field in a struct literal.
func (m *mutator) field(e ast.Expr, parent ast.Node) {
	pair, ok := parent.(*ast.KeyValueExpr)
	if !ok || pair.Value != e {
		return
	}
	key, _ := pair.Key.(*ast.Ident)
	if v, ok := m.types.Uses[key].(*types.Var); !ok || !v.IsField() {
		return
	}
	switch m.types.TypeOf(e).Underlying().(type) {
	case *types.Basic, *types.Slice, *types.Struct, *types.Array: // a missing dependency would only panic
		if !m.types.Types[e].IsNil() && !m.untypedShift(e) {
			m.wrap(e, "omit "+m.quote(pair), "mutantZero(%d,", ")")
		}
	}
}

// operator moves the boundary of a comparison, or drops the second term of a sum or a difference of integers.
func (m *mutator) operator(e *ast.BinaryExpr) {
	to, ok := map[token.Token]struct{ change, call string }{
		token.LSS: {"use <=", "mutantLess(%d,false,"},
		token.LEQ: {"use <", "mutantLess(%d,true,"},
		token.GTR: {"use >=", "mutantGreater(%d,false,"},
		token.GEQ: {"use >", "mutantGreater(%d,true,"},
		token.ADD: {"drop the last term", "mutantAdd(%d,"},
		token.SUB: {"drop the last term", "mutantSubtract(%d,"},
	}[e.Op]
	if !ok {
		return
	}
	result, ok := m.types.TypeOf(e).Underlying().(*types.Basic)
	if !ok || result.Info()&(types.IsBoolean|types.IsInteger) == 0 || m.untypedShift(e) {
		return
	}
	if m.wrap(e, to.change+" in "+m.quote(e), to.call, ")") {
		m.edits = append(m.edits, edit{offset: m.file.Offset(e.OpPos), length: len(e.Op.String()), text: ","})
	}
}

// untypedShift reports whether e contains a shift such as 1<<n, which would lose its type as a generic argument.
func (m *mutator) untypedShift(e ast.Expr) bool {
	for n := range ast.Preorder(e) {
		b, ok := n.(*ast.BinaryExpr)
		isShift := ok && (b.Op == token.SHL || b.Op == token.SHR)
		if isShift && m.types.Types[b.X].Value != nil && m.types.Types[b].Value == nil {
			return true
		}
	}
	return false
}

// wrap adds a mutant that encloses n, inside those added earlier, and reports whether its line is to be mutated.
func (m *mutator) wrap(n ast.Node, change, before, after string) bool {
	id := m.add(m.file.Line(n.Pos()), change)
	if id != 0 {
		m.edits = append(m.edits,
			edit{offset: m.file.Offset(n.Pos()), rank: id, text: " " + fmt.Sprintf(before, id)},
			edit{offset: m.file.Offset(n.End()), rank: -id, text: after})
	}
	return id != 0
}

// quote returns the start of the source of n, on one line.
func (m *mutator) quote(n ast.Node) string {
	words := strings.Fields(string(m.source[m.file.Offset(n.Pos()):m.file.Offset(n.End())]))
	return fmt.Sprintf("`%.100s`", strings.Join(words, " "))
}
