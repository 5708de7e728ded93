package mirror

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/node/queue"
)

// After three acknowledgements of 20 records each, Kafka 4.4 reports the start offset 40.
func TestStartOfADrainedShareGroup(t *testing.T) {
	response := func(lag int64) kmsg.Response {
		partitions := []kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{{StartOffset: 40, Lag: lag}}
		return &kmsg.DescribeShareGroupOffsetsResponse{Groups: []kmsg.DescribeShareGroupOffsetsResponseGroup{
			{GroupID: "q", Topics: []kmsg.DescribeShareGroupOffsetsResponseGroupTopic{{Topic: "t", Partitions: partitions}}},
		}}
	}
	seen := map[position]bool{}
	for name, c := range map[string]struct {
		responses responseQueue
		want      uint64
	}{
		"drained":                 {responseQueue{response(0), response(0)}, 60},
		"a job arrives meanwhile": {responseQueue{response(0), response(1)}, 40},
		"a backlog":               {responseQueue{response(7)}, 40},
		"an unknown lag":          {responseQueue{response(-1)}, 40},
	} {
		g, p, all := newSourceGroup(true), source.Partition{Topic: "t"}, func(string) bool { return true }
		sourceGroups{"q": g}.readProgress(t.Context(), &c.responses, all)
		sourceGroups{"q": g}.finishDrained(t.Context(), &c.responses, all, map[source.Partition]int64{p: 60})
		if got := g.queue.progress[p].Progress; g.err != nil || got.Start() != c.want {
			t.Errorf("%s: got %v, %v; want the start %d", name, got, g.err, c.want)
		}
		seen[(&offsetRound{groups: sourceGroups{"q": g}}).positions()[g.reader("q", "t")]] = true
	}
	if len(seen) != 1 {
		t.Error("a change of the lag alone counts as a commit")
	}
}

func TestQueueWithDelaysIsNotCopiedByItsStartOffset(t *testing.T) {
	topic := kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: "t"}
	topic.Partitions = []kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{{StartOffset: 40, Lag: 7}}
	topic.UnknownTags.Set(queue.DelaysTag, nil)
	err := new(sourceQueue).setProgress([]kmsg.DescribeShareGroupOffsetsResponseGroupTopic{topic}, func(string) bool { return true })
	if !errors.Is(err, errProgressOmitted) {
		t.Errorf("got %v", err)
	}
}
