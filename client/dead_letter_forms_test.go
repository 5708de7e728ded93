package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// deadLetter fails the first message of a topic until it is dead-lettered, and returns it and its dead letter.
func (r *topicRig) deadLetter(from, to string, cause error) (original, dead client.Received) {
	r.Helper()
	_, err := r.root.EnsureTopic(r.ctx, streamName, to, client.TopicConfig{})
	r.must(err)
	_, err = r.root.Send(r.ctx, streamName, from, wire.PartitionID(0), client.Message{Payload: []byte("next")})
	r.must(err)
	k := r.root.Consumer(streamName, from, "me", client.WithDeadLetter(streamName, to, 1))
	for m, err := range k.Messages(r.ctx) {
		r.must(err)
		if m.Offset == 1 {
			break
		}
		original = m.Clone()
		k.Retry(m, cause)
	}
	for m, err := range r.root.Consumer(streamName, to, "").Messages(r.ctx) {
		r.must(err)
		return original, m
	}
	r.Fatal("no dead letter")
	return original, dead
}

const smallFrame = 1 << 20

func withSmallFrames() whippettest.Option {
	return whippettest.WithConfig(func(c *server.Config) { c.Bus.MaxMessage = smallFrame })
}

// largestPayload fills a frame that goes to the rig's topic.
func largestPayload() []byte {
	send := wire.SendMessages{Stream: wire.Name(streamName), Topic: wire.Name(topicName), Partitioning: wire.PartitionID(0)}
	return make([]byte, smallFrame-wire.HeaderSize-len(send.AppendPrefix(nil))-wire.BatchHeaderSize-wire.MessageHeaderSize)
}

func TestDeadLetterWithoutSpaceForHeadersIsUnchanged(t *testing.T) {
	var many wire.Headers
	for i := 0; many.Size() < wire.MaxHeadersSize-100; i++ {
		many = append(many, wire.Header(fmt.Sprintf("key %04d", i), wire.StringValue(strings.Repeat("v", 80))))
	}
	poison, notUTF8 := []byte("poison"), wire.Headers{wire.Header("name", wire.StringValue("M\xfcller"))}
	for name, c := range map[string]struct {
		client.Message
		key []byte
	}{
		"headers at the limit": {Message: client.Message{Payload: poison, Headers: many}},
		"payload at the limit": {Message: client.Message{Payload: largestPayload()}},
		"invalid UTF-8":        {Message: client.Message{Payload: poison, HeadersBytes: notUTF8.Append(nil)}},
		"encrypted":            {Message: client.Message{Payload: poison, Headers: many[:1]}, key: make([]byte, 32)},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTopicRig(t, withSmallFrames())
			_, err := connect(t, r.node.Addr(), 1, client.WithEncryption(c.key)).Send(r.ctx, streamName, topicName, wire.PartitionID(0), c.Message)
			r.must(err)
			original, dead := r.deadLetter(topicName, "dead", errors.New("failed"))
			if dead.ID != original.ID || !bytes.Equal(dead.Payload, original.Payload) || !bytes.Equal(dead.HeadersBytes, original.HeadersBytes) {
				t.Errorf("the dead letter has %d bytes of payload and %d of headers, the message %d and %d",
					len(dead.Payload), len(dead.HeadersBytes), len(original.Payload), len(original.HeadersBytes))
			}
		})
	}
}

func TestDeadLetterThatCannotFitIsAReference(t *testing.T) {
	r := newTopicRig(t, withSmallFrames())
	_, err := r.root.Send(r.ctx, streamName, topicName, wire.PartitionID(0), client.Message{Payload: largestPayload()})
	r.must(err)
	original, dead := r.deadLetter(topicName, topicName+"-with-a-longer-name", nil)
	headers, err := dead.Headers()
	r.must(err)
	size, _ := headers.Get("dead-letter-omitted")
	topic, _ := headers.Get("dead-letter-topic")
	if dead.ID != original.ID || size.String() != fmt.Sprint(len(original.Payload)) || topic.String() != topicName {
		t.Errorf("got %v", headers)
	}
}

func TestSecondDeadLetteringReplacesHeaders(t *testing.T) {
	r := newTopicRig(t)
	_, err := r.root.Send(r.ctx, streamName, topicName, wire.PartitionID(0),
		client.Message{Payload: []byte("poison"), Headers: wire.Headers{wire.Header("own", wire.StringValue("v"))}})
	r.must(err)
	r.deadLetter(topicName, "dead", errors.New("failed"))
	_, dead := r.deadLetter("dead", "deader", errors.New("\xff"))
	headers, err := dead.Headers()
	r.must(err)
	topic, _ := headers.Get("dead-letter-topic")
	why, _ := headers.Get("dead-letter-error")
	if _, own := headers.Get("own"); len(headers) != 9 || !own || topic.String() != "dead" || why.String() != "unknown" {
		t.Errorf("got %v", headers)
	}
}
