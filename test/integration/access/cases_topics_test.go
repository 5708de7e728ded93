package access

import (
	"cmp"
	"slices"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

var topicCommands = featureCases{
	access: topicAccess, visit: (*tour).visitTopics, losses: topicLosses,
	application: []wire.Code{wire.CodeSendMessages},
}

func topicAccess(n sampleNames) []accessCase {
	s, t := n.stream, n.topic
	return []accessCase{
		{&wire.GetStreams{}, mayManageStream.or("ReadStreams", "ReadStream", ""), "topic describe"},
		{&wire.GetStream{Stream: s}, mayManageStream.or("ReadStreams", "ReadStream", ""), "topic describe"},
		{&wire.CreateStream{Name: "s"}, mayManageStreams, "permission"},
		{&wire.CreateStream{Name: "new"}, mayManageStreams, ""},
		{&wire.UpdateStream{Stream: s, Name: "s"}, mayManageStream, "permission"},
		{&wire.UpdateStream{Stream: s, Name: "new"}, mayManageStream, ""},
		{&wire.PurgeStream{Stream: s}, mayManageStream, "permission, topic delete"},
		{&wire.DeleteStream{Stream: s}, mayManageStream, "permission, topic delete"},

		{&wire.GetTopics{Stream: s}, mayReadTopic, "topic describe"},
		{&wire.GetTopic{Stream: s, Topic: t}, mayReadTopic, "topic describe"},
		{&wire.IdentifyTopic{Stream: s, Topic: t}, mayPollOrSend, "topic describe"},
		{&wire.GetKafkaTopics{Select: wire.SelectByStream, Stream: s, Topic: t}, mayPollOrSend, "topic describe"},
		{&wire.GetKafkaTopics{Select: wire.SelectByKafkaName, Name: n.kafkaTopic}, mayPollOrSend, "topic describe"},
		{&wire.GetKafkaTopics{}, anyUser, ""},
		{&wire.DescribeOptions{Scope: wire.ScopeTopic}, anyUser, ""},
		{&wire.GetPin{Object: wire.Object{Kind: wire.ObjectUser}}, anyUser, ""},

		{&wire.CreateTopic{Stream: s, Name: "new"}, mayCreateTopics, "topic create s.new"},
		{&wire.UpdateTopic{Stream: s, Topic: t, Name: "t"}, mayManageTopic, "topic alter_configs"},
		{&wire.UpdateTopic{Stream: s, Topic: t, Name: "new"}, mayManageTopic, ""},
		{&wire.ConfigureKafkaTopic{Name: n.kafkaTopic}, mayManageTopic, "topic alter_configs"},
		{&wire.ConfigureKafkaTopic{Name: "s.new", Create: true}, mayCreateTopics, "topic create s.new"},
		{&wire.ConfigureKafkaTopic{Name: "new", Create: true}, anyFlag("ManageStreams ManageTopics"), ""}, // in another stream
		{&wire.PurgeTopic{Stream: s, Topic: t}, mayManageTopic, "topic delete"},
		{&wire.DeleteTopic{Stream: s, Topic: t}, mayManageTopic, "topic delete"},
		{&wire.CreatePartitions{Stream: s, Topic: t, PartitionsCount: 1}, mayManageTopic, "topic alter"},
		{&wire.DeletePartitions{Stream: s, Topic: t, PartitionsCount: 1}, mayManageTopic, "topic delete"},
		{&wire.DeleteSegments{Stream: s, Topic: t, SegmentsCount: 1}, mayManageTopic, "topic delete"},
		{&wire.DeleteRecords{Name: n.kafkaTopic, Before: 1}, mayManageTopic, "topic delete"},

		{&wire.SendMessages{Stream: s, Topic: t, Partitioning: wire.PartitionID(0), Batch: n.batch}, maySend, "topic write"},
		{&wire.FlushUnsavedBuffer{Stream: s, Topic: t}, maySend, "topic write"},
	}
}

func (r *tour) visitTopics() {
	s, t := tourStream, tourTopic
	r.askTwice(&wire.CreateStream{Name: "s"}, new(wire.StreamDetails))
	r.ask(&wire.UpdateStream{Stream: s, Name: "s"}, nil)
	r.askTwice(&wire.CreateTopic{Stream: s, Name: "t", PartitionsCount: 1}, new(wire.TopicDetails))
	r.ask(&wire.UpdateTopic{Stream: s, Topic: t, Name: "t"}, nil)
	r.ask(&wire.CreatePartitions{Stream: s, Topic: t, PartitionsCount: 1}, nil)
	r.ask(&wire.DeletePartitions{Stream: s, Topic: t, PartitionsCount: 1}, nil)
	r.ask(&wire.PurgeStream{Stream: s}, nil)
	r.ask(&wire.PurgeTopic{Stream: s, Topic: t}, nil)
	r.write("t", 1, 2, 3, 4, 5, 6, 7)
	r.ask(&wire.FlushUnsavedBuffer{Stream: s, Topic: t, Fsync: true}, nil)
	r.ask(&wire.DeleteSegments{Stream: s, Topic: t, SegmentsCount: 1}, nil)
	r.askTwice(&wire.DeleteRecords{Name: "s.t", Before: 1}, new(wire.DeletedRecords))
	r.askInVain(&wire.DeleteRecords{Name: "s.t", Before: 99}, new(wire.DeletedRecords))
	r.askInVain(&wire.DeleteRecords{Name: "none"}, new(wire.DeletedRecords))
	retain := func(topic, millis string) *wire.ConfigureKafkaTopic {
		return &wire.ConfigureKafkaTopic{Name: topic, Configs: []wire.ConfigChange{{Name: "retention.ms", Value: millis}}}
	}
	r.ask(retain("s.t", "3600000"), new(wire.KafkaTopicChange), "ID")
	flush := wire.ConfigChange{Name: wire.OptWriteCaching, Value: "false"}
	r.ask(&wire.ConfigureKafkaTopic{Name: "s.t", Configs: []wire.ConfigChange{flush}}, new(wire.KafkaTopicChange), "ID")
	preview := retain("s.t", "1800000")
	preview.DryRun, preview.Preview = true, new(wire.Preview)
	r.ask(preview, new(wire.KafkaTopicChange))
	r.askInVain(retain("s.t", "soon"), new(wire.KafkaTopicChange))
	r.askInVain(retain("none", "1"), new(wire.KafkaTopicChange))
	time.Sleep(2 * time.Second) // the statistics of other nodes' partitions expire
	r.ask(&wire.GetStreams{}, new(wire.Streams))
	r.ask(&wire.GetStream{Stream: s}, new(wire.StreamDetails))
	r.ask(&wire.GetTopics{Stream: s}, new(wire.Topics))
	r.ask(&wire.GetTopic{Stream: s, Topic: t}, new(wire.TopicDetails))
	r.ask(&wire.IdentifyTopic{Stream: s, Topic: t}, new(wire.TopicIdentity))
	r.ask(&wire.GetKafkaTopics{Select: wire.SelectByStream, Stream: s, Topic: t, Configs: true, Partitions: true}, new(wire.KafkaTopics), "ID")
	r.ask(&wire.GetPin{Object: wire.Object{Kind: wire.ObjectTopic, Stream: s, Topic: t}}, nil)
	r.ask(&wire.DescribeOptions{Scope: wire.ScopeTopic}, new(wire.OptionCatalog))
}

func topicLosses() []lossCase {
	renameStream := func(from, to string) lossStep {
		return func(r *lossRig, c *client.Client) error { return c.UpdateStream(r.ctx, from, to) }
	}
	renameTopic := func(from, to string) lossStep {
		return func(r *lossRig, c *client.Client) error { return c.UpdateTopic(r.ctx, "s", from, to, nil) }
	}
	retain := func(millis string) lossStep {
		return func(r *lossRig, c *client.Client) error {
			configs := []wire.ConfigChange{{Name: "retention.ms", Value: millis}}
			return fleet.ErrorOf(c.ConfigureKafkaTopic(r.ctx, wire.ConfigureKafkaTopic{Name: "s.t", Configs: configs}))
		}
	}
	trim := func(before uint64) lossStep {
		return func(r *lossRig, c *client.Client) error {
			return fleet.ErrorOf(c.DeleteRecords(r.ctx, "s.t", 0, before))
		}
	}
	send := func(size int) lossStep {
		return func(r *lossRig, c *client.Client) error {
			return fleet.ErrorOf(c.Send(r.ctx, "s", "t", wire.PartitionID(0), client.Message{Payload: make([]byte, size)}))
		}
	}
	smallSegments := func(r *lossRig, c *client.Client) error {
		config := client.TopicConfig{Options: wire.Options{}.Set(wire.OptSegmentSize, wire.Uint64Value(1<<20))}
		return cmp.Or(c.DeleteTopic(r.ctx, "s", "t"), fleet.ErrorOf(c.CreateTopic(r.ctx, "s", "t", config)))
	}
	const effect = command.Deduplicated
	return slices.Concat(
		opposites(effect, wire.CodeCreateStream, wire.CodeDeleteStream,
			func(r *lossRig, c *client.Client) error { return fleet.ErrorOf(c.CreateStream(r.ctx, "x")) },
			func(r *lossRig, c *client.Client) error { return c.DeleteStream(r.ctx, "x") }),
		opposites(effect, wire.CodeCreateTopic, wire.CodeDeleteTopic,
			func(r *lossRig, c *client.Client) error {
				return fleet.ErrorOf(c.CreateTopic(r.ctx, "s", "x", client.TopicConfig{}))
			},
			func(r *lossRig, c *client.Client) error { return c.DeleteTopic(r.ctx, "s", "x") }),
		opposites(effect, wire.CodeCreatePartitions, wire.CodeDeletePartitions,
			func(r *lossRig, c *client.Client) error { return c.CreatePartitions(r.ctx, "s", "t", 1) },
			func(r *lossRig, c *client.Client) error { return c.DeletePartitions(r.ctx, "s", "t", 1) }),
		[]lossCase{
			{code: wire.CodeUpdateStream, effect: effect, run: renameStream("s", "x"), meanwhile: renameStream("x", "s")},
			{code: wire.CodeUpdateTopic, effect: effect, run: renameTopic("t", "x"), meanwhile: renameTopic("x", "t")},
			{code: wire.CodePurgeStream, effect: effect, run: func(r *lossRig, c *client.Client) error { return c.PurgeStream(r.ctx, "s") }},
			{code: wire.CodePurgeTopic, effect: effect, run: func(r *lossRig, c *client.Client) error { return c.PurgeTopic(r.ctx, "s", "t") }},
			{code: wire.CodeDeleteSegments, effect: effect, prepare: lossSteps(smallSegments, send(1<<20), send(1)), meanwhile: send(1 << 20),
				run: func(r *lossRig, c *client.Client) error { return c.DeleteSegments(r.ctx, "s", "t", 0, 1) }},
			{code: wire.CodeSendMessages, effect: effect, run: send(1)},
			{code: wire.CodeConfigureKafkaTopic, run: retain("3600000"), meanwhile: retain("7200000")},
			{code: wire.CodeDeleteRecords, variant: " to the end", call: cluster.CodeDeleteRecords, run: trim(wire.EndOffset)},
			{code: wire.CodeDeleteRecords, effect: command.Idempotent, call: cluster.CodeDeleteRecords, run: trim(3)},
			{code: wire.CodeCreateTopic, variant: " by EnsureTopic", effect: effect, survives: true,
				run: func(r *lossRig, c *client.Client) error {
					return fleet.ErrorOf(c.EnsureTopic(r.ctx, "s", "x", client.TopicConfig{}))
				}},
		})
}
