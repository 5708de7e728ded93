package format_test

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/whippetmq/whippet/internal/state/schemas/format"
)

func numbered(pattern string, count int, separator string) string {
	items := make([]string, count)
	for i := range items {
		items[i] = fmt.Sprintf(pattern, i+1)
	}
	return strings.Join(items, separator)
}

func encodeMessage(message *descriptorpb.DescriptorProto) string {
	b, _ := proto.Marshal(&descriptorpb.FileDescriptorProto{MessageType: []*descriptorpb.DescriptorProto{message}})
	return base64.StdEncoding.EncodeToString(b)
}

func TestProtobufLimitsPrecedeTheWork(t *testing.T) {
	const comment = "// This is the entry of a map. It is spelled out to keep the indexes of the messages after it."
	deep := "option (x) = " + strings.Repeat("{a", 200) + ":1" + strings.Repeat("}", 200) + ";"
	long := strings.Repeat("M", 600)
	_, longName := format.CompileProtobuf(t.Context(), sources("message "+long+" {}"))
	uncompiled := &descriptorpb.MessageOptions{UninterpretedOption: []*descriptorpb.UninterpretedOption{{}}}
	for name, tt := range map[string]struct{ text, refusal string }{
		"option in a comment":   {"message M {\n" + comment + deep + "\n}", ""},
		"comment after a field": {"message M { optional bool a = 1; " + comment + "\n}", ""},
		"name in a text":        {"message " + long + " { bool unlabeled = 1; }", longName.Error()},
		"name in a descriptor":  {encodeMessage(&descriptorpb.DescriptorProto{Name: &long, Options: uncompiled}), longName.Error()},
		"options of ranges": {
			"message M { extensions " + numbered("%d", 2000, ",") + ` [(a) = "` + strings.Repeat("x", 2000) + `"]; }`, "extension ranges",
		},
		"options of few ranges":  {"message M { extensions 1, 2 [(a) = 1]; }", ""},
		"comments on a line":     {"message M {" + strings.Repeat("/**/;", 22_000) + "}", "lines are too long"},
		"comments on many lines": {"message M {" + strings.Repeat("/**/;\n", 22_000) + "}", ""},
		"names on a line":        {"message M { reserved " + numbered(`"a%d"`, 17_000, ",") + "; }", "lines are too long"},
		"invalid reserved names": {"message M { reserved " + numbered(`"%d"`, 200, ",") + "; }", "reserved name"},
		"minified":               {numbered(`/* c */message M%d{optional string a=1[default="x"];reserved "b";}`, 1600, ""), ""},
	} {
		_, err := format.CompileProtobuf(t.Context(), sources(tt.text))
		if (err == nil) != (tt.refusal == "") || !strings.Contains(fmt.Sprint(err), tt.refusal) {
			t.Errorf("%s: got %.200v, want %q", name, err, tt.refusal)
		}
	}
}

func TestImportedDescriptorNeedsValidFieldNumbers(t *testing.T) {
	for number, valid := range map[int32]bool{2: true, 1: false, 0: false, -1: false, 1 << 29: false} {
		integer := descriptorpb.FieldDescriptorProto_TYPE_INT32.Enum()
		imported := encodeMessage(&descriptorpb.DescriptorProto{Name: new("A"), Field: []*descriptorpb.FieldDescriptorProto{
			{Name: new("a"), Number: new(int32(1)), Type: integer}, {Name: new("b"), Number: &number, Type: integer},
		}})
		_, err := format.CompileProtobuf(t.Context(), sources(`import "a";`, format.Source{Name: "a", Text: imported}))
		if (err == nil) != valid {
			t.Errorf("numbers 1 and %d: %v", number, err)
		}
	}
}
