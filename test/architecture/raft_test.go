package architecture

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"strings"
	"testing"
)

// TestOnlyAGroupTouchesItsRaftNode: whether there is one, and whether it may be stepped, follows from states that the group alone knows.
func TestOnlyAGroupTouchesItsRaftNode(t *testing.T) {
	set, uses := token.NewFileSet(), 0
	for _, file := range files(t, ".go") {
		if path.Dir(file) != "internal/replica" || strings.HasSuffix(file, "_test.go") {
			continue
		}
		parsed, err := parser.ParseFile(set, file, read(t, file), parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range parsed.Decls {
			owner := ""
			if f, ok := decl.(*ast.FuncDecl); ok && f.Recv != nil {
				owner = types.ExprString(f.Recv.List[0].Type)
			}
			for node := range ast.Preorder(decl) {
				if field, ok := node.(*ast.SelectorExpr); ok && field.Sel.Name == "rn" {
					uses++
					if owner != "*Group" && owner != "*participant" && owner != "*recoveryPort" { // a group, as presence and recovery see it
						t.Errorf("%s: give Group a method for this", set.Position(field.Pos()))
					}
				}
			}
		}
	}
	if uses == 0 {
		t.Fatal("the raft node has another name: this test looks in the wrong place")
	}
}
