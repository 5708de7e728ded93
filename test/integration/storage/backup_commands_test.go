package storage

import (
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

func TestBackupCommandPermissions(t *testing.T) {
	t.Parallel()
	s := fleet.Start(t, nil)
	root := fleet.Login(t, s)
	root.NewTopic(1)
	as := func(name string, p wire.Permissions) *fleet.Raw {
		root.Must(&wire.CreateUser{Username: name, Password: "secret", Status: wire.UserActive, Permissions: &p}, nil)
		r := fleet.Dial(t, s)
		r.Login(name, "secret")
		return r
	}
	allowed := []wire.Request{&wire.ExportCatalog{}, &wire.ExportMessages{MaxBytes: 1}, &wire.RestoreMessages{}}
	for name, p := range map[string]wire.Permissions{
		"users":   {Global: wire.GlobalPermissions{ManageUsers: true}},
		"streams": {Global: wire.GlobalPermissions{ManageStreams: true}},
		"topic":   {Streams: []wire.StreamPermissions{{Topics: []wire.TopicPermissions{{ManageTopic: true}}}}},
	} {
		r := as(name, p)
		for _, req := range append(allowed, &wire.RestoreUser{}, &wire.RestoreQueue{}, &wire.RestoreTopic{}) {
			if code := r.Do(req).Code(); code != wire.ErrUnauthorized {
				t.Errorf("%v by a user who manages only %s: status %d", req.Code(), name, code)
			}
		}
	}
	operator := as("operator", wire.Permissions{Global: wire.GlobalPermissions{ManageUsers: true, ManageStreams: true}})
	for _, req := range allowed {
		operator.Must(req, nil)
	}
}

// A repeated restore request skips its own batches, but not a producer's message at the same offset.
func TestRestoreMessagesComparesSkippedBatches(t *testing.T) {
	t.Parallel()
	r := fleet.Login(t, fleet.Start(t, nil))
	stream, topic := r.NewTopic(1)
	stamped := func(offset uint64) wire.Batch {
		b := fleet.Batch(t, "restored")
		b.Stamp(0, offset, 1_000_000+offset)
		return b
	}
	first := &wire.RestoreMessages{Records: stamped(0)}
	r.Must(first, nil)
	r.Must(first, nil)
	r.Send(stream, topic, wire.PartitionID(0), "sent")
	r.Want(&wire.RestoreMessages{Records: slices.Concat(stamped(1), stamped(2))}, wire.ErrInvalidOffset)
	if got, _ := r.Poll(fleet.PollRequest(stream, topic, 0, 0, 10)); !slices.Equal(got, []string{"restored", "sent"}) {
		t.Errorf("the partition holds %q", got)
	}
}
