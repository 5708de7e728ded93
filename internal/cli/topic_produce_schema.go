package cli

import (
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/gateway/schemaregistry"
	"github.com/whippetmq/whippet/internal/protocol/recordview"
)

// encodingFlags select the schemas of produced records.
type encodingFlags struct {
	ValueSchema *string `name:"value-schema" placeholder:"SUBJECT[:VERSION]" help:"Read each value as JSON, and encode it with this schema of the registry, by default the latest version."`
	KeySchema   *string `name:"key-schema" placeholder:"SUBJECT[:VERSION]" help:"Like --value-schema, for keys."`
}

// fieldEncoder turns JSON into a schema's format. It is nil for a field without a schema.
type fieldEncoder func(json []byte) ([]byte, error)

type recordEncoder struct{ key, value fieldEncoder }

func (f encodingFlags) newEncoder(inv *invocation) (e recordEncoder, err error) {
	if f.KeySchema == nil && f.ValueSchema == nil {
		return e, nil
	}
	registry, err := inv.openRegistry()
	if err != nil {
		return e, err
	}
	defer registry.Close()
	if e.key, err = newFieldEncoder(inv, registry, f.KeySchema); err == nil {
		e.value, err = newFieldEncoder(inv, registry, f.ValueSchema)
	}
	return e, err
}

func newFieldEncoder(inv *invocation, registry *schemaregistry.Registry, flag *string) (fieldEncoder, error) {
	if flag == nil {
		return nil, nil
	}
	subject, version := cutSchemaVersion(*flag)
	if subject == "" {
		return nil, errEmptySubject
	}
	encode, err := registry.Encoder(inv.ctx, subject, version)
	if err != nil {
		return nil, schemaFailed(err, "encode with %s", versionTitle(subject, version))
	}
	return encode, nil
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
