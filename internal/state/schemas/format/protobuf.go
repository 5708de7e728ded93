package format

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// rootFile is the file name of the last source.
const rootFile = "<schema>"

// CompileProtobuf compiles the last source, which may import the others. Each is text, or a file descriptor in base64.
func CompileProtobuf(ctx context.Context, sources []Source) (linker.Result, error) {
	return withRepairs(sources, len(sources), func(sources []Source) (linker.Result, error) { return linkProtobuf(ctx, sources) })
}

func linkProtobuf(ctx context.Context, sources []Source) (linker.Result, error) {
	texts := referencesByName(sources)
	texts[rootFile] = rootText(sources)
	find := func(name string) (protocompile.SearchResult, error) {
		text, found := texts[name]
		if !found {
			text, found = builtInImports[name]
		}
		if !found {
			return protocompile.SearchResult{}, fmt.Errorf("the import %s is not among its references", name)
		}
		return readProtobuf(name, text)
	}
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(protocompile.ResolverFunc(find)), MaxParallelism: 1}
	files, err := compiler.Compile(ctx, rootFile)
	if err != nil {
		return nil, err
	}
	return files[0].(linker.Result), nil // only the standard imports have another type
}

// readProtobuf parses one file, and checks the limits before it is linked.
func readProtobuf(name, text string) (result protocompile.SearchResult, err error) {
	defer func() {
		if _, positioned := errors.AsType[reporter.ErrorWithPos](err); err != nil && !positioned {
			err = fmt.Errorf("%s: %w", name, err) // otherwise the compiler reports the file as missing
		}
	}()
	if file := decodeDescriptor(text); file != nil {
		file.Name = &name
		if err := errors.Join(checkDescriptor(file.ProtoReflect()), checkDeclarations(file)); err != nil {
			return result, err
		}
		return protocompile.SearchResult{Proto: file}, walk.DescriptorProtos(file, setJSONName)
	}
	if err := checkProtobufNesting(text); err != nil {
		return result, err
	}
	handler := reporter.NewHandler(nil)
	if result.AST, err = parser.Parse(name, strings.NewReader(text), handler); err != nil {
		return result, err
	}
	parsed, err := parser.ResultFromAST(result.AST, false, handler)
	if err != nil {
		return result, err
	}
	file := parsed.FileDescriptorProto()
	hasMapEntries := markMapEntries(file.MessageType)
	switch err := checkDeclarations(file); {
	case err != nil:
		return result, err
	case hasMapEntries:
		return protocompile.SearchResult{Proto: file}, nil
	case hasLongLine(text): // validate it here, and link it without positions
		_, err := parser.ResultFromAST(result.AST, true, handler)
		return protocompile.SearchResult{Proto: file}, err
	}
	return result, nil
}

// decodeDescriptor returns nil for source text.
func decodeDescriptor(text string) *descriptorpb.FileDescriptorProto {
	file := new(descriptorpb.FileDescriptorProto)
	if b, err := base64.StdEncoding.DecodeString(text); err != nil || proto.Unmarshal(b, file) != nil {
		return nil
	}
	return file
}

// setJSONName fills in a field's default JSON name, which the compiler requires and generated descriptors omit.
func setJSONName(_ protoreflect.FullName, declaration proto.Message) error {
	if f, ok := declaration.(*descriptorpb.FieldDescriptorProto); ok && f.JsonName == nil {
		words := strings.Split(f.GetName(), "_")
		for i, word := range words {
			if i > 0 && word != "" {
				words[i] = strings.ToUpper(word[:1]) + word[1:]
			}
		}
		f.JsonName = new(strings.Join(words, ""))
	}
	return nil
}

// markMapEntries interprets "option map_entry = true", and reports whether it occurs. Text that another program printed from a descriptor
// can spell a map that way, which the compiler accepts only in a descriptor.
func markMapEntries(messages []*descriptorpb.DescriptorProto) (found bool) {
	for _, m := range messages {
		if slices.ContainsFunc(m.GetOptions().GetUninterpretedOption(), func(o *descriptorpb.UninterpretedOption) bool {
			return o.Name[0].GetNamePart() == "map_entry" && !o.Name[0].GetIsExtension() && o.GetIdentifierValue() == "true"
		}) {
			m.Options, found = &descriptorpb.MessageOptions{MapEntry: new(true)}, true
		}
		found = markMapEntries(m.NestedType) || found
	}
	return found
}

// protobufDetails is the part of a [Schema] that only Protobuf has.
type protobufDetails struct {
	fromDescriptor bool
}

// protobufParser parses Protobuf.
type protobufParser struct{}

func (*protobufParser) parse(sources []Source, strict bool) (*Schema, error) {
	stored := len(sources)
	if strict {
		stored-- // only its references
	}
	return withRepairs(sources, stored, parseProtobuf)
}

// protobufVerbatimParts implements [Schema.verbatimParts].
func (s *Schema) protobufVerbatimParts() (parts []string) {
	for message := range all(s.Protobuf.Messages()) {
		parts = append(parts, string(message.FullName()))
		for field := range all(message.Fields()) {
			if field.Kind() != protoreflect.GroupKind {
				parts = append(parts, string(field.Name()))
			}
		}
	}
	return parts
}

func parseProtobuf(sources []Source) (*Schema, error) {
	s, err := identifyProtobuf(sources)
	if err != nil {
		return nil, err
	}
	// The compiler fully validates only ordinary text, so the other two forms are converted to that.
	if isDescriptor := decodeDescriptor(s.text) != nil; isDescriptor || strings.Contains(s.text, "map_entry") {
		printed, err := reprintProtobuf(s, sources)
		if err != nil {
			return nil, err
		}
		if s.Protobuf = printed.Protobuf; isDescriptor {
			s.text, s.fromDescriptor = printed.text, true
		}
	}
	s.normalize = func() string {
		if printed, err := reprintProtobuf(s, sources); err == nil {
			return printed.text
		}
		return s.text // no other spelling keeps its message indexes within the limits
	}
	return s, nil
}

func serializeProtobuf(file protoreflect.FileDescriptor) (string, error) {
	descriptor := protodesc.ToFileDescriptorProto(file)
	descriptor.Name, descriptor.SourceCodeInfo = new("default"), nil // clients rename a file when they import it
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(descriptor)
	return base64.StdEncoding.EncodeToString(b), err
}

// all iterates over a list of descriptors.
func all[T any](list interface {
	Len() int
	Get(int) T
}) func(func(T) bool) {
	return func(yield func(T) bool) {
		for i := range list.Len() {
			if !yield(list.Get(i)) {
				return
			}
		}
	}
}

// allMessages returns messages and those nested in them, in the order of their indexes.
func allMessages(list protoreflect.MessageDescriptors) (messages []protoreflect.MessageDescriptor) {
	for m := range all(list) {
		messages = append(append(messages, m), allMessages(m.Messages())...)
	}
	return messages
}
