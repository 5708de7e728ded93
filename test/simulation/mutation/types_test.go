package mutation

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

// listed is a package as "go list" describes it.
type listed struct {
	Dir, ImportPath, Export string
	GoFiles                 []string
	DepOnly                 bool
}

// TestEditsHaveValidTypes fails when an edit uses a name or an import that the product has lost. Compiling the overlay would take minutes,
// so it checks each edited package against the unedited form of its imports.
func TestEditsHaveValidTypes(t *testing.T) {
	overlay, err := PlantAll(root)
	if err != nil {
		t.Fatal(err)
	}
	packages := listEdited(t, overlay)
	fset := token.NewFileSet()
	config := types.Config{
		Importer: importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(packages[path].Export) }),
		Error:    func(err error) { t.Error(err) },
	}
	for _, p := range packages {
		if p.DepOnly {
			continue
		}
		var files []*ast.File
		for _, name := range append(p.GoFiles, "planted.go") {
			path := filepath.Join(p.Dir, name)
			var source any // nil = the file on disk
			if text, edited := overlay[path]; edited {
				source = text
			}
			file, err := parser.ParseFile(fset, path, source, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, file)
		}
		_, _ = config.Check(p.ImportPath, fset, files, nil) // Error gets all errors
	}
}

// listEdited returns the packages that an overlay edits and their dependencies, by import path.
func listEdited(t *testing.T, overlay Overlay) map[string]listed {
	dirs := map[string]bool{}
	for file := range overlay {
		dirs[filepath.Dir(file)] = true
	}
	args := []string{"list", "-tags", "synctests", "-deps", "-export", "-json=Dir,ImportPath,Export,GoFiles,DepOnly"}
	out, err := exec.CommandContext(t.Context(), "go", slices.AppendSeq(args, maps.Keys(dirs))...).Output()
	if err != nil {
		t.Fatal(err)
	}
	packages := map[string]listed{}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listed
		if err := decoder.Decode(&p); err != nil {
			t.Fatal(err)
		}
		packages[p.ImportPath] = p
	}
	return packages
}
