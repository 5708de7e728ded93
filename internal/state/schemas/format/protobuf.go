package format

import (
	"context"
	"encoding/base64"
	"errors"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Confluent's registry and its Java clients read Protobuf with Square's Wire, which resolves no options and validates little. This package
// therefore refuses only what leaves the encoding undefined, or what Java cannot read either.

// protobufDetails is the part of a [Schema] that only Protobuf has.
type protobufDetails struct {
	file           *ProtobufFile
	fromDescriptor bool
}

func (p *protobufParser) parse(sources []Source, strict bool) (*Schema, error) {
	file, err := p.compile(context.Background(), sources)
	if err != nil {
		return nil, err
	}
	s := &Schema{text: rootText(sources)}
	s.fromDescriptor = file.fromDescriptor
	if file.fromDescriptor || strict && file.unreadableInJava {
		printed, text, err := p.reprint(file, sources, file.keepsMap)
		if err == nil {
			file = printed
			s.text = text
		} else if file.fromDescriptor {
			return nil, err
		}
	}
	s.Protobuf = file
	s.file = file
	s.normalize = func() string { return s.normalizeProtobuf(sources) }
	s.identity, err = file.print(file.identityStyle())
	return s, err
}

// normalizeProtobuf spells all maps of a text as maps, because a Java serializer that asks for normalization omits their entries from its
// message indexes. The clients that send descriptors always count them.
func (s *Schema) normalizeProtobuf(sources []Source) string {
	if s.fromDescriptor {
		return s.text
	}
	var p protobufParser // the schema's own may be in use
	file, err := p.compile(context.Background(), sources)
	if err != nil {
		return s.text
	}
	_, text, err := p.reprint(file, sources, ownsMapEntry)
	if err != nil {
		return s.text // no other spelling keeps its message indexes within the limits
	}
	return text
}

// reprint prints a file, and compiles the text to verify that it is the same schema.
func (p *protobufParser) reprint(file *ProtobufFile, sources []Source, isMap fieldPredicate) (*ProtobufFile, string, error) {
	text, err := file.print(protobufStyle{isMap: isMap})
	if err != nil {
		return nil, "", err
	}
	sources = withRoot(sources, text)
	if err := checkSize(sources); err != nil {
		return nil, "", err
	}
	printed, err := p.compile(context.Background(), sources)
	if err != nil {
		return nil, "", err
	}
	style := file.identityStyle()
	style.isMap = isMap
	if !printAlike(file, style, printed, printed.identityStyle()) {
		return nil, "", errors.New("converting its descriptor to text would change it; register the .proto file instead")
	}
	return printed, text, nil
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

// serializeProtobuf omits the imports and options that are unresolved, because clients would fail to resolve them too.
func serializeProtobuf(compiled protoreflect.FileDescriptor) (string, error) {
	file := compiled.(*ProtobufFile)
	descriptor := protodesc.ToFileDescriptorProto(file.FileDescriptor)
	descriptor.Name = new("default") // clients rename a file when they import it
	descriptor.Dependency = nil
	for _, imported := range file.imports {
		if imported.file == nil {
			continue
		}
		if imported.public {
			descriptor.PublicDependency = append(descriptor.PublicDependency, int32(len(descriptor.Dependency)))
		}
		descriptor.Dependency = append(descriptor.Dependency, imported.path)
	}
	for _, options := range allOptions(descriptor) {
		m := options.ProtoReflect()
		m.Clear(m.Descriptor().Fields().ByName(uninterpretedOption))
	}
	b, err := proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(descriptor)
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
