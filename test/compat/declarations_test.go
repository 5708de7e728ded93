package compat

import (
	"fmt"
	"go/format"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// declarations renders the API of packages as Go source without function bodies, by import path. Unlike export data, source can be
// reviewed, and every later toolchain reads it. It includes the internal types that the API exposes, such as the one behind the alias
// server.Config, which apidiff alone would compare by name only.
func declarations(t *testing.T, from types.Importer, paths ...string) map[string]string {
	exposed := exposure{}
	for _, path := range paths {
		pkg, err := from.Import(path)
		must(t, err)
		for _, name := range pkg.Scope().Names() {
			if o := pkg.Scope().Lookup(name); o.Exported() {
				exposed.addObject(o)
			}
		}
	}
	files := map[*types.Package]*declarationFile{}
	for _, o := range slices.SortedFunc(maps.Keys(exposed), func(a, b types.Object) int { return strings.Compare(a.Name(), b.Name()) }) {
		if files[o.Pkg()] == nil {
			files[o.Pkg()] = &declarationFile{pkg: o.Pkg(), imports: map[string]bool{}}
		}
		files[o.Pkg()].declare(o)
	}
	sources := map[string]string{}
	for pkg, f := range files {
		imports := strings.Join(slices.Sorted(maps.Keys(f.imports)), "\n")
		source, err := format.Source(fmt.Appendf(nil, "package %s\n\n%s\n\n%s", pkg.Name(), imports, &f.body))
		must(t, err)
		sources[pkg.Path()] = string(source)
	}
	return sources
}

// exposure is the set of this module's package-level objects that a program can reach through exported names.
type exposure map[types.Object]bool

func (e exposure) addObject(o types.Object) {
	if e[o] || o.Pkg() == nil || !strings.HasPrefix(o.Pkg().Path(), module) {
		return
	}
	e[o] = true
	e.addType(o.Type())
	e.addType(o.Type().Underlying())
	switch t := o.Type().(type) {
	case *types.Alias:
		e.addType(t.Rhs())
	case *types.Named:
		for m := range t.Methods() {
			if m.Exported() {
				e.addType(m.Type())
			}
		}
	}
}

func (e exposure) addType(t types.Type) {
	switch t := t.(type) {
	case *types.Alias:
		e.addObject(t.Obj())
	case *types.Named:
		e.addObject(t.Obj())
		for argument := range t.TypeArgs().Types() {
			e.addType(argument)
		}
	case *types.Struct:
		for f := range t.Fields() {
			if visible(f) {
				e.addType(f.Type())
			}
		}
	case *types.Interface:
		for m := range t.Methods() {
			e.addType(m.Type())
		}
	case *types.Signature:
		e.addType(t.Params())
		e.addType(t.Results())
	case *types.Tuple:
		for v := range t.Variables() {
			e.addType(v.Type())
		}
	case *types.Map:
		e.addType(t.Key())
		e.addType(t.Elem())
	case interface{ Elem() types.Type }:
		e.addType(t.Elem())
	}
}

// visible reports whether a field is part of the API. An unexported embedded type can contribute exported fields and methods.
func visible(field *types.Var) bool {
	// server.Option's unexported parameter embeds the hooks of tests, which lead to all internals. No program can name that parameter.
	isTestHook := field.Type().String() == module+"internal/node/machine.Machine"
	return (field.Exported() || field.Embedded()) && !isTestHook
}

// declarationFile collects the declarations of one package.
type declarationFile struct {
	pkg     *types.Package
	imports map[string]bool
	body    strings.Builder
}

func (f *declarationFile) qualify(pkg *types.Package) string {
	if pkg == f.pkg {
		return ""
	}
	f.imports[fmt.Sprintf("import %q", pkg.Path())] = true
	return pkg.Name()
}

func (f *declarationFile) typeString(t types.Type) string { return types.TypeString(t, f.qualify) }

// generatedName matches what the compiler calls the unnamed results of a function that returns from a loop over an iterator.
var generatedName = regexp.MustCompile(`#rv\d+`)

func (f *declarationFile) declare(o types.Object) {
	switch o := o.(type) {
	case *types.Const:
		typ := f.typeString(o.Type())
		if strings.HasPrefix(typ, "untyped ") {
			typ = ""
		}
		fmt.Fprintf(&f.body, "const %s %s = %s\n", o.Name(), typ, o.Val().ExactString())
	case *types.Func:
		fmt.Fprintf(&f.body, "%s {}\n", generatedName.ReplaceAllString(types.ObjectString(o, f.qualify), "_"))
	default:
		if named, ok := o.Type().(*types.Named); ok && named.Obj() == o {
			f.declareType(named)
		} else { // a variable or an alias
			fmt.Fprintln(&f.body, types.ObjectString(o, f.qualify))
		}
	}
}

func (f *declarationFile) declareType(t *types.Named) {
	if s, ok := t.Underlying().(*types.Struct); ok {
		fmt.Fprintf(&f.body, "type %s struct {\n", f.typeString(t))
		for field := range s.Fields() {
			if field.Embedded() {
				fmt.Fprintln(&f.body, f.typeString(field.Type()))
			} else if field.Exported() {
				fmt.Fprintln(&f.body, field.Name(), f.typeString(field.Type()))
			}
		}
		if !types.Comparable(s) {
			fmt.Fprintln(&f.body, "_ func() // not comparable")
		}
		fmt.Fprintln(&f.body, "}")
	} else {
		fmt.Fprintf(&f.body, "type %s %s\n", f.typeString(t), f.typeString(t.Underlying()))
	}
	for m := range t.Methods() {
		if m.Exported() {
			signature := generatedName.ReplaceAllString(strings.TrimPrefix(f.typeString(m.Type()), "func"), "_")
			fmt.Fprintf(&f.body, "func (%s) %s%s {}\n", f.typeString(m.Signature().Recv().Type()), m.Name(), signature)
		}
	}
}
