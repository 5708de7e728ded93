package format

import (
	"fmt"
	"strings"

	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/reflect/protoreflect"
)

type symbolKind int

const (
	memberSymbol symbolKind = iota // nothing refers to it
	messageSymbol
	enumSymbol
	extensionSymbol
)

type symbol struct {
	kind       symbolKind
	file       *ProtobufFile
	descriptor protoreflect.Descriptor
}

// symbolIndex has the types and extensions of many files. An extension is also listed under its [extensionKey].
type symbolIndex map[protoreflect.FullName][]symbol

func extensionKey(extended protoreflect.FullName, number protoreflect.FieldNumber) protoreflect.FullName {
	return protoreflect.FullName(fmt.Sprintf("%s#%d", extended, number))
}

func (index symbolIndex) add(file *ProtobufFile) {
	_ = walk.Descriptors(file.FileDescriptor, func(d protoreflect.Descriptor) error {
		add := func(name protoreflect.FullName, kind symbolKind) {
			index[name] = append(index[name], symbol{kind, file, d})
		}
		switch d := d.(type) {
		case protoreflect.MessageDescriptor:
			add(d.FullName(), messageSymbol)
		case protoreflect.EnumDescriptor:
			add(d.FullName(), enumSymbol)
		case protoreflect.FieldDescriptor:
			if d.IsExtension() {
				add(d.FullName(), extensionSymbol)
				add(extensionKey(d.ContainingMessage().FullName(), d.Number()), extensionSymbol)
			}
		}
		return nil
	})
}

// protobufScope resolves the names in one file. Unlike the compiler's search, a lookup does not depend on the number of imports.
type protobufScope struct {
	own     map[protoreflect.FullName]symbolKind
	index   symbolIndex
	visible map[*ProtobufFile]int // the imports and their public imports, numbered in that order
	// packages has those of the visible files, and their parents.
	packages map[protoreflect.FullName]bool
}

func (s *protobufScope) add(file *ProtobufFile) {
	_, added := s.visible[file]
	if added || file == nil {
		return
	}
	s.visible[file] = len(s.visible)
	for name := file.Package(); name != "" && !s.packages[name]; name = name.Parent() {
		s.packages[name] = true
	}
	for _, imported := range file.imports {
		if imported.public {
			s.add(imported.file)
		}
	}
}

// lookUp returns the first imported declaration of a name, and the number of imports that declare it.
func (s *protobufScope) lookUp(name protoreflect.FullName) (first symbol, count int) {
	for _, candidate := range s.index[name] {
		position, visible := s.visible[candidate.file]
		if !visible {
			continue
		}
		if count == 0 || position < s.visible[first.file] {
			first = candidate
		}
		count++
	}
	return first, count
}

// imported returns nil if no import declares the name.
func (s *protobufScope) imported(name protoreflect.FullName) protoreflect.Descriptor {
	found, _ := s.lookUp(name)
	return found.descriptor
}

func (s *protobufScope) kindOf(name protoreflect.FullName) symbolKind {
	kind, declared := s.own[name]
	if declared {
		return kind
	}
	found, _ := s.lookUp(name)
	return found.kind
}

func isType(kind symbolKind) bool      { return kind == messageSymbol || kind == enumSymbol }
func isMessage(kind symbolKind) bool   { return kind == messageSymbol }
func isExtension(kind symbolKind) bool { return kind == extensionSymbol }

// isShadowed reports whether protoc would stop at another declaration before it finds the target of a name. Only in the type of a field
// does it skip declarations of the wrong kind, as [protobufScope.resolve] always does.
func (s *protobufScope) isShadowed(within protoreflect.FullName, name string, target protoreflect.FullName) bool {
	first, _, qualified := strings.Cut(name, ".")
	for ; within != "" && within.Append(protoreflect.Name(name)) != target; within = within.Parent() {
		nearer := within.Append(protoreflect.Name(first))
		_, declared := s.own[nearer]
		if s.packages[nearer] || isType(s.kindOf(nearer)) || !qualified && (declared || s.imported(nearer) != nil) {
			return true
		}
	}
	return false
}

// resolve returns the innermost match of a name that is used within a message or package, or "". If protoc finds one, it is the same.
func (s *protobufScope) resolve(within protoreflect.FullName, name string, wanted func(symbolKind) bool) protoreflect.FullName {
	name, absolute := strings.CutPrefix(name, ".")
	if absolute {
		within = ""
	}
	for ; ; within = within.Parent() {
		full := within.Append(protoreflect.Name(name))
		if wanted(s.kindOf(full)) {
			return full
		}
		if within == "" {
			return ""
		}
	}
}
