package format_test

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile/walk"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
	"github.com/whippetmq/whippet/internal/testkit/protobuftest"
	"github.com/whippetmq/whippet/internal/testkit/testseed"
)

func serializeWithLibrary(t *testing.T, file protoreflect.FileDescriptor) string {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(protodesc.ToFileDescriptorProto(file))
	if err != nil {
		t.Fatal(err)
	}
	return base64.StdEncoding.EncodeToString(b)
}

// declarations describes each declaration of a serialized descriptor. Of their order, it keeps only the indexes of messages.
func declarations(t *testing.T, serialized string) map[protoreflect.FullName]string {
	b, _ := base64.StdEncoding.DecodeString(serialized)
	file := new(descriptorpb.FileDescriptorProto)
	err := proto.Unmarshal(b, file)
	if err != nil {
		t.Fatal(err)
	}
	imports := slices.Clone(file.Dependency)
	for _, i := range file.PublicDependency {
		imports[i] += " (public)"
	}
	found := map[protoreflect.FullName]string{"": fmt.Sprint(file.GetSyntax(), file.GetPackage(), sorted(imports), file.Options)}
	messages := map[protoreflect.FullName]*descriptorpb.DescriptorProto{}
	messages[protoreflect.FullName(file.GetPackage())] = &descriptorpb.DescriptorProto{NestedType: file.MessageType}
	_ = walk.DescriptorProtos(file, func(name protoreflect.FullName, declaration proto.Message) error {
		parent := messages[name.Parent()]
		switch d := declaration.(type) {
		case *descriptorpb.DescriptorProto:
			messages[name] = d
			index := slices.Index(parent.NestedType, d)
			found[name] = fmt.Sprint(index, d.Options, sorted(d.ReservedRange), sorted(d.ReservedName), d.ExtensionRange)
		case *descriptorpb.EnumDescriptorProto:
			found[name] = fmt.Sprint(d.Value, d.Options, sorted(d.ReservedRange), sorted(d.ReservedName))
		case *descriptorpb.FieldDescriptorProto:
			if d.OneofIndex != nil {
				found[name] = parent.OneofDecl[d.GetOneofIndex()].GetName() + ": "
			}
			if d.Extendee != nil {
				d.Proto3Optional = nil // an extension has presence without it
			}
			d.OneofIndex = nil
			found[name] += fmt.Sprint(d)
		default:
			found[name] = fmt.Sprint(d)
		}
		return nil
	})
	return found
}

func sorted[T any](items []T) (texts []string) {
	for _, item := range items {
		texts = append(texts, fmt.Sprint(item))
	}
	slices.Sort(texts)
	return texts
}

// The library's compiler is the judge of names, options and indexes: in a file, in its descriptor, and in the texts that we print.
func TestGeneratedProtobufAgreesWithTheLibrary(t *testing.T) {
	const files = 60
	random := rand.New(rand.NewPCG(testseed.Get(t), 0))
	counts := map[string]int{}
	var parser format.Parser // which must not confuse the imports of different files
	for range files {
		compareWithLibrary(t, &parser, protobuftest.Generate(t, random), counts)
	}
	t.Log(counts)
	for what, least := range map[string]int{"declarations": 10 * files, "indexes": files, "printed": files / 2} {
		if counts[what] < least {
			t.Errorf("only %d %s were compared, want %d", counts[what], what, least)
		}
	}
}

func compareWithLibrary(t *testing.T, parser *format.Parser, generated protobuftest.Schema, counts map[string]int) {
	root := generated.Root()
	references := generated.Sources[:len(generated.Sources)-1]
	descriptor := serializeWithLibrary(t, root)
	want := declarations(t, descriptor)
	counts["declarations"] += len(want)
	s, err := parser.Parse(format.Protobuf, generated.Sources)
	if err != nil {
		t.Fatalf("%v\n%v", err, generated)
	}
	converted, err := parser.Parse(format.Protobuf, sources(descriptor, references...))
	if err != nil {
		t.Fatalf("its descriptor: %v\n%v", err, generated)
	}
	forms := []string{generated.Sources[len(references)].Text, s.Text(), s.Normalized(), converted.Text()}
	for i, text := range slices.Compact(forms) {
		require := func(what, problem string) {
			if problem != "" {
				t.Fatalf("%s: %s\n%v// as\n%s", what, problem, generated, text)
			}
		}
		ours, err := parser.ParseStored(format.Protobuf, sources(text, references...))
		if err != nil {
			require("we refuse it", err.Error())
		}
		require("our descriptor", cmp.Diff(want, declarations(t, serialize(t, ours))))
		require("our verdict", verdict(ours, s)+verdict(s, ours))
		require("our indexes", compareIndexes(ours, root.Messages(), nil, counts))
		if i == 0 || root.Syntax() == protoreflect.Editions { // which we print in Java's spelling
			continue
		}
		counts["printed"]++
		theirs, _, err := generated.Compile(root.Path(), text)
		if err != nil {
			require("the library refuses it", err.Error())
		}
		got := declarations(t, serializeWithLibrary(t, theirs))
		for name, description := range want {
			if got[name] == strings.Replace(description, "map_entry:true", "<nil>", 1) { // spelled out to keep Java's indexes
				got[name] = description
			}
		}
		require("the library's descriptor", cmp.Diff(want, got))
	}
}

func TestPrintedNamesAreNotShadowedForProtoc(t *testing.T) {
	const option = `import "google/protobuf/descriptor.proto"; extend google.protobuf.FieldOptions { optional bool x = 5000; }`
	for text, want := range map[string]string{
		option + "package p; message p {} message M { optional bool a = 1 [(x) = true]; }":                "(.p.x)",
		option + "package p; message M { optional bool p = 1; optional bool a = 2 [(x) = true]; }":        "(p.x)",
		option + "message M { optional bool x = 1; optional bool a = 2 [(.x) = true]; }":                  "(.x)",
		"message A {} message B {} service S { rpc A(.A) returns (B); }":                                  "rpc A(.A) returns (B)",
		"message A { extensions 1; } message M { optional .A A = 1; extend .A { optional bool b = 1; } }": "optional A A = 1;\n  extend .A",
	} {
		printed := parse(t, format.Protobuf, text).Normalized()
		_, _, err := protobuftest.Schema{}.Compile("a", printed)
		if err != nil || !strings.Contains(printed, want) {
			t.Errorf("%s\nis printed as\n%s\nwant %s, error %v", text, printed, want, err)
		}
	}
}

// compareIndexes requires that the indexes of each message select it. They may be ambiguous only in a file with a map or a group.
func compareIndexes(ours *format.Schema, list protoreflect.MessageDescriptors, path []int64, counts map[string]int) string {
	mayBeAmbiguous := strings.Contains(ours.Text(), "map<") || strings.Contains(ours.Text(), "group ")
	for i := range list.Len() {
		want := list.Get(i)
		indexes := append(slices.Clip(path), int64(i))
		got, err := ours.Protobuf.(*format.ProtobufFile).MessageAt(indexes)
		switch {
		case want.IsMapEntry(), err != nil && mayBeAmbiguous && strings.Contains(err.Error(), "ambiguous"):
		case err != nil || got.FullName() != want.FullName():
			return fmt.Sprintf("%v do not select %s: %v", indexes, want.FullName(), err)
		default:
			counts["indexes"]++
		}
		problem := compareIndexes(ours, want.Messages(), indexes, counts)
		if problem != "" {
			return problem
		}
	}
	return ""
}
