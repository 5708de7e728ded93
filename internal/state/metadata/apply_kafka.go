package metadata

import (
	"cmp"
	"strings"

	"github.com/whippetmq/whippet/wire"
)

// Kafka clients have no session, so their operations are proposed by the server and name the user whose permissions apply.

// Actor is the user on whose behalf the server proposes an operation.
type Actor struct {
	User uint32
	// CreatedAt tells the user from a later one with the same id.
	CreatedAt uint64
}

func (a *Actor) append(dst []byte) []byte {
	return le.AppendUint64(le.AppendUint32(dst, a.User), a.CreatedAt)
}

func (a *Actor) decode(r *reader) { a.User, a.CreatedAt = r.U32(), r.U64() }

// actAs makes the permission checks of this change apply to an actor.
func (c *change) actAs(a Actor) {
	c.user = NoUser
	if operations[c.op].mirror {
		c.user = RootUser
	} else if c.catalog.UserOf(a) != nil {
		c.user = a.User
	}
}

// locateKafkaTopic returns the stream and name of a new topic with a Kafka name: topic b of stream a for "a.b" if that stream exists,
// otherwise a topic of [KafkaStream]. The stream is nil if that is yet to be created.
func (c *Catalog) locateKafkaTopic(name string) (*Stream, string) {
	if stream, topic, _ := strings.Cut(name, "."); topic != "" && stream != KafkaStream {
		if s := c.streamNames.get(stream); s != nil && s.topicNames.get(topic) == nil {
			return s, topic
		}
	}
	return c.streamNames.get(KafkaStream), name
}

// CreateKafkaTopic is the body of [OpCreateKafkaTopic] and [OpAutoCreateKafkaTopic].
type CreateKafkaTopic struct {
	Actor Actor
	// Topic has the Kafka name, which must be valid, and the settings.
	Topic      KafkaTopic
	Partitions uint32
	Options    wire.Options
	Replicas   ReplicaLists

	create *createTopic // filled in by the leader
}

// Append encodes the body of the command.
func (o *CreateKafkaTopic) Append(dst []byte) []byte { return o.append(dst) }

func (o *CreateKafkaTopic) append(dst []byte) []byte {
	dst = appendOptions(le.AppendUint32(o.Topic.append(o.Actor.append(dst)), o.Partitions), o.Options)
	if dst = appendFlag(dst, o.create != nil); o.create != nil {
		dst = o.create.append(dst)
	}
	return o.Replicas.append(dst)
}

func (o *CreateKafkaTopic) decode(r *reader) {
	o.Actor.decode(r)
	o.Topic.decode(r)
	o.Partitions, o.Options = r.U32(), r.options()
	if r.Flag() {
		o.create = new(createTopic)
		o.create.decode(r)
	}
	o.Replicas = r.replicaLists()
}

func (o *CreateKafkaTopic) precheck(m *Machine, cmd *Command) error {
	if m.current.KafkaTopic(o.Topic.Name) != nil { // clients that create a topic on first use race each other
		return wire.ErrTopicNameAlreadyExists
	}
	o.create = &createTopic{byKafkaName: true, kafkaSettings: o.Topic.Settings, replicas: o.Replicas}
	q := &wire.CreateTopic{Stream: wire.Name(KafkaStream), Name: o.Topic.Name, PartitionsCount: o.Partitions, Options: o.Options}
	if err := o.create.from(q, m.proposer); err != nil {
		return err
	}
	if err := m.checkReplicaLists(o.Replicas, o.Partitions, factorOf(o.create.options.explicit)); err != nil {
		return err
	}
	return o.create.precheck(m, cmd)
}

func (o *CreateKafkaTopic) apply(c *change) wire.ErrorCode { return o.createAt(c, "", "", nil) }

// createAt creates the topic, and its stream if that is missing. Without a stream, both names follow from the Kafka name.
func (o *CreateKafkaTopic) createAt(c *change, stream, name string, mirror *TopicMirror) wire.ErrorCode {
	c.actAs(o.Actor)
	switch {
	case o.create == nil:
		return wire.ErrInvalidCommand
	case c.catalog.KafkaTopic(o.Topic.Name) != nil, c.op == OpAutoCreateKafkaTopic && c.catalog.RenamedKafkaTopic(o.Topic.Name) != nil:
		return wire.ErrTopicNameAlreadyExists
	}
	s := c.catalog.streamNames.get(stream)
	if stream == "" {
		s, name = c.catalog.locateKafkaTopic(o.Topic.Name)
	}
	if s == nil {
		if c.catalog.streams.len() >= maxStreams {
			return wire.ErrTooManyStreams
		}
		s = c.addStream(cmp.Or(stream, KafkaStream))
	}
	create := *o.create
	create.stream, create.name, create.kafkaSettings = wire.ID(s.ID), name, o.Topic.Settings
	create.byKafkaName, create.replicas, create.mirror = true, o.Replicas, mirror
	return create.apply(c)
}

