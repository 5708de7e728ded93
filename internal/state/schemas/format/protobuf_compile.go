package format

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

const (
	// rootFile is the file name of the last source.
	rootFile = "<schema>"
	// maxCachedBytes limits the text of the imports that a parser keeps compiled from one schema to the next.
	maxCachedBytes = 2 * MaxBytes
)

// ProtobufFile is a compiled file. Its fields lead to the imported types, but its Imports method does not list their files.
type ProtobufFile struct {
	protoreflect.FileDescriptor

	imports []protobufImport // sorted by path
	scope   *protobufScope   // nil for an import
	// implicit has the messages that a map or group field declares. pinned has the map entries that are spelled as messages, and precede
	// another message. See [ProtobufFile.MessageAt].
	implicit, pinned map[protoreflect.FullName]bool

	fromDescriptor, unreadableInJava bool
}

type protobufImport struct {
	path   string
	public bool
	file   *ProtobufFile // nil if it is neither a reference nor built in; that is an error only if a type is missing
}

// CompileProtobuf compiles the last source, which may import the others. Each is text, or a file descriptor in base64.
func CompileProtobuf(ctx context.Context, sources []Source) (*ProtobufFile, error) {
	return new(protobufParser).compile(ctx, sources)
}

// protobufParser parses Protobuf. Schemas share an import if it has the same name, text and imports.
type protobufParser struct {
	cache       map[Source]*ProtobufFile // the text is empty for the files that are linked into the program
	cachedBytes int
	symbols     symbolIndex
}

func (p *protobufParser) compile(ctx context.Context, sources []Source) (file *ProtobufFile, err error) {
	defer recoverMalformed(&err)
	if p.cache == nil || p.cachedBytes > maxCachedBytes {
		*p = protobufParser{cache: map[Source]*ProtobufFile{}, symbols: symbolIndex{}}
	}
	return p.newLoader(referencesByName(sources)).compileFile(ctx, Source{rootFile, rootText(sources)})
}

// recoverMalformed must be deferred. The libraries assume that a compiler wrote a descriptor, and panic otherwise.
func recoverMalformed(err *error) {
	if recover() != nil {
		*err = errors.New("its descriptor is malformed")
	}
}

// importLoader resolves the imports of one schema.
type importLoader struct {
	*protobufParser

	references map[string]string
	loaded     map[string]*ProtobufFile
	loading    map[string]bool
}

func (p *protobufParser) newLoader(references map[string]string) *importLoader {
	return &importLoader{p, references, map[string]*ProtobufFile{}, map[string]bool{}}
}

func (l *importLoader) compileFile(ctx context.Context, source Source) (*ProtobufFile, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	parsed, err := readProtobuf(source)
	_, positioned := errors.AsType[reporter.ErrorWithPos](err)
	if err != nil && !positioned {
		err = fmt.Errorf("%s: %w", source.Name, err)
	}
	if err != nil {
		return nil, err
	}
	file := &ProtobufFile{fromDescriptor: parsed.AST() == nil}
	file.unreadableInJava = source.Name == rootFile && unreadableInJava(parsed.AST())
	file.imports, err = l.loadAll(ctx, declaredImports(parsed.FileDescriptorProto()))
	if err != nil {
		return nil, err
	}
	file.scope = &protobufScope{index: l.symbols, visible: map[*ProtobufFile]int{}, packages: map[protoreflect.FullName]bool{}}
	for _, imported := range file.imports {
		file.scope.add(imported.file)
	}
	// Connect's converter uses Confluent's options without importing them.
	if (file.fromDescriptor || strings.Contains(source.Text, "confluent.")) && file.scope.imported("confluent.field_meta") == nil {
		meta, err := l.newLoader(nil).load(ctx, confluentMeta)
		if err != nil {
			return nil, err
		}
		file.scope.add(meta)
	}
	if err := file.link(parsed); err != nil {
		return nil, err
	}
	return file, nil
}

func declaredImports(file *descriptorpb.FileDescriptorProto) (imports []protobufImport) {
	public := map[string]bool{}
	for _, path := range file.Dependency {
		public[path] = false
	}
	for _, i := range file.PublicDependency {
		public[file.Dependency[i]] = true
	}
	for _, path := range slices.Sorted(maps.Keys(public)) {
		imports = append(imports, protobufImport{path: path, public: public[path]})
	}
	return imports
}

// loadAll returns a copy of imports with the files that their paths name in this schema.
func (l *importLoader) loadAll(ctx context.Context, imports []protobufImport) (_ []protobufImport, err error) {
	imports = slices.Clone(imports)
	for i := 0; i < len(imports) && err == nil; i++ {
		imports[i].file, err = l.load(ctx, imports[i].path)
	}
	return imports, err
}

// load returns nil for an unknown path.
func (l *importLoader) load(ctx context.Context, path string) (*ProtobufFile, error) {
	file, done := l.loaded[path]
	if done {
		return file, nil
	}
	if l.loading[path] {
		return nil, fmt.Errorf("%s imports itself", path)
	}
	l.loading[path] = true
	text, isReference := l.references[path]
	if !isReference {
		text = builtInImports[path]
	}
	file, err := l.loadSource(ctx, Source{path, text})
	l.loaded[path] = file
	return file, err
}

func (l *importLoader) loadSource(ctx context.Context, source Source) (file *ProtobufFile, err error) {
	cached := l.cache[source]
	if cached != nil {
		imports, err := l.loadAll(ctx, cached.imports)
		if err != nil || slices.Equal(imports, cached.imports) {
			return cached, err
		}
	}
	if source.Text == "" {
		file = standardImport(source.Name)
	} else {
		file, err = l.compileFile(ctx, source)
	}
	if file == nil || err != nil {
		return nil, err
	}
	file.scope = nil
	l.cachedBytes += len(source.Text)
	l.symbols.add(file)
	l.cache[source] = file
	return file, nil
}

// standardImport returns one of the files under google/protobuf, or nil.
func standardImport(path string) *ProtobufFile {
	found, err := protocompile.WithStandardImports(protocompile.CompositeResolver{}).FindFileByPath(path)
	if err != nil {
		return nil
	}
	return &ProtobufFile{FileDescriptor: found.Desc}
}
