package broker

import (
	"context"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// MayCreate reports whether the user may create a topic with a Kafka name.
func (a *Access) MayCreate(name string) bool {
	return a.Catalog.AuthorizeCreate(a.c.subject(a.user), name).Allowed()
}

// DeleteTopic deletes a topic.
func (a *Access) DeleteTopic(ctx context.Context, t *metadata.Topic) error {
	body := &metadata.DeleteKafkaTopic{KafkaTarget: a.target(t)}
	return a.commit(ctx, metadata.OpDeleteKafkaTopic, body.Append(nil), &wire.DeleteTopic{Stream: wire.ID(t.Stream), Topic: wire.Name(t.Name)})
}

// GrowTopic adds partitions to a topic until it has total. Optionally, replicas lists the nodes of each new one.
func (a *Access) GrowTopic(ctx context.Context, t *metadata.Topic, total uint32, replicas ...[]uint8) error {
	if len(replicas) > 0 && !a.Catalog.Supports(metadata.AssignedReplicas) {
		return errAssignmentNeedsUpgrade
	}
	body := &metadata.GrowKafkaTopic{KafkaTarget: a.target(t), Partitions: total, Replicas: replicas}
	return a.commit(ctx, metadata.OpGrowKafkaTopic, body.Append(nil),
		&wire.CreatePartitions{Stream: wire.ID(t.Stream), Topic: wire.Name(t.Name), PartitionsCount: total - uint32(len(t.Partitions))})
}

// configureTopic makes a change that was computed from t. It fails with [wire.ErrTransientNotAccepted] if the topic has changed since.
func (a *Access) configureTopic(ctx context.Context, t *metadata.Topic, change metadata.ConfigureKafkaTopic) error {
	change.KafkaTarget, change.Before = a.target(t), t.ConfigDigest()
	return a.commit(ctx, metadata.OpConfigureKafkaTopic, change.Append(nil),
		kafkaUpdate{&wire.UpdateTopic{Stream: wire.ID(t.Stream), Topic: wire.Name(t.Name), Name: t.Name, Options: change.Set}, &change})
}

func (a *Access) actor() metadata.Actor {
	return metadata.Actor{User: a.user, CreatedAt: a.login.Created}
}

func (a *Access) target(t *metadata.Topic) metadata.KafkaTarget {
	return metadata.KafkaTarget{Actor: a.actor(), Name: t.Kafka.Name, Created: t.Created}
}

// commit makes a change, logs it as the equivalent request of an Iggy client, and returns when all live nodes have applied it.
func (a *Access) commit(ctx context.Context, op wire.Operation, body []byte, equivalent wire.Request) error {
	m := a.c.mutationOf(a.user, equivalent)
	if err := m.await(ctx, a.c); err != nil {
		return err
	}
	by := caller{a.c, a.Catalog, a.user}
	res, err := a.commitEntry(ctx, op, body)
	by.logRequest(equivalent, &res)
	if err == nil {
		m.charge()
	}
	return err
}

// commitEntry makes a change, and returns when all live nodes have applied it.
func (a *Access) commitEntry(ctx context.Context, op wire.Operation, body []byte) (metadata.Result, error) {
	b := a.c.b
	defer a.Refresh()
	ctx, cancel := context.WithTimeout(ctx, commitWait)
	defer cancel()
	res := b.cfg.Router.Commit(ctx, &metadata.Command{Operation: op, Body: body, Node: b.cfg.Replica, Address: a.c.peer.Address.Addr()})
	if a.c.observeResult(a.user, &res); res.Err != nil {
		return res, res.Code()
	}
	b.cfg.Router.AwaitAppliedEverywhere(a.c.ctx, res.Index)
	return res, nil
}
