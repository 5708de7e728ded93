package topicconfig

import (
	"cmp"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/testdoc"
)

func TestManualIsCurrent(t *testing.T) {
	const page = "reference/topic-configs.md"
	rows := testdoc.Lines(t, "table.go", "//", "{name: ")
	if len(rows) != len(table) {
		t.Fatalf("%d of %d rows begin a line with their name", len(rows), len(table))
	}
	inWords := map[string]string{maxMessageBytes: "the node's limit", minISR: "a majority"}
	effective, ignored := testdoc.Header("Config", "Default", "Values", "Description"), testdoc.Header("Config", "Reason")
	for i, e := range withFactor(3).Defaults() {
		name, doc := testdoc.Code(e.Name), testdoc.Escape(table[i].doc+" "+rows[i].Comment)
		if table[i].doc == "" {
			ignored += testdoc.Row(name, e.Doc+doc)
			continue
		}
		if e.Default == unlimited {
			inWords[e.Name] = "no limit"
		}
		values := cmp.Or(testdoc.Code(strings.Join(table[i].choices, "`, `")), e.Type.String())
		effective += testdoc.Row(name, cmp.Or(inWords[e.Name], testdoc.Code(e.Default)), values, doc)
	}
	testdoc.Check(t, page, "internal/state/topicconfig/table.go", effective+"\n## Configs without effect\n\n"+ignored)

	queues := testdoc.Header("Config", "Default of a share group", "Default of a queue", "Description")
	for _, c := range metadata.QueueConfigs {
		queues += testdoc.Row(testdoc.Code(c.Name), testdoc.Code(c.Default(nil)), testdoc.Code(c.Default(&metadata.Queue{Native: true})), c.Doc)
	}
	testdoc.Check(t, page, "internal/state/metadata/queue_settings.go", queues)
}
