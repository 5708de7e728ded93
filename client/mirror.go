package client

import (
	"context"
	"fmt"

	"github.com/whippetmq/whippet/wire"
)

// CreateMirror starts to copy topics from another cluster, once every node has read the profile and reached the source.
//
// The methods for mirrors work with Whippet servers only. They report a refusal as a [*wire.Refusal]. That of a missing mirror matches
// [wire.ErrMirrorNotFound] and [ErrNotFound].
func (c *Client) CreateMirror(ctx context.Context, settings wire.MirrorSettings) error {
	return c.changeMirror(ctx, &wire.PutMirror{Create: true, Settings: settings})
}

// UpdateMirror replaces all settings of the mirror that they name. The source must remain the same cluster.
func (c *Client) UpdateMirror(ctx context.Context, settings wire.MirrorSettings) error {
	return c.changeMirror(ctx, &wire.PutMirror{Settings: settings})
}

// DeleteMirror deletes a mirror and keeps its topics. It fails with [wire.ErrMirrorConflict] while one of them is not promoted.
func (c *Client) DeleteMirror(ctx context.Context, name string) error {
	return c.changeMirror(ctx, &wire.ControlMirror{Name: name, Action: wire.MirrorDelete})
}

// PauseMirror suspends copying until [Client.ResumeMirror]. The topics stay readable.
func (c *Client) PauseMirror(ctx context.Context, name string) error {
	return c.changeMirror(ctx, &wire.ControlMirror{Name: name, Action: wire.MirrorPause})
}

// ResumeMirrorOptions are the options of [Client.ResumeMirror].
type ResumeMirrorOptions struct {
	// Topics has the Kafka names of the stopped topics to restart; empty = all.
	Topics []string
	// AcceptGaps continues compacted topics that may have missed a tombstone, and so may keep a key that the source has deleted.
	AcceptGaps bool
}

// ResumeMirror ends a pause and restarts stopped topics. A topic stops again if the cause remains.
func (c *Client) ResumeMirror(ctx context.Context, name string, o ResumeMirrorOptions) error {
	return c.changeMirror(ctx, &wire.ControlMirror{Name: name, Action: wire.MirrorResume, Topics: o.Topics, AcceptGaps: o.AcceptGaps})
}

// Mirrors returns the status of all mirrors, without the partitions of their topics.
func (c *Client) Mirrors(ctx context.Context) ([]wire.MirrorStatus, error) {
	return c.requestMirrors(ctx, &wire.GetMirrors{})
}

// Mirror returns the status of a mirror.
func (c *Client) Mirror(ctx context.Context, name string) (*wire.MirrorStatus, error) {
	if name == "" {
		return nil, &wire.Refusal{Code: wire.ErrMirrorNotFound, Reason: "the mirror name is empty"}
	}
	return c.requestMirror(ctx, &wire.GetMirrors{Name: name})
}

// PromoteMirrorOptions are the options of [Client.PromoteMirror].
type PromoteMirrorOptions struct {
	// Topics has the Kafka names of the topics to promote; empty = all.
	Topics []string
	// DenyWrites adds an ACL at the source that denies all users Write on these topics.
	DenyWrites bool
	// Force passes the blockers that say so, and accepts the loss that they describe. It never skips the newest records.
	Force bool
}

// PromoteMirror makes mirror topics writable after verifying that they have all of the source's records, and returns their status. While
// something blocks the promotion it fails with [wire.ErrMirrorConflict], and the error's text says what.
//
// It takes up to 25 s, which [DefaultRequestTimeout] allows. After a timeout the promotion may still complete; it is safe to repeat.
func (c *Client) PromoteMirror(ctx context.Context, name string, o PromoteMirrorOptions) (*wire.MirrorStatus, error) {
	return c.requestMirror(ctx, &wire.ControlMirror{
		Name: name, Action: wire.MirrorPromote, Topics: o.Topics, DenyWrites: o.DenyWrites, Force: o.Force,
	})
}

// FailOverMirror makes the given mirror topics, or all, writable without contacting the source, and returns their status. Records that
// have not been copied are lost. It is safe to repeat.
func (c *Client) FailOverMirror(ctx context.Context, name string, topics ...string) (*wire.MirrorStatus, error) {
	return c.requestMirror(ctx, &wire.ControlMirror{Name: name, Action: wire.MirrorFailover, Topics: topics})
}

// VerifyMirror compares a bounded range of a partition's records with the source. To compare all, start at 0 and continue at the result's
// Next until it reaches End or there is a Difference.
func (c *Client) VerifyMirror(ctx context.Context, name, topic string, partition uint32, from uint64) (*wire.MirrorVerification, error) {
	reply, err := get(ctx, c, &wire.VerifyMirror{Name: name, Topic: topic, Partition: partition, From: from}, new(wire.VerifiedMirror))
	if err == nil {
		err = reply.Refusal.Err()
	}
	if err != nil {
		return nil, err
	}
	return &reply.MirrorVerification, nil
}

func (c *Client) requestMirrors(ctx context.Context, req wire.Request) ([]wire.MirrorStatus, error) {
	reply, err := get(ctx, c, req, new(wire.Mirrors))
	if err != nil {
		return nil, err
	}
	return reply.Mirrors, reply.Refusal.Err()
}

func (c *Client) requestMirror(ctx context.Context, req wire.Request) (*wire.MirrorStatus, error) {
	mirrors, err := c.requestMirrors(ctx, req)
	if err != nil {
		return nil, err
	}
	if len(mirrors) != 1 {
		return nil, fmt.Errorf("%v: the reply has %d mirrors, expected one", req.Code(), len(mirrors))
	}
	return &mirrors[0], nil
}

func (c *Client) changeMirror(ctx context.Context, req wire.Request) error {
	_, err := c.requestMirrors(ctx, req)
	return err
}
