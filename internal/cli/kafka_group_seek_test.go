//go:build synctests

package cli

import (
	"strings"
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

func TestGroupHasNotLeftARenamedTopic(t *testing.T) {
	onAdviceRig(t, 1, func(_ *testing.T, r adviceRig) {
		r.createWithRecords("old", 3)
		r.must("group seek g --topic old --to start")
		member := r.joinGroup("g", "old")
		defer member.Close()
		r.must("topic update kafka old new")
		r.expect("--json group list", "", exitOK, `"topics":["new"],"lag":3`)
		output := r.expect("--json consumer lag kafka new", "", exitOK, `"lag_messages":3,`)
		if strings.Contains(output, `"left"`) {
			r.t.Error(output)
		}
	})
}
