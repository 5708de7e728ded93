package compat

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
)

var (
	// firstPackages are in every release.
	firstPackages  = []string{module + "client", module + "wire", module + "server", module + "whippettest"}
	publicPackages = append([]string{module + "objstore", module + "objstore/s3"}, firstPackages...)
)

// declarationSuffix ends the name of a file with the declarations of a package.
const declarationSuffix = ".txt"

// movedPackages translates the paths of internal packages in a baseline. Programs use their types, but cannot import them.
var movedPackages = strings.NewReplacer(
	"internal/credential", "internal/auth/credential",
	"internal/memory", "internal/base/memory",
	"internal/telemetry", "internal/base/telemetry",
)

func TestGoAPI(t *testing.T) {
	t.Parallel()
	current := compiledPackages(t)
	eachRelease(t, func(t *testing.T, dir string) {
		old, files := map[string]string{}, os.DirFS(filepath.Join(dir, "api"))
		must(t, fs.WalkDir(files, ".", func(name string, _ fs.DirEntry, err error) error {
			if path, ok := strings.CutSuffix(name, declarationSuffix); ok {
				old[movedPackages.Replace(module+path)] = movedPackages.Replace(string(readFile(t, filepath.Join(dir, "api", name))))
			}
			return err
		}))
		if len(old) < len(firstPackages) {
			t.Fatalf("the baseline has only %d packages", len(old))
		}
		// A recording may have more than programs can reach: see visible.
		public := slices.DeleteFunc(slices.Clone(publicPackages), func(path string) bool { return old[path] == "" })
		old = declarations(t, &sourceImporter{sources: old, others: current, checked: map[string]*types.Package{}}, public...)
		for _, change := range incompatibleChanges(t, old, current) {
			t.Error(change)
		}
	})
}

func recordAPI(t *testing.T, dir string) {
	for path, source := range declarations(t, compiledPackages(t), publicPackages...) {
		file := filepath.Join(dir, "api", strings.TrimPrefix(path, module)+declarationSuffix)
		must(t, os.MkdirAll(filepath.Dir(file), 0o755))
		writeFile(t, file, []byte(source))
	}
}

// incompatibleChanges compares the declarations of a release, by import path, with the current packages.
func incompatibleChanges(t *testing.T, old map[string]string, current types.Importer) (changes []string) {
	released := &sourceImporter{sources: old, others: current, checked: map[string]*types.Package{}}
	for path := range old {
		before, err := released.Import(path)
		must(t, err)
		now, err := current.Import(path)
		must(t, err)
		for _, c := range apidiff.Changes(before, now).Changes {
			newVersion := path == module+"client" && strings.HasPrefix(c.Message, "Version: value changed")
			if !c.Compatible && !newVersion {
				changes = append(changes, before.Name()+": "+c.Message)
			}
		}
	}
	return changes
}

// compiledPackages imports the public packages and their dependencies from the build cache.
func compiledPackages(t *testing.T) types.Importer {
	args := append([]string{"list", "-deps", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, publicPackages...)
	list := exec.CommandContext(t.Context(), "go", args...)
	list.Stderr = t.Output()
	out, err := list.Output()
	must(t, err)
	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[path] = file
	}
	return importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		if files[path] == "" {
			return nil, fmt.Errorf("the public packages no longer depend on %s", path)
		}
		return os.Open(files[path])
	})
}

// sourceImporter type-checks packages of one file each, and leaves all others to another importer.
type sourceImporter struct {
	sources map[string]string
	others  types.Importer
	checked map[string]*types.Package
}

func (i *sourceImporter) Import(path string) (*types.Package, error) {
	source, ok := i.sources[path]
	if !ok {
		return i.others.Import(path)
	}
	if pkg := i.checked[path]; pkg != nil {
		return pkg, nil
	}
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	checker := types.Config{Importer: i, IgnoreFuncBodies: true}
	i.checked[path], err = checker.Check(path, files, []*ast.File{file}, nil)
	return i.checked[path], err
}

func TestIncompatibleChangesAreReported(t *testing.T) {
	t.Parallel()
	const source = `package config
type Config struct{ Path string; TCP *TCP; cache Cache }
type TCP struct{ Address string }
func (*TCP) Show() {}
type Cache struct{ Size int }
---
package client
import "` + module + `internal/config"
const Version = "1"
const Limit = 10
type Config = config.Config
type Options struct{ Retries int }
type Queue struct{ items []int }
func Connect(address string) {}
`
	compile := func(source string) types.Importer {
		config, client, _ := strings.Cut(source, "---")
		sources := map[string]string{module + "internal/config": config, module + "client": client}
		return &sourceImporter{sources: sources, checked: map[string]*types.Package{}}
	}
	old := declarations(t, compile(source), module+"client")
	for name, c := range map[string]struct{ old, new, want string }{
		"new version":            {`Version = "1"`, `Version = "2"`, ""},
		"new field":              {"Retries int", "Retries, Pause int", ""},
		"never comparable":       {"items []int", "items map[int]int", ""},
		"unexposed type":         {"Size int", "Bytes int", ""},
		"removed version":        {`const Version = "1"`, "", "client: Version: removed"},
		"changed constant":       {"Limit = 10", "Limit = 11", "client: Limit: value changed"},
		"removed function":       {"func Connect", "func Dial", "client: Connect: removed"},
		"no longer comparable":   {"Retries int", "Retries int; hooks []int", "client: Options: old is comparable, new is not"},
		"field behind an alias":  {"Path string", "Dir string", "config: Config.Path: removed"},
		"nested internal field":  {"Address string", "Address int", "config: TCP.Address: changed"},
		"nested internal method": {"Show", "Print", "config: (*TCP).Show: removed"},
	} {
		t.Run(name, func(t *testing.T) {
			got := strings.Join(incompatibleChanges(t, old, compile(strings.Replace(source, c.old, c.new, 1))), "\n")
			if !strings.Contains(got, c.want) || c.want == "" && got != "" {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
