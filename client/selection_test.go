package client_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

func TestEmptyListsDoNotSelectEverything(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c, err := client.Connect(ctx, whippettest.Start(t).ConnectionString())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	refused := func(_ any, err error) {
		t.Helper()
		if !errors.Is(err, wire.ErrInvalidCommand) || !strings.Contains(err.Error(), "pass nil") {
			t.Errorf("got %v", err)
		}
	}
	noTopics, noPartitions := []string{}, []wire.KafkaPartitions{{Topic: "t", Partitions: []uint32{}}}
	refused(c.SeekKafkaGroup(ctx, wire.SeekKafkaGroup{Name: "g", To: wire.SeekEnd, Topics: []wire.KafkaPartitions{}}))
	refused(c.SeekKafkaGroup(ctx, wire.SeekKafkaGroup{Name: "g", To: wire.SeekStart, Topics: noPartitions}))
	refused(c.RemoveKafkaOffsets(ctx, "g", noPartitions...))
	refused(c.PromoteMirror(ctx, "m", client.PromoteMirrorOptions{Topics: noTopics}))
	refused(c.FailOverMirror(ctx, "m", noTopics...))
	refused(nil, c.ResumeMirror(ctx, "m", client.ResumeMirrorOptions{Topics: noTopics}))
}
