package helios_test

import (
	"bufio"
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// dataPath lists the folders whose sizes, counts and ages belong in package threshold.
var dataPath = []string{
	"wal", "ha", "shard", "router", "reshard", "internal/reshard", "internal/shard",
	"internal/vector/search", "internal/vector/vecindex", "internal/vector/vecstore", "internal/vector/filterterm",
}

// fixedNumbers lists the numbers that the data path compares with and that are not thresholds, each
// under its reason.
const fixedNumbers = "internal/base/threshold/testdata/fixed.txt"

// TestThresholds refuses a bare number that may select a code path which no test reaches.
func TestThresholds(t *testing.T) {
	found := map[string]string{}
	for _, root := range dataPath {
		err := filepath.WalkDir(root, func(dir string, entry fs.DirEntry, err error) error {
			if err == nil && entry.IsDir() {
				maps.Copy(found, bareNumbers(t, dir))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	fixed := readFixed(t)
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if !fixed[name] {
			t.Errorf("%s: the data path compares with %s. Declare it by threshold.Of, or list it in %s", found[name], name, fixedNumbers)
		}
	}
	for name := range fixed {
		if found[name] == "" {
			t.Errorf("%s lists %s, which nothing compares with", fixedNumbers, name)
		}
	}
}

func readFixed(t *testing.T) map[string]bool {
	file, err := os.Open(fixedNumbers)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	fixed := map[string]bool{}
	for lines := bufio.NewScanner(file); lines.Scan(); {
		if words := strings.Fields(lines.Text()); len(words) > 1 && words[0] != "#" {
			for _, name := range words[1:] {
				fixed[words[0]+"."+name] = true
			}
		}
	}
	return fixed
}

// reachedByTests is the number below which ordinary tests get to both sides of a comparison.
const reachedByTests = 64

// bareNumbers returns the positions of the large unexported constants and literals that a package compares
// with. A literal is named by its file and value, as in wal.writer:4096.
func bareNumbers(t *testing.T, dir string) map[string]string {
	p := parsePackage(t, dir)
	found := map[string]string{}
	for _, file := range p.files {
		ast.Inspect(file, func(n ast.Node) bool {
			p.checkName(t, n)
			for _, operand := range compared(n) {
				for _, e := range p.largeParts(operand) {
					at := p.positions.Position(e.Pos())
					name := fmt.Sprintf("%s:%v", strings.TrimSuffix(filepath.Base(at.Filename), ".go"), p.value(e))
					if id, ok := e.(*ast.Ident); ok {
						name = id.Name
					}
					found[dir+"."+name] = at.String()
				}
			}
			return true
		})
	}
	return found
}

// compared returns the operands by which a node selects a path or cuts work into pieces.
func compared(n ast.Node) []ast.Expr {
	switch n := n.(type) {
	case *ast.BinaryExpr:
		if slices.Contains([]token.Token{token.LSS, token.LEQ, token.GTR, token.GEQ, token.EQL, token.NEQ, token.REM}, n.Op) {
			return []ast.Expr{n.X, n.Y}
		}
	case *ast.RangeStmt:
		return []ast.Expr{n.X}
	case *ast.CallExpr:
		if slices.Contains([]string{"min", "max", "slices.Chunk"}, nameOf(n.Fun)) {
			return n.Args
		}
	}
	return nil
}

func nameOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return nameOf(e.X) + "." + e.Sel.Name
	case *ast.IndexExpr:
		return nameOf(e.X)
	}
	return ""
}

// parsedPackage is the syntax of a package without its tests and generated files.
type parsedPackage struct {
	positions *token.FileSet
	files     []*ast.File
	constants map[string]ast.Expr // the unexported ones, and variables that a literal initializes
}

func parsePackage(t *testing.T, dir string) *parsedPackage {
	p := &parsedPackage{positions: token.NewFileSet(), constants: map[string]ast.Expr{}}
	names, _ := filepath.Glob(filepath.Join(dir, "*.go")) // the pattern is valid
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") || strings.HasSuffix(name, ".pb.go") {
			continue
		}
		file, err := parser.ParseFile(p.positions, name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		p.files = append(p.files, file)
		ast.Inspect(file, func(n ast.Node) bool {
			if d, ok := n.(*ast.GenDecl); ok && (d.Tok == token.CONST || d.Tok == token.VAR && slices.Contains(file.Decls, ast.Decl(d))) {
				p.declare(d)
			}
			return true
		})
	}
	return p
}

func (p *parsedPackage) declare(d *ast.GenDecl) {
	for _, spec := range d.Specs {
		spec := spec.(*ast.ValueSpec)
		for i, name := range spec.Names {
			if i < len(spec.Values) && !name.IsExported() {
				p.constants[name.Name] = spec.Values[i]
			}
		}
	}
}

// checkName requires a threshold to be named after its variable, so that a failure's output leads to it.
func (p *parsedPackage) checkName(t *testing.T, n ast.Node) {
	spec, ok := n.(*ast.ValueSpec)
	if !ok || len(spec.Values) != 1 {
		return
	}
	if call, ok := spec.Values[0].(*ast.CallExpr); ok && nameOf(call.Fun) == "threshold.Of" {
		want := strconv.Quote(p.files[0].Name.Name + "." + spec.Names[0].Name)
		if name, ok := call.Args[0].(*ast.BasicLit); !ok || name.Value != want {
			t.Errorf("%v: the threshold's name must be %s", p.positions.Position(spec.Pos()), want)
		}
	}
}

// largeParts returns the constants and literals in an arithmetic expression that tests do not reach.
func (p *parsedPackage) largeParts(e ast.Expr) []ast.Expr {
	v := p.value(e)
	large := v.Kind() == constant.Int && constant.Compare(v, token.GEQ, constant.MakeInt64(reachedByTests))
	var parts []ast.Expr
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		if large {
			return []ast.Expr{e}
		}
	case *ast.BinaryExpr:
		parts = append(p.largeParts(e.X), p.largeParts(e.Y)...)
	case *ast.CallExpr:
		if isConversion(e) {
			parts = p.largeParts(e.Args[0])
		}
	}
	if large && !slices.ContainsFunc(parts, func(part ast.Expr) bool { _, named := part.(*ast.Ident); return named }) {
		return []ast.Expr{e}
	}
	return parts
}