// KafkaTarget names a topic that a Kafka client changes.
type KafkaTarget struct {
	Actor Actor
	Name  string
	// Created tells the topic from a later one with the same name.
	Created uint64
}

func (o *KafkaTarget) append(dst []byte) []byte {
	return le.AppendUint64(appendText(o.Actor.append(dst), o.Name), o.Created)
}

func (o *KafkaTarget) decode(r *reader) {
	o.Actor.decode(r)
	o.Name, o.Created = r.kafkaName(), r.U64()
}

// resolve finds the topic, nil if it no longer exists, and makes the permission checks apply to the actor.
func (o *KafkaTarget) resolve(c *change) *Topic {
	c.actAs(o.Actor)
	if t := c.catalog.KafkaTopic(o.Name); t != nil && t.Created == o.Created {
		return t
	}
	return nil
}

// DeleteKafkaTopic is the body of [OpDeleteKafkaTopic].
type DeleteKafkaTopic struct{ KafkaTarget }

// Append encodes the body of the command.
func (o *DeleteKafkaTopic) Append(dst []byte) []byte { return o.append(dst) }

func (o *DeleteKafkaTopic) apply(c *change) wire.ErrorCode {
	t := o.resolve(c)
	if t == nil {
		return wire.ErrTopicIdNotFound
	}
	return (&deleteTopic{target(wire.ID(t.Stream), wire.ID(t.ID))}).apply(c)
}

// GrowKafkaTopic is the body of [OpGrowKafkaTopic]. It states the total number of partitions, so a repeated request adds none.
type GrowKafkaTopic struct {
	KafkaTarget
	Partitions uint32
	Replicas   ReplicaLists

	create *createPartitions // filled in by the leader
}

// Append encodes the body of the command.
func (o *GrowKafkaTopic) Append(dst []byte) []byte { return o.append(dst) }

func (o *GrowKafkaTopic) append(dst []byte) []byte {
	dst = le.AppendUint32(o.KafkaTarget.append(dst), o.Partitions)
	if dst = appendFlag(dst, o.create != nil); o.create != nil {
		dst = o.create.append(dst)
	}
	return o.Replicas.append(dst)
}

func (o *GrowKafkaTopic) decode(r *reader) {
	o.KafkaTarget.decode(r)
	o.Partitions = r.U32()
	if r.Flag() {
		o.create = new(createPartitions)
		o.create.decode(r)
	}
	o.Replicas = r.replicaLists()
}

func (o *GrowKafkaTopic) precheck(m *Machine, cmd *Command) error {
	t := m.current.KafkaTopic(o.Name)
	switch {
	case t == nil || t.Created != o.Created:
		return wire.ErrTopicIdNotFound
	case uint64(o.Partitions) <= uint64(len(t.Partitions)):
		return wire.ErrInvalidPartitionsCount
	}
	o.create = &createPartitions{replicas: o.Replicas}
	q := &wire.CreatePartitions{Stream: wire.ID(t.Stream), Topic: wire.ID(t.ID), PartitionsCount: o.Partitions - uint32(len(t.Partitions))}
	if err := o.create.from(q, m.proposer); err != nil {
		return err
	}
	if err := m.checkReplicaLists(o.Replicas, q.PartitionsCount, m.current.ReplicationFactor(t)); err != nil {
		return err
	}
	return o.create.precheck(m, cmd)
}

func (o *GrowKafkaTopic) apply(c *change) wire.ErrorCode {
	t := o.resolve(c)
	switch {
	case t == nil:
		return wire.ErrTopicIdNotFound
	case o.create == nil || uint32(len(t.Partitions))+o.create.count != o.Partitions:
		return wire.ErrInvalidPartitionsCount
	}
	create := *o.create
	create.replicas = o.Replicas
	return create.apply(c)
}

// ProducerIDBlock is the number of producer ids that one [OpReserveProducerIDs] reserves.
const ProducerIDBlock = 1000

// NextProducerID is greater than every producer id that has been reserved.
func (c *Catalog) NextProducerID() uint64 { return c.nextProducerID }

// reserveProducerIDs is the empty body of [OpReserveProducerIDs].
type reserveProducerIDs struct{}

func (*reserveProducerIDs) append(dst []byte) []byte { return dst }
func (*reserveProducerIDs) decode(*reader)           {}

// apply never starts a block below the entry's time in microseconds. A cluster that was restored from a backup therefore reuses no id of
// the original, not even one that was issued after the backup.
func (*reserveProducerIDs) apply(c *change) wire.ErrorCode {
	first := max(c.catalog.nextProducerID, c.time)
	c.catalog.nextProducerID, c.changed = first+ProducerIDBlock, true
	c.payload = le.AppendUint64(nil, first)
	return 0
}
