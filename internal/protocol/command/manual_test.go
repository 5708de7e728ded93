package command

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testdoc"
	"github.com/whippetmq/whippet/wire"
)

// wireDir is the same relative to this package and to the generated page.
const wireDir = "../../../wire/"

// wireType is the doc comment of a type in package wire. Its indented lines are the layout.
type wireType struct{ link, prose, layout string }

func readWireTypes(t *testing.T) map[string]wireType {
	files, err := filepath.Glob(wireDir + "*.go")
	if err != nil {
		t.Fatal(err)
	}
	types, declaration := map[string]wireType{}, regexp.MustCompile(`(?m)^((?://.*\n)+)type (\w+) `)
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range declaration.FindAllStringSubmatch(string(source), -1) {
			doc := wireType{link: fmt.Sprintf("[%s](%s)", m[2], filepath.ToSlash(file))}
			for line := range strings.SplitSeq(m[1], "\n") {
				if layout, ok := strings.CutPrefix(line, "//\t"); ok {
					doc.layout += " " + strings.ReplaceAll(layout, "str32", "text32")
				} else {
					doc.prose += strings.TrimPrefix(line, "//")
				}
			}
			types[m[2]] = doc
		}
	}
	return types
}

func TestManualIsCurrent(t *testing.T) {
	types, namedReply := readWireTypes(t), regexp.MustCompile(`Reply: (\w+)`)
	requires := map[wire.Auth]string{wire.AuthSession: "session", wire.AuthPermission: "permission"}
	firstUse := map[string]wire.Code{}
	table := testdoc.Header("Code", "Command", "Requires", "Request", "Reply")
	for _, c := range wire.Commands() {
		if !c.Code.Extension() {
			continue
		}
		if c.Operation != wire.OpNonReplicated || c.Auth == wire.AuthNone || c.Self {
			t.Errorf("%s differs from what the page says of all extension commands: %+v", c.Name, c)
		}
		request, reply := types[c.Name], ""
		if request.layout == "" && reflect.TypeOf(c.New()).Elem().Size() > 0 {
			t.Errorf("the doc comment of wire.%s needs its layout, as an indented line", c.Name)
		}
		switch m := namedReply.FindStringSubmatch(request.prose); {
		case m == nil && strings.Contains(request.prose, "The reply is empty."):
		case m == nil || types[m[1]].link == "":
			t.Errorf(`the doc comment of wire.%s needs "Reply: TYPE" with a documented type, or "The reply is empty."`, c.Name)
		case types[m[1]].layout == "": // its comment describes it in prose
			reply = types[m[1]].link
		case firstUse[m[1]] != 0:
			reply = fmt.Sprintf("as %d", firstUse[m[1]])
		default:
			reply, firstUse[m[1]] = types[m[1]].layout, c.Code
		}
		table += testdoc.Row(fmt.Sprintf("%d", c.Code), request.link, requires[c.Auth], request.layout, reply)
	}
	testdoc.Check(t, "internals/protocol/extension.md", "the command table and the doc comments of package wire", table)
}
