package kafka

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/internal/testkit/testdoc"
)

func TestManualIsCurrent(t *testing.T) {
	apis, rows := newAPITable(), testdoc.Lines(t, "apis.go", "//", "{key: ")
	if len(rows) != len(apis) {
		t.Fatalf("%d of %d rows begin a line with their key", len(rows), len(apis))
	}
	asInKafka := strings.NewReplacer("SASL", "Sasl", "ACL", "Acl", "SCRAM", "Scram", "ID", "Id", "Assignments", "Reassignments")
	configurable := map[kmsg.Key]string{kmsg.Produce: "`message_bus.max_message_size`"}
	text := testdoc.Header("Key", "API", "Versions", "Largest request", "Notes")
	for i, a := range apis {
		versions := fmt.Sprint(a.min)
		if a.max > a.min {
			versions += fmt.Sprint("–", a.max)
		}
		size := cmp.Or(configurable[a.key], config.ByteSize(a.sizeLimit(math.MaxInt32)).String())
		text += testdoc.Row(fmt.Sprint(a.key.Int16()), asInKafka.Replace(a.key.Name()), versions, size, testdoc.Escape(rows[i].Comment))
	}
	testdoc.Check(t, "reference/kafka-apis.md", "internal/gateway/kafka/apis.go", text)
}
