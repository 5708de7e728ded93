package format

import (
	"errors"
	"fmt"
	"slices"

	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// A record names its type by a path of indexes, which clients count in two ways. Python and Go count all messages of a descriptor,
// including those that map and group fields declare. Java counts only those that the text spells as messages. The two spellings of a map
// are therefore different schemas if its entry precedes another message.

func (f *ProtobufFile) classifyNestedMessages() {
	f.pinned = map[protoreflect.FullName]bool{}
	_ = walk.Descriptors(f.FileDescriptor, func(d protoreflect.Descriptor) error {
		switch d := d.(type) {
		case protoreflect.FieldDescriptor:
			if declaresGroup(d) {
				f.implicit[d.Message().FullName()] = true
			}
		case protoreflect.MessageDescriptor:
			followed := false
			for _, nested := range slices.Backward(slices.Collect(all(d.Messages()))) {
				followed = followed || !nested.IsMapEntry()
				if followed && nested.IsMapEntry() && !f.implicit[nested.FullName()] {
					f.pinned[nested.FullName()] = true
				}
			}
		}
		return nil
	})
}

type fieldPredicate func(protoreflect.FieldDescriptor) bool

func declaresGroup(field protoreflect.FieldDescriptor) bool {
	return field.Syntax() != protoreflect.Editions && field.Kind() == protoreflect.GroupKind && field.Message() != nil
}

// ownsMapEntry reports whether a field can be spelled as a map.
func ownsMapEntry(field protoreflect.FieldDescriptor) bool {
	return field.IsMap() && field.Message().Parent() == field.Parent()
}

// keepsMap reports whether a field can be spelled as a map without changing an index.
func (f *ProtobufFile) keepsMap(field protoreflect.FieldDescriptor) bool {
	return ownsMapEntry(field) && !f.pinned[field.Message().FullName()]
}

// unwrap returns the file that defines the types of records. Java lets a file without messages stand for the only one that it exports.
func (f *ProtobufFile) unwrap() *ProtobufFile {
	if f.Messages().Len() == 0 && len(f.imports) == 1 && f.imports[0].public && f.imports[0].file != nil {
		return f.imports[0].file
	}
	return f
}

// MessageAt returns the type that a record's indexes select. It fails if that depends on which client wrote the record.
func (f *ProtobufFile) MessageAt(indexes []int64) (protoreflect.MessageDescriptor, error) {
	f = f.unwrap()
	if len(indexes) == 0 {
		indexes = []int64{0}
	}
	found := f.candidatesAt(f.Messages(), indexes[0])
	for _, index := range indexes[1:] {
		var nested []protoreflect.MessageDescriptor
		for _, m := range found {
			nested = append(nested, f.candidatesAt(m.Messages(), index)...)
		}
		found = nested
	}
	switch len(found) {
	case 0:
		return nil, errors.New("its message indexes select no message type of the schema")
	case 1:
		return found[0], nil
	}
	return nil, fmt.Errorf("its message indexes are ambiguous: clients count map fields differently, so they can select %s or %s",
		found[0].FullName(), found[1].FullName())
}

// candidatesAt returns the messages that can have an index. A client may count any number of the implicit messages before one, since Go's
// serializer and other registries move all fields before the nested messages.
func (f *ProtobufFile) candidatesAt(messages protoreflect.MessageDescriptors, index int64) (found []protoreflect.MessageDescriptor) {
	explicit := int64(0)
	for m := range all(messages) {
		implicit := f.implicit[m.FullName()]
		if explicit > index {
			break
		}
		if index <= int64(m.Index()) && !implicit || index == int64(m.Index()) && !m.IsMapEntry() {
			found = append(found, m)
		}
		if !implicit {
			explicit++
		}
	}
	return found
}
