package cli

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// joinGroup returns a member that has received a record of a topic, and commits nothing.
func (r adviceRig) joinGroup(group, topic string) *kgo.Client {
	r.t.Helper()
	member := r.kafkaClient(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())
	r.check(member.PollRecords(r.ctx, 1).Err())
	return member
}

func TestSeekRefusesAGroupWhoseMembersLeaveAfterItsPlan(t *testing.T) {
	onAdviceRig(t, 1, func(_ *testing.T, r adviceRig) {
		r.createWithRecords("t", 3)
		r.must("group seek billing --topic t --to start")
		member := r.joinGroup("billing", "t")
		defer member.Close()
		racing := r.beforeRequest(2, "billing", member.LeaveGroup)
		racing.expect("group seek billing --to end", "", exitError, `group "billing" has active members (1)`, "whippet group describe billing")
	})
}
