package kafka

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bufbuild/protocompile"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"
)

const withRegistry = `schema_registry.address = "127.0.0.1:0"`

func (c *cluster) registryURLs() (urls []string) {
	for _, node := range c.nodes {
		urls = append(urls, "http://"+node.Addresses().SchemaRegistry)
	}
	return urls
}

// registryClient returns a client once the registry answers.
func registryClient(t *testing.T, urls ...string) *sr.Client {
	t.Helper()
	client, err := sr.NewClient(sr.URLs(urls...))
	check(t, err)
	eventually(t, "the schema registry", func(ctx context.Context) error {
		_, err := client.Subjects(ctx)
		return err
	})
	return client
}

// shopOrder gains a note with each version of its schema.
type shopOrder struct {
	Writer string `json:"writer"`
	Price  struct {
		Cents int `json:"cents"`
	} `json:"price"`
	Note2 string `json:"note2,omitempty"`
	Note3 string `json:"note3,omitempty"`
}

// orderFormat has the schemas of a shopOrder. Its topic is named after its type.
type orderFormat struct {
	kind                     sr.SchemaType
	file, text, note         string
	reference, referenceText string // the reference's name is also its subject and its file
	index                    []int
}

var orderFormats = []orderFormat{{
	kind: sr.TypeAvro, file: "order.avsc", reference: "shop.Price",
	text:          `{"type":"record","name":"shop.Order","fields":[{"name":"writer","type":"string"},{"name":"price","type":"shop.Price"}%s]}`,
	note:          `,{"name":"note%d","type":"string","default":""}`,
	referenceText: `{"type":"record","name":"shop.Price","fields":[{"name":"cents","type":"int"}]}`,
}, {
	kind: sr.TypeProtobuf, file: "order.proto", reference: "shop/price.proto", index: []int{0, 1},
	text: `syntax = "proto3"; package shop; import "shop/price.proto"; message Shop {
		map<string, int32> in_stock = 2; message Order { string writer = 1; Price price = 9; %s } map<string, Order> by_id = 1; }`,
	note:          `optional string note%d = %[1]d;`,
	referenceText: `syntax = "proto3"; package shop; message Price { int32 cents = 1; }`,
}, {
	kind: sr.TypeJSON, file: "order.json", reference: "price.json",
	text: `{"title":"Order","type":"object","additionalProperties":false,
		"properties":{"writer":{"type":"string"},"price":{"$ref":"price.json"}%s}}`,
	note:          `,"note%d":{"type":"string"}`,
	referenceText: `{"type":"object","properties":{"cents":{"type":"integer"}}}`,
}}

func (f orderFormat) topic() string { return f.kind.String() }

func (f orderFormat) schema(version int) sr.Schema {
	return sr.Schema{
		Type: f.kind, Schema: fmt.Sprintf(f.text, strings.Join(numbered(f.note, 2, version+1), "")),
		References: []sr.SchemaReference{{Name: f.reference, Subject: f.reference, Version: 1}},
	}
}

// codec converts between JSON and the data of a schema id. It uses only what the registry returns, and none of our code.
func (f orderFormat) codec(t *testing.T, registry *sr.Client, id int) (encode, decode func([]byte) ([]byte, error)) {
	root, err := registry.SchemaByID(deadline(t), id)
	check(t, err)
	if root.Type != f.kind || !slices.Equal(root.References, f.schema(1).References) {
		t.Fatalf("schema %d is %+v", id, root)
	}
	imported, err := registry.SchemaTextByVersion(deadline(t), f.reference, 1)
	check(t, err)
	switch f.kind {
	case sr.TypeAvro:
		var cache avro.SchemaCache
		_, importErr := cache.Parse(imported)
		schema, err := cache.Parse(root.Schema)
		check(t, errors.Join(importErr, err))
		var value any
		encode = func(text []byte) ([]byte, error) {
			check(t, schema.DecodeJSON(text, &value))
			return schema.Encode(value)
		}
		return encode, func(data []byte) ([]byte, error) {
			_, err := schema.Decode(data, &value)
			check(t, err)
			return json.Marshal(value)
		}
	case sr.TypeProtobuf:
		sources := protocompile.SourceAccessorFromMap(map[string]string{f.file: root.Schema, f.reference: imported})
		files, err := (&protocompile.Compiler{Resolver: &protocompile.SourceResolver{Accessor: sources}}).Compile(deadline(t), f.file)
		check(t, err)
		message := dynamicpb.NewMessage(files[0].Messages().Get(f.index[0]).Messages().Get(f.index[1]))
		encode = func(text []byte) ([]byte, error) {
			check(t, protojson.Unmarshal(text, message))
			return proto.Marshal(message)
		}
		return encode, func(data []byte) ([]byte, error) {
			check(t, proto.Unmarshal(data, message))
			return protojson.Marshal(message)
		}
	}
	unchanged := func(text []byte) ([]byte, error) { return text, nil }
	return unchanged, unchanged
}

// orderExchange uses new clients for each step, so that no cache hides the registry.
type orderExchange struct {
	*cluster
	urls    []string
	version int
	sent    []shopOrder
}

