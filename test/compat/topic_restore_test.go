package compat

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/wire"
)

// The restore fixture holds a killed node on which "whippet backup restore --topic" was interrupted, and the backup.
const restoreArchive = "restore.zip"

// restoredTopics are in the stream "orders", and are named after where their state is when the node is killed.
var restoredTopics = []string{inCheckpoint, inLog}

// restoredMessages is the number of messages in each topic. They are large enough for a restore to need several requests.
const restoredMessages = 4

func recordTopicRestore(t *testing.T, dir string) {
	ctx := bounded(t)
	files := t.TempDir()
	location := filepath.Join(files, "backup")
	s := startSite(t, files, "node", map[string]string{}, nil)
	for _, topic := range restoredTopics {
		_, err := s.client.EnsureTopic(ctx, "orders", topic, client.TopicConfig{Expiry: longExpiry})
		must(t, err)
		for i := range restoredMessages {
			send(t, s.client, topic, 0, fmt.Sprint(i, strings.Repeat("x", 1<<20)))
		}
		must(t, s.client.StoreConsumerOffset(ctx, wire.SingleConsumer(wire.Name("billing")), "orders", topic, 0, 2))
	}
	text, err := contents(ctx, s.client)
	must(t, err)
	writeFile(t, filepath.Join(files, contentsFile), []byte(text))
	runCommand(t, s.cluster, "backup", "create", location)
	for _, topic := range restoredTopics {
		if topic == inLog {
			restart(t, s.cluster)
		}
		must(t, s.client.DeleteTopic(ctx, "orders", topic))
		interruptRestore(t, s, location, topic)
		s.expectUnfinishedRestore(t, topic)
	}
	recordTime(t, files)
	killForRecording(t, s.cluster)
	pack(t, files, filepath.Join(dir, restoreArchive))
}

// interruptRestore cancels a topic's restore after its first request with messages.
func interruptRestore(t *testing.T, s *site, location, topic string) {
	ctx, cancel := context.WithCancel(bounded(t))
	defer cancel()
	store, err := backup.Open(location)
	must(t, err)
	options := backup.TopicOptions{Topic: "orders/" + topic, Progress: func(int64, int64) { cancel() }}
	restore, err := backup.PlanTopicRestore(ctx, s.client, &backup.Vault{Store: store}, options)
	must(t, err)
	err = restore.Run(ctx)
	if !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v, want %v", err, context.Canceled)
	}
}

// expectUnfinishedRestore checks that a topic has only some of its messages, and refuses new ones.
func (s *site) expectUnfinishedRestore(t *testing.T, topic string) {
	t.Helper()
	_, err := s.client.Send(bounded(t), "orders", topic, wire.PartitionID(0), client.Message{Payload: []byte("early")})
	if !errors.Is(err, wire.ErrFeatureUnavailable) {
		t.Fatalf("send to %s: got %v, want %v", topic, err, wire.ErrFeatureUnavailable)
	}
	awaitText(t, "some messages", func(ctx context.Context) (string, error) {
		details, err := s.client.Topic(ctx, "orders", topic)
		if err != nil {
			return "", err
		}
		if details.MessagesCount == 0 || details.MessagesCount >= restoredMessages {
			return fmt.Sprint(details.MessagesCount, " messages"), nil
		}
		return "some messages", nil
	})
}

func TestUnfinishedTopicRestore(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, dir string) {
		if !hasDelaysAndPrunes(dir) {
			return
		}
		files := unpack(t, filepath.Join(dir, restoreArchive))
		assumeLostPageCache(t, filepath.Join(files, "node"))
		s := startSite(t, files, "node", map[string]string{}, nil)
		recorded := string(readFile(t, filepath.Join(files, contentsFile)))
		for _, topic := range restoredTopics {
			s.expectUnfinishedRestore(t, topic)
			runCommand(t, s.cluster, "backup", "restore", filepath.Join(files, "backup"), "--topic", "orders/"+topic)
			want := topicSection(recorded, topic)
			if strings.Count(want, "    message ") != restoredMessages {
				t.Fatalf("the recording describes %s as:\n%s", topic, want)
			}
			awaitText(t, want, func(ctx context.Context) (string, error) {
				restored, err := contents(ctx, s.client)
				return topicSection(restored, topic), err
			})
			offset := send(t, s.client, topic, 0, "new message")
			if offset < restoredMessages {
				t.Errorf("%s: appended at offset %d, which a restored message has", topic, offset)
			}
		}
	})
}
