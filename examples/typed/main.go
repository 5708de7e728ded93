// Typed sends and reads values instead of bytes, using a JSON codec for one topic and a Protocol Buffers codec for another.
//
//	WHIPPET_CONNECT=iggy://iggy:iggy@127.0.0.1:8090 go run ./examples/typed
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"log"
	"os"

	"google.golang.org/protobuf/proto"

	"github.com/whippetmq/whippet/client"
)

// codec serializes and deserializes values.
type codec[T any] struct {
	encode func(T) ([]byte, error)
	decode func([]byte) (T, error)
}

func asJSON[T any]() codec[T] {
	return codec[T]{
		encode: func(v T) ([]byte, error) { return json.Marshal(v) },
		decode: func(b []byte) (v T, err error) { return v, json.Unmarshal(b, &v) },
	}
}

func asProto[T proto.Message](empty func() T) codec[T] {
	return codec[T]{
		encode: func(v T) ([]byte, error) { return proto.Marshal(v) },
		decode: func(b []byte) (T, error) { v := empty(); return v, proto.Unmarshal(b, v) },
	}
}

// topic is a topic whose messages have one type.
type topic[T any] struct {
	producer *client.Producer
	consumer *client.Consumer
	codec    codec[T]
}

func open[T any](ctx context.Context, c *client.Client, name string, codec codec[T]) (topic[T], error) {
	_, err := c.EnsureTopic(ctx, "shop", name, client.TopicConfig{Partitions: 1})
	return topic[T]{c.Producer("shop", name), c.Consumer("shop", name, "reader"), codec}, err
}

func (t topic[T]) send(ctx context.Context, v T) error {
	payload, err := t.codec.encode(v)
	if err != nil {
		return err
	}
	_, err = t.producer.Send(ctx, client.Message{Payload: payload})
	return err
}

// all yields values as they arrive. A message that cannot be decoded yields an error with its offset, and the loop can continue.
func (t topic[T]) all(ctx context.Context) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for message, err := range t.consumer.Messages(ctx) {
			var v T
			if err == nil {
				if v, err = t.codec.decode(message.Payload); err != nil {
					err = fmt.Errorf("partition %d, offset %d: %w", message.Partition, message.Offset, err)
				}
			}
			if !yield(v, err) {
				return
			}
		}
	}
}

type parcel struct {
	To     string  `json:"to"`
	Weight float64 `json:"weight"`
}

func main() {
	ctx := context.Background()
	c, err := client.Connect(ctx, os.Getenv("WHIPPET_CONNECT"))
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if err := sendAndRead(ctx, c, "parcels-json", asJSON[parcel](), parcel{To: "Ada", Weight: 1.5}); err != nil {
		log.Fatal(err)
	}
	order := &Order{Customer: "Ada", Item: "book", Count: 2}
	if err := sendAndRead(ctx, c, "orders-proto", asProto(func() *Order { return new(Order) }), order); err != nil {
		log.Fatal(err)
	}
}

func sendAndRead[T any](ctx context.Context, c *client.Client, name string, codec codec[T], value T) error {
	t, err := open(ctx, c, name, codec)
	if err != nil {
		return err
	}
	if err := t.send(ctx, value); err != nil {
		return err
	}
	for got, err := range t.all(ctx) {
		if err != nil {
			return err
		}
		fmt.Printf("%s: %+v\n", name, got)
		break
	}
	return nil
}
