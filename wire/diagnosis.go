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

func (a *Affected) names() []*string {
	return []*string{&a.Node, &a.Topic, &a.Group, &a.IggyGroup, &a.Queue, &a.Mirror, &a.User}
}

func appendDiagnosis(dst []byte, d *Diagnosis) []byte {
	dst = le.AppendUint32(appendStr32(appendBool(appendStr32(dst, d.Kind), d.Failure), d.Summary), d.Count)
	return appendRecords(dst, d.Affected, func(dst []byte, a *Affected) []byte {
		dst = le.AppendUint64(appendStr32(appendStr32(dst, a.Text), a.NextStep), a.Since)
		for _, name := range a.names() {
			dst = appendStr32(dst, *name)
		}
		dst = le.AppendUint32(le.AppendUint32(dst, a.StreamID), a.TopicID)
		dst = appendOptionalRecord(dst, a.Partition, func(dst []byte, id *uint32) []byte { return le.AppendUint32(dst, *id) })
		dst = appendOptionalRecord(dst, a.Offset, func(dst []byte, offset *uint64) []byte { return le.AppendUint64(dst, *offset) })
		if len(a.Commands()) == 0 {
			return dst
		}
		return appendRecords(dst, a.Commands(), func(dst []byte, c *AdvisedCommand) []byte {
			return appendEach(appendBool(dst, c.CanLoseRecords), c.Args, appendStr32)
		})
	})
}

func readDiagnosis(r *reader) Diagnosis {
	return Diagnosis{r.str32("kind"), r.bool(), r.str32("summary"), r.u32(), readRecords(r, "affected objects", readAffected)}
}

func readAffected(r *reader) Affected {
	a := Affected{Text: r.str32("text"), NextStep: r.str32("next step"), Since: r.u64()}
	for _, name := range a.names() {
		*name = r.str32("name")
	}
	a.StreamID, a.TopicID = r.u32(), r.u32()
	a.Partition, a.Offset = readOptionalRecord(r, "partition", (*reader).u32), readOptionalRecord(r, "offset", (*reader).u64)
	if r.left() > 0 {
		a.Advice = &Advice{readRecords(r, "commands", readAdvisedCommand)}
	}
	return a
}

func readAdvisedCommand(r *reader) AdvisedCommand {
	return AdvisedCommand{CanLoseRecords: r.bool(), Args: r.texts("arguments")}
}
