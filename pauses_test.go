package helios_test

import (
	"go/ast"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"testing"
)

// scaledTimes lists the files that multiply an elapsed time for another purpose than pacing.
var scaledTimes = map[string]string{
	"internal/shard/postings/count.go":   "how long a cached count is reused",
	"internal/cluster/detour/inquiry.go": "the timeout of a probe",
	"cmd/helios/machine_arrivals.go":     "how often statements give way to new requests",
	"cmd/helios/export.go":               "the estimate of the time left",
}

// TestOnlyTheSchedulerPaces refuses a pause that is computed from elapsed work outside package throttle: a
// multiple of an elapsed time, or a sleep for one. Such a rule knows nothing of other workers, or of clients.
func TestOnlyTheSchedulerPaces(t *testing.T) {
	err := filepath.WalkDir(".", func(dir string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		if slices.Contains([]string{".git", "bench", "internal/test", "internal/resource/throttle"}, dir) || entry.Name() == "testdata" {
			return fs.SkipDir
		}
		p := parsePackage(t, dir)
		for _, file := range p.files {
			for _, decl := range file.Decls {
				for _, pos := range elapsedPauses(decl) {
					if at := p.positions.Position(pos); scaledTimes[at.Filename] == "" {
						t.Errorf("%s: a pause is computed from elapsed time. Report the batch to a throttle.Worker", at)
					}
				}
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func elapsedPauses(decl ast.Decl) (found []token.Pos) {
	variables := map[string]bool{"took": true} // that hold an elapsed time
	var elapsed func(ast.Expr) bool
	elapsed = func(e ast.Expr) bool {
		call, ok := ast.Unparen(e).(*ast.CallExpr)
		if !ok {
			return variables[nameOf(e)]
		}
		passesOn := slices.Contains([]string{"min", "max", "float64", "time.Duration"}, nameOf(call.Fun))
		return nameOf(call.Fun) == "time.Since" || passesOn && slices.ContainsFunc(call.Args, elapsed)
	}
	sleeps := []string{"time.Sleep", "time.After", "time.NewTimer", "retry.Sleep", "sleep"}
	ast.Inspect(decl, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.AssignStmt:
			for i, value := range n.Rhs {
				if name := nameOf(n.Lhs[i]); name != "" && elapsed(value) {
					variables[name] = true
				}
			}
		case *ast.BinaryExpr:
			if n.Op == token.MUL && (elapsed(n.X) || elapsed(n.Y)) {
				found = append(found, n.Pos())
			}
		case *ast.CallExpr:
			if slices.Contains(sleeps, nameOf(n.Fun)) && slices.ContainsFunc(n.Args, elapsed) {
				found = append(found, n.Pos())
			}
		}
		return true
	})
	return found
}