func (x *orderExchange) python(t *testing.T, action, argument string) string {
	defer func(start time.Time) { t.Logf("Python, version %d: %s took %v", x.version, action, time.Since(start)) }(time.Now())
	dir := t.TempDir()
	check(t, os.Mkdir(filepath.Join(dir, "shop"), 0o700))
	for _, f := range orderFormats {
		check(t, os.WriteFile(filepath.Join(dir, f.file), []byte(f.schema(x.version).Schema), 0o600))
		check(t, os.WriteFile(filepath.Join(dir, f.reference), []byte(f.referenceText), 0o600))
	}
	python := installed(t, "python-schemas") + "/bin/python"
	return run(t, "", python, "programs/schemas/orders.py", x.brokers, strings.Join(x.urls, ","), dir, action, argument)
}

// evolve lets each writer register the next version and send an order with it.
func (x *orderExchange) evolve(t *testing.T, writers ...string) {
	x.version++
	for _, writer := range writers {
		notes := strings.Join(numbered(`,"note%d":"Zoë %[1]d"`, 2, x.version+1), "")
		text := fmt.Sprintf(`{"writer":%q,"price":{"cents":%d}%s}`, writer, 100+len(x.sent), notes)
		if x.sent = append(x.sent, parseShopOrder(t, text)); writer == "python" {
			x.python(t, "produce", text)
			continue
		}
		for _, f := range orderFormats {
			x.produceWithFranz(t, f, text)
		}
	}
}

func (x *orderExchange) produceWithFranz(t *testing.T, f orderFormat, text string) {
	registry, schema := registryClient(t, x.urls...), f.schema(x.version)
	registered, err := registry.CreateSchema(deadline(t), f.topic()+"-value", schema)
	check(t, err)
	encode, _ := f.codec(t, registry, registered.ID)
	value, err := sr.Encode(nil, new(sr.ConfluentHeader), registered.ID, f.index, func(any) ([]byte, error) { return encode([]byte(text)) })
	check(t, err)
	check(t, x.open(t).ProduceSync(deadline(t), &kgo.Record{Topic: f.topic(), Value: value}).FirstErr())

	schema.Schema = strings.NewReplacer(`"string"}`, `"boolean"}`, "string writer", "bool writer").Replace(schema.Schema)
	_, err = registry.CreateSchema(deadline(t), f.topic()+"-value", schema)
	if refusal, ok := errors.AsType[*sr.ResponseError](err); !ok || refusal.StatusCode != 409 {
		t.Errorf("an incompatible %v schema: %v", f.kind, err)
	}
}

func parseShopOrder(t *testing.T, text string) (order shopOrder) {
	check(t, json.Unmarshal([]byte(text), &order))
	return order
}

// verify reads all orders with both clients. Both must have written each version with the same id, except in Protobuf: a map
// precedes the nested message, so Python's descriptor and the file are different schemas for a Java consumer.
func (x *orderExchange) verify(t *testing.T) {
	registry := registryClient(t, x.urls...)
	var python, franz []shopOrder
	for line := range strings.Lines(x.python(t, "consume", fmt.Sprint(len(x.sent)))) {
		python = append(python, parseShopOrder(t, line))
	}
	for _, f := range orderFormats {
		for i, record := range x.records(t, f.topic()) {
			number := 1 + i/2
			if f.kind == sr.TypeProtobuf {
				number = 1 + i
			}
			version, err := registry.SchemaByVersion(deadline(t), f.topic()+"-value", number)
			check(t, err)
			header, err := new(sr.ConfluentHeader).AppendEncode(nil, version.ID, f.index)
			check(t, err)
			data, found := bytes.CutPrefix(record.Value, header)
			if !found {
				t.Fatalf("%v record %d is %x, want the header %x", f.kind, i, record.Value, header)
			}
			_, decode := f.codec(t, registry, version.ID)
			text, err := decode(data)
			check(t, err)
			franz = append(franz, parseShopOrder(t, string(text)))
		}
	}
	if want := slices.Repeat(x.sent, len(orderFormats)); !slices.Equal(python, want) || !slices.Equal(franz, want) {
		t.Fatalf("Python read %v\nfranz-go read %v\nwant %v", python, franz, want)
	}
}

func TestSchemaExchange(t *testing.T) {
	installed(t, "python-schemas")
	c := startWhippet(t, 3, withRegistry)
	for _, f := range orderFormats {
		c.createTopic(t, f.topic(), 1)
	}
	urls := c.registryURLs()
	x := orderExchange{cluster: c, urls: urls}
	x.evolve(t, "python", "franz-go")
	x.urls = urls[1:]
	x.evolve(t, "franz-go", "python")
	x.urls = urls[2:]
	x.verify(t)

	killed := c.leader(t, "_schemas")
	c.nodes[killed].Kill()
	x.urls = slices.Concat(urls[killed:], urls[:killed]) // the dead node is first, so Python backs off before each request
	x.evolve(t, "python", "franz-go")
	x.verify(t)

	c.restart(t, killed)
	x.urls = c.registryURLs()[killed:][:1]
	x.verify(t)
}
