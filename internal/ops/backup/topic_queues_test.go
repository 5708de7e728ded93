package backup

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

var jobsOptions = TopicOptions{Topic: "shop.jobs"}

// restoreWithoutQueue expects a warning with some advice, and deletes the restored topic as that says.
func (r *recreation) restoreWithoutQueue(c *client.Client, advice string) {
	plan, err := PlanTopicRestore(r.Context(), c, r.v, jobsOptions)
	must(r.T, err)
	must(r.T, plan.Run(r.Context()))
	_, err = r.c.QueueStatus(r.Context(), "shop", "jobs", "q")
	if !errors.Is(err, wire.ErrQueueNotFound) || !strings.Contains(fmt.Sprint(plan.Warnings), advice) {
		r.Fatalf("the queue: %v, after the warnings %q", err, plan.Warnings)
	}
	r.wantEqual("records", r.sent, r.list())
	must(r.T, r.c.DeleteTopic(r.Context(), "shop", "jobs"))
}

func (r *recreation) restoreWithQueue() {
	plan, err := PlanTopicRestore(r.Context(), r.c, r.v, jobsOptions)
	must(r.T, err)
	must(r.T, plan.Run(r.Context()))
	r.wantJobs(2, "old waiting")
}

func (r *recreation) allowDelays(topic string) {
	must(r.T, r.c.UpdateQueue(r.Context(), "shop", topic, "q", client.QueueConfig{AllowDelays: true}))
}

func TestRestoreOmitsAQueueThatHasLostItsDelays(t *testing.T) {
	onCluster(t, func(t *testing.T, cluster *whippettest.Cluster) {
		r := newDeletion(t, cluster)
		_, err := r.c.EnsureTopic(t.Context(), "shop", "other", client.TopicConfig{Partitions: 1})
		must(t, err)
		must(t, r.c.CreateQueue(t.Context(), "shop", "other", "q", client.QueueConfig{DeadLetterTopic: "shop/dead"}))
		_ = r.wantRefusal(RecoveryOptions{TopicOptions: jobsOptions}, ErrLosesDelays)
		r.restoreWithoutQueue(r.c, "allow delays and restore it again")
		r.allowDelays("other")
		r.restoreWithQueue()
	})
}

func TestRestoreOmitsAQueueThatIsDeniedToItsUser(t *testing.T) {
	onCluster(t, func(t *testing.T, cluster *whippettest.Cluster) {
		r := newDeletion(t, cluster)
		rights := &wire.Permissions{Global: wire.GlobalPermissions{
			ManageServers: true, ManageUsers: true, ManageStreams: true, PollMessages: true, SendMessages: true,
		}}
		_, err := r.c.CreateUser(t.Context(), wire.CreateUser{Username: "bob", Password: "secret", Status: wire.UserActive, Permissions: rights})
		must(t, err)
		deny := acl.Binding{
			Type: acl.Group, Pattern: acl.Literal, Name: "q", Principal: "User:bob", Host: acl.Wildcard, Operation: acl.Read, Permission: acl.Deny,
		}
		_, err = r.c.CreateACLs(t.Context(), wire.CreateACLs{ACLs: []wire.ACL{deny.Wire()}})
		must(t, err)
		_, address, _ := strings.Cut(cluster.ConnectionString(), "@")
		bob := r.connect("iggy://bob:secret@" + address)
		_, err = PlanRecovery(t.Context(), bob, r.v, RecoveryOptions{TopicOptions: jobsOptions})
		wantError(t, err, "denied on the group of queue q")
		r.restoreWithoutQueue(bob, "restore it as another user")
		r.restoreWithQueue()
	})
}

func TestRestoreStopsAtAQueueWithoutDelaysThatAppearsAfterItsPlan(t *testing.T) {
	onCluster(t, func(t *testing.T, cluster *whippettest.Cluster) {
		r := newDeletion(t, cluster)
		plan, err := PlanTopicRestore(t.Context(), r.c, r.v, jobsOptions)
		must(t, err)
		_, err = r.c.EnsureTopic(t.Context(), "shop", "other", client.TopicConfig{Partitions: 1})
		must(t, err)
		must(t, r.c.CreateQueue(t.Context(), "shop", "other", "q", client.QueueConfig{DeadLetterTopic: "shop/dead"}))
		err = plan.Run(t.Context())
		if !errors.Is(err, ErrLosesDelays) {
			t.Fatalf("the restore: %v", err)
		}
		r.allowDelays("other")
		r.restoreWithQueue()
	})
}
