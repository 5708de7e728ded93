package architecture

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	signalOwners = regexp.MustCompile(`^internal/(replica|node/cluster|base/health|testkit)/`)
	// faultReporters show a node's faults to operators, and decide nothing by them.
	faultReporters = []string{
		"internal/node/admin/healthcheck/findings.go", "internal/node/broker/nodes.go", "internal/node/keeper/status.go",
	}
)

// rawSignals returns a file's uses of the signals that cluster.Mesh cannot hide: those of replica.Host, and health.Node's Faults.
func rawSignals(t *testing.T, file string, src []byte) (uses []string) {
	parsed, err := parser.ParseFile(token.NewFileSet(), file, src, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	ofHost := []string{"Alive", "Departed", "DownFor", "Condition"}
	ast.Inspect(parsed, func(node ast.Node) bool {
		raw := false
		switch e := node.(type) {
		case *ast.CallExpr:
			if method, ok := e.Fun.(*ast.SelectorExpr); ok {
				name := method.Sel.Name
				raw = slices.Contains(ofHost, name) && len(e.Args) > 0 || name == "Faults" && !slices.Contains(faultReporters, file)
			}
		case *ast.SelectorExpr: // a method value
			raw = slices.Contains(ofHost, e.Sel.Name) && strings.HasSuffix(strings.ToLower(types.ExprString(e.X)), "host")
		}
		if raw {
			uses = append(uses, types.ExprString(node.(ast.Expr)))
		}
		return !raw
	})
	return uses
}

func TestDecisionsReadNoRawLivenessSignal(t *testing.T) {
	const planted = "package p; var _ = f(h.Departed(1), s.cfg.Host.Alive, n.Faults(), status.Alive, n.Responds())"
	if uses := rawSignals(t, "planted.go", []byte(planted)); len(uses) != 3 {
		t.Errorf("of three planted uses, found %q", uses)
	}
	for _, file := range files(t, ".go") {
		product := (strings.HasPrefix(file, "internal/") || strings.HasPrefix(file, "server/")) && !strings.HasSuffix(file, "_test.go")
		if !product || signalOwners.MatchString(file) {
			continue
		}
		for _, use := range rawSignals(t, file, read(t, file)) {
			t.Errorf("%s: %s: ask health.Node or cluster.Standing, or add the question there", file, use)
		}
	}
}
