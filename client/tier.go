package client

import (
	"context"
	"strconv"

	"github.com/whippetmq/whippet/wire"
)

// addTiering adds the options of tiered storage.
func (t *TopicConfig) addTiering(o wire.Options) wire.Options {
	if t.Tiered || t.LocalRetention > 0 || t.LocalRetentionBytes > 0 {
		o = o.Set(wire.OptRemoteStorage, wire.StringValue("true"))
	}
	if t.LocalRetention > 0 {
		o = o.Set(wire.OptLocalRetentionMs, wire.StringValue(strconv.FormatInt(t.LocalRetention.Milliseconds(), 10)))
	}
	if t.LocalRetentionBytes > 0 {
		o = o.Set(wire.OptLocalRetentionBytes, wire.StringValue(strconv.FormatUint(t.LocalRetentionBytes, 10)))
	}
	return o
}

// ObjectStore returns the status of the object store of tiered topics, without sending a request to it. Whippet servers only.
func (c *Client) ObjectStore(ctx context.Context) (*wire.ObjectStoreStatus, error) {
	reply, err := get(ctx, c, &wire.GetObjectStore{}, new(wire.ObjectStore))
	if err == nil {
		err = reply.Refusal.Err()
	}
	if err != nil {
		return nil, err
	}
	return &reply.ObjectStoreStatus, nil
}

// UnreferencedObjects lists the object store, and counts what garbage collection may delete after [Client.ClaimObjectStore].
func (c *Client) UnreferencedObjects(ctx context.Context) (*wire.UnreferencedObjects, error) {
	reply, err := get(ctx, c, &wire.GetObjectStore{CountUnreferenced: true}, new(wire.ObjectStore))
	if err != nil {
		return nil, err
	}
	return reply.Unreferenced, reply.Refusal.Err()
}

// TieredTopics returns the tiered topics that the user may describe, without their partitions. Whippet servers only.
func (c *Client) TieredTopics(ctx context.Context) ([]wire.TieredTopic, error) {
	reply, err := get(ctx, c, &wire.GetTieredTopics{}, new(wire.TieredTopics))
	if err != nil {
		return nil, err
	}
	return reply.Topics, nil
}

// TieredTopic returns which offsets of a topic's partitions are on local disks, and which in the object store. Whippet servers only.
func (c *Client) TieredTopic(ctx context.Context, stream, topic string) (*wire.TieredTopic, error) {
	return get(ctx, c, &wire.GetTieredTopic{Stream: ident(stream), Topic: ident(topic)}, new(wire.TieredTopic))
}

// VerifyTierOptions are the options of [Client.VerifyTier].
type VerifyTierOptions struct {
	// From skips the objects that end before this offset.
	From uint64
	// Deep downloads whole objects. Otherwise only their footers are read, which finds missing and truncated objects.
	Deep bool
}

// VerifyTier verifies a partition's objects for a few seconds. While the result has More, continue from its Next. An unreachable store
// causes a [*wire.Refusal] that matches [wire.ErrObjectStore]. Whippet servers only.
func (c *Client) VerifyTier(ctx context.Context, stream, topic string, partition uint32,
	o VerifyTierOptions) (*wire.TierVerification, error) {
	req := &wire.VerifyTier{Stream: ident(stream), Topic: ident(topic), Partition: partition, From: o.From, Deep: o.Deep}
	reply, err := get(ctx, c, req, new(wire.VerifiedTier))
	if err == nil {
		err = reply.Refusal.Err()
	}
	if err != nil {
		return nil, err
	}
	return &reply.TierVerification, nil
}

// GiveUpOptions are the options of [Client.GiveUpObject].
type GiveUpOptions struct {
	// Force proceeds although a replica is unreachable, or has not deleted the offloaded segment yet.
	Force bool
}

// GiveUpObject turns the offsets of an object that [Client.VerifyTier] has reported into a gap that consumers skip. It cannot be undone.
// Unless the server confirms the loss, it fails with a [*wire.Refusal]. It is not offered over HTTP.
func (c *Client) GiveUpObject(ctx context.Context, stream, topic string, partition uint32, object string, o GiveUpOptions) error {
	req := &wire.GiveUpObject{Stream: ident(stream), Topic: ident(topic), Partition: partition, Object: object, Force: o.Force}
	reply, err := get(ctx, c, req, new(wire.GivenUpObject))
	if err != nil {
		return err
	}
	return reply.Refusal.Err()
}

// ClaimOptions are the options of [Client.ClaimObjectStore].
type ClaimOptions struct {
	// AllowEmpty accepts a location without any object of the cluster, to continue after the store was lost.
	AllowEmpty bool
}

// ClaimObjectStore removes the claims that copies of this cluster have left in the object store, and returns their number. Garbage
// collection then resumes, and may delete objects that a copy needs. It also replaces a lost marker. Whippet servers only.
func (c *Client) ClaimObjectStore(ctx context.Context, opts ClaimOptions) (removed uint64, _ error) {
	reply, err := get(ctx, c, &wire.ClaimObjectStore{AllowEmpty: opts.AllowEmpty}, new(wire.ClaimedObjectStore))
	if err != nil {
		return 0, err
	}
	return reply.Removed, reply.Refusal.Err()
}
