package cli

import (
	"strings"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/testrace"
)

func TestBuiltInRegistryDecodesOnlyOnATerminal(t *testing.T) {
	testrace.SkipSequential(t)
	t.Parallel()
	n, _ := startRegistryNode(t)
	n.must("", "topic create t")
	n.must(orderSchema, "schema register t-value - --type avro")
	n.must("000000000106", "topic produce t -f %v{hex}")
	for line, want := range map[string]string{
		"topic consume t -n 1 --values-only": `{"n":3}`,
		"topic consume t -n 1 --raw":         `"value":"AAAAAAEG"`,
		"schema get t-value":                 "Schema 1 (AVRO), version 1 of t-value\n\n{\n  ",
	} {
		user, program := openTerminal(t)
		n.run(program, "", line)
		_ = program.Close()
		if got := readTerminal(user); !strings.Contains(got, want) {
			t.Errorf("%s: %s", line, got)
		}
	}
	n.expect("", "topic consume t -n 1", 0,
		`"value":"AAAAAAEG","value_encoding":"base64","value_schema_id":1,"value_error":"piped output is decoded only with --schema-registry-url"`)
}
