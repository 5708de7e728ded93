package serde

import (
	"fmt"
	"slices"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/clients/registryclient"
	"github.com/whippetmq/whippet/internal/protocol/recordview"
)

// EncodingFlags select the schemas of produced records.
type EncodingFlags struct {
	ValueSchema  *string `name:"value-schema" placeholder:"SUBJECT[:VERSION]" help:"Read each value as JSON, and encode it with this schema of the registry, by default the latest version."`
	KeySchema    *string `name:"key-schema" placeholder:"SUBJECT[:VERSION]" help:"Like --value-schema, for keys."`
	ValueMessage string  `name:"value-message" placeholder:"NAME" help:"The type to encode, if a Protobuf --value-schema has several. Default: the first."`
	KeyMessage   string  `name:"key-message" placeholder:"NAME" help:"Like --value-message, for keys."`
}

// fieldEncoder turns JSON into a schema's format. It is nil for a field without a schema.
type fieldEncoder func(json []byte) ([]byte, error)

type RecordEncoder struct{ Key, Value fieldEncoder }

func (f EncodingFlags) NewEncoder(inv *core.Invocation) (e RecordEncoder, err error) {
	switch {
	case f.KeySchema == nil && f.KeyMessage != "":
		return e, core.BadUsage("--key-message needs --key-schema")
	case f.ValueSchema == nil && f.ValueMessage != "":
		return e, core.BadUsage("--value-message needs --value-schema")
	case f.KeySchema == nil && f.ValueSchema == nil:
		return e, nil
	}
	registry, err := OpenRegistry(inv)
	if err != nil {
		return e, err
	}
	defer registry.Close()
	e.Key, err = newFieldEncoder(inv, registry, "key", f.KeySchema, f.KeyMessage)
	if err == nil {
		e.Value, err = newFieldEncoder(inv, registry, "value", f.ValueSchema, f.ValueMessage)
	}
	return e, err
}

func newFieldEncoder(
	inv *core.Invocation, registry *registryclient.Client, field string, flag *string, message string,
) (fieldEncoder, error) {
	if flag == nil {
		return nil, nil
	}
	subject, version := CutSchemaVersion(*flag)
	if subject == "" {
		return nil, ErrEmptySubject
	}
	encoder, err := registry.Encoder(inv.Ctx, subject, version, message)
	if err != nil {
		return nil, SchemaFailed(err, "encode with %s", VersionTitle(subject, version))
	}
	if message == "" && len(encoder.Messages) > 1 {
		inv.Warn("each %s is encoded as %s, the first of %d message types; --%[1]s-message chooses one",
			field, encoder.Messages[0], len(encoder.Messages))
	}
	return encoder.Encode, nil
}

// Encode leaves a null key or value as it is, like Kafka's serializers.
func (e RecordEncoder) Encode(r *client.Record) (err error) {
	if e.Key != nil && r.Key != nil {
		if r.Key, err = e.Key(r.Key); err != nil {
			return fmt.Errorf("key: %w", err)
		}
	}
	if e.Value != nil && r.Value != nil {
		if r.Value, err = e.Value(r.Value); err != nil {
			return fmt.Errorf("value: %w", err)
		}
	}
	return nil
}

// InputEncoding returns how to read a field of a recordio.RecordLine. What "topic consume" has decoded is plain text to an encoder.
func (e fieldEncoder) InputEncoding(encoding string) string {
	decoded := []recordview.Format{recordview.Avro, recordview.Protobuf, recordview.JSONSchema, recordview.JSON}
	if e != nil && slices.Contains(decoded, recordview.Format(encoding)) {
		return ""
	}
	return encoding
}