func isConversion(e *ast.CallExpr) bool {
	return len(e.Args) == 1 && slices.Contains([]string{"int", "int32", "int64", "uint", "uint32", "uint64", "float64", "wal.LSN", "time.Duration"}, nameOf(e.Fun))
}

// quarterSeconds scales durations so that ages from 16 s on count as large.
var quarterSeconds = map[string]int64{"time.Second": 4, "time.Minute": 240, "time.Hour": 14400}

// value evaluates an integer constant expression. Any other is unknown.
func (p *parsedPackage) value(e ast.Expr) constant.Value {
	switch e := ast.Unparen(e).(type) {
	case *ast.BasicLit:
		if e.Kind == token.INT || e.Kind == token.FLOAT {
			return constant.ToInt(constant.MakeFromLiteral(e.Value, e.Kind, 0))
		}
	case *ast.Ident:
		if definition, ok := p.constants[e.Name]; ok {
			return p.value(definition)
		}
	case *ast.SelectorExpr:
		if n, ok := quarterSeconds[nameOf(e)]; ok {
			return constant.MakeInt64(n)
		}
	case *ast.CallExpr:
		if isConversion(e) {
			return p.value(e.Args[0])
		}
	case *ast.BinaryExpr:
		x, y := p.value(e.X), p.value(e.Y)
		if shift, ok := constant.Uint64Val(y); ok && e.Op == token.SHL {
			return constant.Shift(x, e.Op, uint(shift))
		} else if e.Op == token.ADD || e.Op == token.SUB || e.Op == token.MUL {
			return constant.BinaryOp(x, e.Op, y)
		}
	}
	return constant.MakeUnknown()
}
