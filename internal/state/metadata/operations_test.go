package metadata

import (
	"testing"

	"github.com/whippetmq/whippet/wire"
)

// requests has one for each of the protocol's metadata commands, on stream "a" with topic "a" and on user 0 or 1.
func requests() []wire.Request {
	id, name := wire.ID(0), wire.Name("a")
	status, text := wire.UserInactive, "bob"
	return []wire.Request{
		&wire.CreateStream{Name: "x"}, &wire.UpdateStream{Stream: id, Name: "y"}, &wire.DeleteStream{Stream: name}, &wire.PurgeStream{Stream: id},
		&wire.CreateTopic{Stream: id, Name: "x", PartitionsCount: 3, Options: opt("segment_size", "1 MiB", "max_topic_size", "1 GiB")},
		&wire.UpdateTopic{Stream: name, Topic: name, Name: "z", Options: opt("message_expiry", "1 h", "max_topic_size", 0)},
		&wire.DeleteTopic{Stream: id, Topic: id}, &wire.PurgeTopic{Stream: id, Topic: id},
		&wire.CreatePartitions{Stream: id, Topic: id, PartitionsCount: 7}, &wire.DeletePartitions{Stream: id, Topic: id, PartitionsCount: 1},
		&wire.DeleteSegments{Stream: id, Topic: id, SegmentsCount: 1},
		&wire.CreateUser{Username: "bob", Password: "secret", Status: 1, Permissions: one(2, "send_messages")},
		&wire.UpdateUser{User: id, Username: &text, Status: &status}, &wire.DeleteUser{User: wire.ID(1)},
		&wire.UpdatePermissions{User: wire.ID(1), Permissions: one(1, "poll_messages")}, &wire.ChangePassword{User: id, NewPassword: "abc"},
		&wire.CreatePersonalAccessToken{Name: "t", Expiry: 5}, &wire.DeletePersonalAccessToken{Name: "t"},
		&wire.CreateConsumerGroup{Stream: id, Topic: id, Name: "g"}, &wire.DeleteConsumerGroup{Stream: id, Topic: id, Group: id},
		&wire.JoinConsumerGroup{Stream: id, Topic: id, Group: id}, &wire.LeaveConsumerGroup{Stream: id, Topic: id, Group: id},
	}
}

// TestOperations: every operation of the protocol's metadata range has a body in the log, or is refused for a reason that stands here.
func TestOperations(t *testing.T) {
	bodies := map[wire.Operation][]byte{}
	for _, req := range requests() {
		bodies[wire.OperationFor(req.Code())] = req.Append(nil)
	}
	refused := map[wire.Operation]string{
		// A member goes with its session, by a logout.
		wire.OpRemoveConsumerGroupMember: "evicted 4",
	}
	for n := range 256 {
		op := wire.Operation(n)
		want, ok := refused[op]
		switch logged := newOperation(replyOperation(op)) != nil; {
		case ok:
			if logged {
				t.Errorf("%v has a row and a reason to have none", op)
			}
			check(t, Result{Err: Validate(op, bodies[op])}, want)
		case op.Metadata() && !logged:
			t.Errorf("%v has neither a row nor a reason to have none", op)
		}
		if body := newOperation(op); body != nil && op != wire.OpRegister && op != wire.OpLogout {
			if _, ok := body.(mutation); !ok {
				t.Errorf("%v cannot be applied", op)
			}
		}
	}
}

// TestEveryOperationAsksForItsRight: a user without any may do what the protocol asks no permission for, and nothing else.
func TestEveryOperationAsksForItsRight(t *testing.T) {
	for _, req := range requests() {
		t.Run(req.Code().String(), func(t *testing.T) {
			r, root := newRig(t, Config{})
			root.must(&wire.CreateStream{Name: "a"})
			root.must(&wire.CreateTopic{Stream: wire.ID(0), Name: "a", PartitionsCount: 1})
			check(t, root.later(wire.OpCreateUser, &createUser{name: "nobody", hash: rootHash, active: true}), "")
			op := wire.OperationFor(req.Code())
			body, err := decode(op, req.Append(nil), r.proposer())
			if err != nil {
				t.Fatal(err)
			}
			if body == nil {
				t.Skip("not in the log yet")
			}
			info, _ := req.Code().Info()
			needed := info.Auth == wire.AuthPermission
			op = replyOperation(op)
			got := outcome(r.login(2, 1).later(op, body))
			if (got == "committed 41") != needed || (operations[op].action.Rule != ruleNone) != needed {
				t.Errorf("outcome %q with rule %d; a right is needed: %v", got, operations[op].action.Rule, needed)
			}
		})
	}
}
