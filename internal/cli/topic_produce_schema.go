package cli

import (
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/clients/registryclient"
	"github.com/whippetmq/whippet/internal/protocol/recordview"
)

// encodingFlags select the schemas of produced records.
type encodingFlags struct {
	ValueSchema  *string `name:"value-schema" placeholder:"SUBJECT[:VERSION]" help:"Read each value as JSON, and encode it with this schema of the registry, by default the latest version."`
	KeySchema    *string `name:"key-schema" placeholder:"SUBJECT[:VERSION]" help:"Like --value-schema, for keys."`
	ValueMessage string  `name:"value-message" placeholder:"NAME" help:"The type to encode, if a Protobuf --value-schema has several. Default: the first."`
	KeyMessage   string  `name:"key-message" placeholder:"NAME" help:"Like --value-message, for keys."`
}

// fieldEncoder turns JSON into a schema's format. It is nil for a field without a schema.
type fieldEncoder func(json []byte) ([]byte, error)

type recordEncoder struct{ key, value fieldEncoder }

func (f encodingFlags) newEncoder(inv *invocation) (e recordEncoder, err error) {
	switch {
	case f.KeySchema == nil && f.KeyMessage != "":
		return e, badUsage("--key-message needs --key-schema")
	case f.ValueSchema == nil && f.ValueMessage != "":
		return e, badUsage("--value-message needs --value-schema")
	case f.KeySchema == nil && f.ValueSchema == nil:
		return e, nil
	}
	registry, err := inv.openRegistry()
	if err != nil {
		return e, err
	}
	defer registry.Close()
	e.key, err = newFieldEncoder(inv, registry, "key", f.KeySchema, f.KeyMessage)
	if err == nil {
		e.value, err = newFieldEncoder(inv, registry, "value", f.ValueSchema, f.ValueMessage)
	}
	return e, err
}

func newFieldEncoder(inv *invocation, registry *registryclient.Client, field string, flag *string, message string) (fieldEncoder, error) {
	if flag == nil {
		return nil, nil
	}
	subject, version := cutSchemaVersion(*flag)
	if subject == "" {
		return nil, errEmptySubject
	}
	encoder, err := registry.Encoder(inv.ctx, subject, version, message)
	if err != nil {
		return nil, schemaFailed(err, "encode with %s", versionTitle(subject, version))
	}
	if message == "" && len(encoder.Messages) > 1 {
		inv.warn("each %s is encoded as %s, the first of %d message types; --%[1]s-message chooses one",
			field, encoder.Messages[0], len(encoder.Messages))
	}
	return encoder.Encode, nil
}

// encode leaves a null key or value as it is, like Kafka's serializers.
func (e recordEncoder) encode(r *client.Record) (err error) {
	if e.key != nil && r.Key != nil {
		if r.Key, err = e.key(r.Key); err != nil {
			return fmt.Errorf("key: %w", err)
		}
	}
	if e.value != nil && r.Value != nil {
		if r.Value, err = e.value(r.Value); err != nil {
			return fmt.Errorf("value: %w", err)
		}
	}
	return nil
}

// inputEncoding returns how to read a field of a recordLine. What "topic consume" has decoded is plain text to an encoder.
func (e fieldEncoder) inputEncoding(encoding string) string {
	decoded := []recordview.Format{recordview.Avro, recordview.Protobuf, recordview.JSONSchema, recordview.JSON}
	if e != nil && slices.Contains(decoded, recordview.Format(encoding)) {
		return ""
	}
	return encoding
}
