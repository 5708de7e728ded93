package messagecmd

import (
	"fmt"

	"github.com/whippetmq/whippet/internal/cli/core"
)

// Cmd groups the commands about messages.
type Cmd struct {
	Send   SendCmd         `cmd:"" name:"send" aliases:"s" help:"Send messages from the command line, standard input or a file."`
	Poll   messagePollCmd  `cmd:"" name:"poll" aliases:"p" help:"Read messages from a topic or from one of its partitions."`
	Replay ReplayCmd       `cmd:"" name:"replay" help:"Send the messages of a dead-letter topic back to their original topics, or those of any topic to --to-topic."`
	Flush  messageFlushCmd `cmd:"" name:"flush" aliases:"f" help:"Flush a partition's acknowledged messages to disk on a quorum of replicas."`
}

type messageFlushCmd struct {
	core.TopicArgs `embed:""`
	Partition      uint32 `arg:"" name:"partition" help:"Partition ID."`
	Fsync          bool   `name:"fsync" short:"f" help:"Accepted for compatibility with Iggy's CLI; a flush always syncs to disk."`
}

// Run asks for the flush.
func (c *messageFlushCmd) Run(inv *core.Invocation) error {
	inv.Out.Executing("flush messages from topic with ID: %s and stream with ID: %s (partition with ID: %d)", c.Topic, c.Stream, c.Partition)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	if err := conn.FlushUnsavedBuffer(inv.Ctx, c.Stream.Name(), c.Topic.Name(), c.Partition, c.Fsync); err != nil {
		return core.Failed(err, "flush partition %d of %s", c.Partition, c.TopicArgs)
	}
	inv.Out.Result(map[string]any{"flushed": true},
		fmt.Sprintf("Flushed %s, partition %d", c.Path(), c.Partition),
		"Messages of partition %d of %s flushed", c.Partition, c.TopicArgs)
	return nil
}
