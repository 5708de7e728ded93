package kafka

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/whippettest"
)

// The backup is taken while the group has a member, and the restored group has only the offsets.
func TestConsumerProtocolResumesAfterARestore(t *testing.T) {
	t.Parallel()
	ctx, source, target := t.Context(), whippettest.Start(t), whippettest.Start(t)
	join := func(node *whippettest.Server) *kgo.Client {
		member := must(kgo.NewClient(kgo.SeedBrokers(node.KafkaAddr()), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("s.t"),
			kgo.ServerSideBalancer(), kgo.DisableAutoCommit(), kgo.FetchMaxWait(100*time.Millisecond), kgo.DefaultProduceTopic("s.t")))
		t.Cleanup(member.Close)
		return member
	}
	from, to := must(client.Connect(ctx, source.ConnectionString())), must(client.Connect(ctx, target.ConnectionString()))
	defer from.Close()
	defer to.Close()
	must(from.CreateStream(ctx, "s"))
	must(from.CreateTopic(ctx, "s", "t", client.TopicConfig{Partitions: 1}))
	member := join(source)
	must(0, member.ProduceSync(ctx, kgo.StringRecord("read"), kgo.StringRecord("unread")).FirstErr())
	must(0, member.CommitRecords(ctx, member.PollRecords(ctx, 1).Records()...))
	if g := must(from.DescribeKafkaGroup(ctx, "g")); g.Type != "consumer" || g.Lag != 1 {
		t.Fatalf("before the backup: %+v", g)
	}
	vault := &backup.Vault{Store: backup.Directory(vfs.OS(), t.TempDir())}
	must(0, backup.Restore(ctx, to, vault, must(backup.Create(ctx, from, vault, backup.Options{}))))

	if got := join(target).PollRecords(ctx, 1).Records(); len(got) != 1 || string(got[0].Value) != "unread" {
		t.Errorf("the restored group read %v", got)
	}
	if g := must(to.DescribeKafkaGroup(ctx, "g")); g.Type != "consumer" || g.MembersCount != 1 {
		t.Errorf("after the restore: %+v", g)
	}
}
