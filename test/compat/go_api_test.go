package compat

import (
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// apiPackages are the public packages, and the one that has the types behind the alias server.Config.
var apiPackages = []string{"client", "wire", "server", "whippettest", "objstore", "objstore/s3", "internal/config"}

// goAPI lists the exported names with their types, and the fields and methods of each type.
func goAPI(t *testing.T, packages types.Importer) surface {
	s := surface{}
	for _, path := range apiPackages {
		pkg, err := packages.Import(module + path)
		must(t, err)
		for _, name := range pkg.Scope().Names() {
			o := pkg.Scope().Lookup(name)
			_, isType := o.(*types.TypeName)
			switch {
			case !o.Exported():
			case isType:
				s[pkg.Name()+"."+name] = members(o.Type())
			case path != "internal/config":
				s[pkg.Name()+"."+name] = []string{typeText(o.Type())}
			}
		}
	}
	return s
}

func members(t types.Type) (list []string) {
	if fields, ok := t.Underlying().(*types.Struct); ok {
		for field := range fields.Fields() {
			if field.Exported() {
				list = append(list, field.Name()+"="+typeText(field.Type()))
			}
		}
	}
	if !types.IsInterface(t) {
		t = types.NewPointer(t)
	}
	for method := range types.NewMethodSet(t).Methods() {
		if method.Obj().Exported() {
			list = append(list, method.Obj().Name()+typeText(method.Type()))
		}
	}
	return list
}

// typeText omits spaces, and the names of a function's parameters.
func typeText(t types.Type) string {
	signature, ok := t.(*types.Signature)
	if !ok {
		return strings.ReplaceAll(types.TypeString(t, (*types.Package).Name), " ", "")
	}
	text := func(tuple *types.Tuple) string {
		var list []string
		for v := range tuple.Variables() {
			list = append(list, typeText(v.Type()))
		}
		return strings.Join(list, ",")
	}
	parameters := text(signature.Params())
	if signature.Variadic() {
		parameters += "..."
	}
	return "(" + parameters + ")" + text(signature.Results())
}

// compiledPackages imports apiPackages and their dependencies from the build cache.
func compiledPackages(t *testing.T) types.Importer {
	args := []string{"list", "-deps", "-export", "-f", "{{.ImportPath}} {{.Export}}"}
	for _, path := range apiPackages {
		args = append(args, module+path)
	}
	list := exec.CommandContext(t.Context(), "go", args...)
	list.Stderr = t.Output()
	out, err := list.Output()
	must(t, err)
	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[path] = file
	}
	return importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })
}
