package cli

import "fmt"

// messageCmd groups the commands about messages.
type messageCmd struct {
	Send   messageSendCmd   `cmd:"" name:"send" aliases:"s" help:"Send messages from the command line, standard input or a file."`
	Poll   messagePollCmd   `cmd:"" name:"poll" aliases:"p" help:"Read messages from a topic or from one of its partitions."`
	Replay messageReplayCmd `cmd:"" name:"replay" help:"Send the messages of a dead-letter topic back to their original topics, or those of any topic to --to-topic."`
	Flush  messageFlushCmd  `cmd:"" name:"flush" aliases:"f" help:"Flush a partition's acknowledged messages to disk on a quorum of replicas."`
}

type messageFlushCmd struct {
	topicArgs `embed:""`
	Partition uint32 `arg:"" name:"partition" help:"Partition ID."`
	Fsync     bool   `name:"fsync" short:"f" help:"Accepted for compatibility with Iggy's CLI; a flush always syncs to disk."`
}

// Run asks for the flush.
func (c *messageFlushCmd) Run(inv *invocation) error {
	inv.out.Executing("flush messages from topic with ID: %s and stream with ID: %s (partition with ID: %d)", c.Topic, c.Stream, c.Partition)
	conn, err := inv.connect()
	if err != nil {
		return err
	}
	if err := conn.FlushUnsavedBuffer(inv.ctx, c.Stream.name(), c.Topic.name(), c.Partition, c.Fsync); err != nil {
		return failed(err, "flush partition %d of %s", c.Partition, c.topicArgs)
	}
	inv.out.Result(map[string]any{"flushed": true},
		fmt.Sprintf("Flushed %s, partition %d", c.path(), c.Partition),
		"Messages of partition %d of %s flushed", c.Partition, c.topicArgs)
	return nil
}
