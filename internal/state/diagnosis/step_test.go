package diagnosis

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/wire"
)

func TestStepIsRenderedFromItsCommands(t *testing.T) {
	got := advise("%s Or run %s.", advise("Run %s.", command("queue get %s %s", "orders", "$(x)")), lossy("partition recover %s %d", "a", 3))
	want := Step{
		Text: "Run `whippet queue get orders NAME`. Or run `whippet partition recover a 3` (can lose records).",
		Commands: []wire.AdvisedCommand{
			{Args: []string{"queue", "get", "orders", "NAME"}},
			{Args: []string{"partition", "recover", "a", "3"}, CanLoseRecords: true},
		},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v", got)
	}
}

func TestNoRuleWritesACommandAsText(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if file != "step.go" && !strings.HasSuffix(file, "_test.go") && regexp.MustCompile(`whippet \w`).Match(source) {
			t.Errorf("%s spells out a command; use command or lossy", file)
		}
	}
}
