package wire

// Diagnosis is one kind of problem in a cluster, with the objects that have it.
//
//	kind str32, failure u8, summary str32, count u32, records of affected objects
type Diagnosis struct {
	// Kind is a stable name, such as "group_stuck". Later releases add kinds.
	Kind string
	// A Failure makes the cluster unhealthy. Anything else is a warning.
	Failure bool
	Summary string
	// Count may exceed the length of Affected, which begins with the oldest cases.
	Count    uint32
	Affected []Affected
}

// Affected is one case of a Diagnosis. Names that do not apply are empty.
//
//	text str32, next step str32, since u64, node str32, topic str32, group str32, Iggy group str32, queue str32, mirror str32,
//	user str32, stream id u32, topic id u32, at most one record of (partition u32), at most one record of (offset u64),
//	records of commands, absent if there are none
type Affected struct {
	// NextStep is empty if Text includes the remedy.
	Text, NextStep string
	// Since is when the problem was first seen, in microseconds since 1970; 0 = unknown.
	Since uint64
	// Topic is a Kafka name, and Group a group of Kafka's clients.
	Node, Topic, Group, IggyGroup, Queue, Mirror, User string
	// StreamID and TopicID are valid if Topic is set.
	StreamID, TopicID uint32
	Partition         *uint32
	Offset            *uint64
	// Advice is nil unless Text or NextStep has a command.
	Advice *Advice
}

// Advice has the commands that a finding recommends, in the order of its text. Some may be alternatives.
type Advice struct{ Commands []AdvisedCommand }

// AdvisedCommand is a command of the CLI.
//
//	can lose records u8, count u32, each argument as str32
type AdvisedCommand struct {
	// Args follow the program's name. A word in capitals, such as SIZE, stands for a value that the operator supplies.
	Args           []string
	CanLoseRecords bool
}

// Commands returns the commands of the Advice, if there is any.
func (a *Affected) Commands() []AdvisedCommand {
	if a.Advice == nil {
		return nil
	}
	return a.Advice.Commands
}

func (c *coder) diagnosis(d *Diagnosis) {
	c.str32(&d.Kind, "kind").bool(&d.Failure).str32(&d.Summary, "summary").u32(&d.Count).records(&d.Affected, "affected objects", c.affected)
}

func (c *coder) affected(a *Affected) {
	c.str32(&a.Text, "text").str32(&a.NextStep, "next step").u64(&a.Since)
	for _, name := range []*string{&a.Node, &a.Topic, &a.Group, &a.IggyGroup, &a.Queue, &a.Mirror, &a.User} {
		c.str32(name, "name")
	}
	c.u32(&a.StreamID, &a.TopicID)
	c.optionalRecord(&a.Partition, "partition", func(id *uint32) { c.u32(id) })
	c.optionalRecord(&a.Offset, "offset", func(offset *uint64) { c.u64(offset) })
	if c.allocate(&a.Advice, c.optional(len(a.Commands()) > 0)) {
		c.records(&a.Advice.Commands, "commands", func(e *AdvisedCommand) { c.bool(&e.CanLoseRecords).texts(&e.Args, "arguments") })
	}
}
