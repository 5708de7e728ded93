package backup

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

func withConfig(key, value string) RecoveryOptions {
	configs := wire.Options{{Key: key, Value: wire.StringValue(value)}}
	return RecoveryOptions{TopicOptions: TopicOptions{Topic: "shop.jobs", Configs: configs}}
}

func (r *recreation) wantRefusal(o RecoveryOptions, want error) error {
	r.Helper()
	_, err := PlanRecovery(r.Context(), r.c, r.v, o)
	if !errors.Is(err, want) {
		r.Errorf("got %v, want %v", err, want)
	}
	return err
}

// newRecreationWithoutQueue has four records in each topic, none of which a queue holds.
func newRecreationWithoutQueue(t *testing.T, cluster *whippettest.Cluster) *recreation {
	r := newDeletion(t, cluster)
	fill := func() {
		_, err := r.c.EnsureTopic(t.Context(), "shop", "jobs", client.TopicConfig{Partitions: 1})
		must(t, err)
		for range 4 {
			r.send("waiting")
		}
	}
	fill()
	r.v = &Vault{Store: Directory(vfs.NewMem(0), "/backups")}
	create(t, r.c, r.v)
	must(t, r.c.DeleteTopic(t.Context(), "shop", "jobs"))
	fill()
	return r
}

func TestRecordsThatAQueueHoldsDoNotCountAgainstLimits(t *testing.T) {
	onCluster(t, func(t *testing.T, cluster *whippettest.Cluster) {
		r := newRecreation(t, cluster)
		time.Sleep(time.Minute)
		o := withConfig("retention.ms", "30000")
		r.recover(o)
		time.Sleep(10 * time.Minute) // of virtual time, in which retention runs
		r.wantEqual("records", r.sent, r.list())
	})
}

func TestRecordsThatAQueueHasFinishedCountAgainstLimits(t *testing.T) {
	onCluster(t, func(t *testing.T, cluster *whippettest.Cluster) {
		r := newRecreationWithoutQueue(t, cluster)
		must(t, r.c.CreateQueue(t.Context(), "shop", "jobs", "q", client.QueueConfig{}))
		r.work("done") // which finishes the first of five
		time.Sleep(time.Minute)
		wantError(t, r.wantRefusal(withConfig("retention.ms", "30000"), ErrRetention), "up to 5 of 9")
	})
}

func TestRecoveryCountsNewerRecordsAgainstSizeLimits(t *testing.T) {
	onCluster(t, func(t *testing.T, cluster *whippettest.Cluster) {
		r := newRecreationWithoutQueue(t, cluster)
		o := withConfig("retention.bytes", "20000")
		_ = r.wantRefusal(o, nil)
		send(t, r.c, "jobs", 0, 10)
		_ = r.wantRefusal(o, ErrRetention)
		r.stopAt("Pausing")
		_ = r.wantRefusal(o, ErrRetention)
		o.AllowDeletion = true
		_ = r.wantRefusal(o, nil)
	})
}

func TestRecoveryCountsNewerRecordsAgainstOtherLimits(t *testing.T) {
	onCluster(t, func(t *testing.T, cluster *whippettest.Cluster) {
		r := newRecreationWithoutQueue(t, cluster)
		plan, err := PlanRecovery(t.Context(), r.c, r.v, withConfig("cleanup.policy", "compact"))
		must(t, err)
		if !strings.Contains(fmt.Sprint(plan.Warnings), "compact") {
			t.Errorf("warnings: %q", plan.Warnings)
		}
		time.Sleep(time.Minute)
		err = r.wantRefusal(withConfig("retention.ms", "30000"), ErrRetention)
		wantError(t, err, "up to 8 of 8")
	})
}

func TestCanceledRecoveryLeavesTheTopicItsLimits(t *testing.T) {
	onCluster(t, func(t *testing.T, cluster *whippettest.Cluster) {
		r := newDeletion(t, cluster)
		plan, err := PlanRecovery(t.Context(), r.c, r.v, withConfig("retention.bytes", "1000000"))
		must(t, err)
		_, err = plan.createTopics(t.Context())
		must(t, err)
		must(t, CancelRecovery(t.Context(), r.c, "shop.jobs"))
		cat, _, err := export(t.Context(), r.c)
		must(t, err)
		live := cat.KafkaTopic("shop.jobs")
		r.wantEqual("limits", plan.topic.Retention(), live.Retention())
		_, suspended := live.Derived.Get(metadata.OptSealSize)
		r.wantEqual("suspended limits", false, suspended)
	})
}

func TestRecoveryMustNotWidenAccess(t *testing.T) {
	onCluster(t, func(t *testing.T, cluster *whippettest.Cluster) {
		r, ctx := newDeletion(t, cluster), t.Context()
		must(t, r.c.DeleteStream(ctx, "shop"))
		_, err := r.c.EnsureTopic(ctx, "kafka", "shop.jobs", client.TopicConfig{})
		must(t, err)
		cat, _, err := export(ctx, r.c)
		must(t, err)
		live := cat.KafkaTopic("shop.jobs")
		o := RecoveryOptions{TopicOptions: TopicOptions{Topic: "shop.jobs"}}
		for name, granted := range map[string]wire.StreamPermissions{
			"stream-reader": {StreamID: live.Stream, PollMessages: true},
			"topic-reader":  {StreamID: live.Stream, Topics: []wire.TopicPermissions{{TopicID: live.ID, PollMessages: true}}},
		} {
			permissions := &wire.Permissions{Streams: []wire.StreamPermissions{granted}}
			user := wire.CreateUser{Username: name, Password: "secret", Status: wire.UserActive, Permissions: permissions}
			_, err = r.c.CreateUser(ctx, user)
			must(t, err)
			wantError(t, r.wantRefusal(o, ErrWiderAccess), name)
		}
		_, err = PlanTopicRestore(ctx, r.c, r.v, TopicOptions{Topic: "shop.jobs", As: "copy"})
		wantError(t, err, "stream-reader")
		o.Force = true
		if warnings := fmt.Sprint(r.recover(o).Warnings); !strings.Contains(warnings, "topic-reader") {
			t.Errorf("warnings: %s", warnings)
		}
	})
}

// produce sends one batch as a Kafka client.
func (r *recreation) produce(count int) {
	k, err := kgo.NewClient(kgo.SeedBrokers(r.server.KafkaAddrs()...), kgo.Dialer(r.server.DialContext), kgo.ProducerLinger(time.Second))
	must(r.T, err)
	defer k.Close()
	records := make([]*kgo.Record, count)
	for i := range records {
		records[i] = &kgo.Record{Topic: "shop.jobs", Key: []byte("k"), Value: fmt.Append(nil, i)}
	}
	must(r.T, k.ProduceSync(r.Context(), records...).FirstErr())
}

func TestRecoveryOmitsDeletedRecords(t *testing.T) {
	onCluster(t, func(t *testing.T, cluster *whippettest.Cluster) {
		for _, compression := range []string{"producer", "zstd", "Kafka"} {
			r := newDeletion(t, cluster)
			r.createJobs()
			if compression == "Kafka" {
				r.produce(30)
			} else {
				options := wire.Options{{Key: wire.OptCompressionType, Value: wire.StringValue(compression)}}
				must(t, r.c.UpdateTopic(t.Context(), "shop", "jobs", "jobs", options))
				send(t, r.c, "jobs", 0, 3)
			}
			_, err := r.c.DeleteRecords(t.Context(), "shop.jobs", 0, 13)
			must(t, err)
			want := slices.Concat(r.sent, r.list())
			r.recover(RecoveryOptions{})
			r.wantEqual("number of records", 4+17, len(r.list()))
			r.wantEqual("records", want, r.list())
			must(t, r.c.DeleteStream(t.Context(), "shop"))
		}
	})
}

func TestRecoveryOfATieredTopicInAnEncryptedCluster(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		ctx := t.Context()
		r := newDeletion(t, whippettest.StartCluster(t, 1, whippettest.WithConfig(func(c *server.Config) {
			c.Crypt.Enabled = true
			c.Crypt.Key = base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{7}, 32))
		})))
		awaitOffload := func() {
			for range 100 {
				status, err := r.c.TieredTopic(ctx, "shop", "jobs")
				must(t, err)
				if p := status.Partitions[0]; p.LocalStart == p.End {
					return
				}
				time.Sleep(5 * time.Second)
			}
			t.Fatal("nothing was offloaded")
		}
		fill := func() []string {
			_, err := r.c.EnsureTopic(ctx, "shop", "jobs", client.TopicConfig{
				LocalRetention: time.Second, Options: wire.Options{{Key: "segment.ms", Value: wire.StringValue("60000")}},
			})
			must(t, err)
			send(t, r.c, "jobs", 0, 3)
			awaitOffload()
			send(t, r.c, "jobs", 0, 1)
			return r.list()
		}
		old := fill()
		create(t, r.c, r.v)
		must(t, r.c.DeleteTopic(ctx, "shop", "jobs"))
		want := slices.Concat(old, fill())
		r.recover(RecoveryOptions{})
		r.wantEqual("records", want, r.list())
		awaitOffload()
		r.wantEqual("offloaded records", want, r.list())
	})
}

func TestRestoredTopicJoinsNoForeignQueue(t *testing.T) {
	for name, deadLetters := range map[string]string{"dead-letter topic": "shop/other-dead", "owner": "shop/dead"} {
		t.Run(name, func(t *testing.T) {
			onCluster(t, func(t *testing.T, cluster *whippettest.Cluster) {
				r := newDeletion(t, cluster)
				ctx := t.Context()
				for _, topic := range []string{"other", "other-dead"} {
					_, err := r.c.EnsureTopic(ctx, "shop", topic, client.TopicConfig{Partitions: 1})
					must(t, err)
				}
				owner := r.c
				if name == "owner" {
					all := &wire.Permissions{Global: wire.GlobalPermissions{ManageStreams: true, PollMessages: true, SendMessages: true}}
					_, err := r.c.CreateUser(ctx, wire.CreateUser{Username: "bob", Password: "secret", Status: wire.UserActive, Permissions: all})
					must(t, err)
					_, address, _ := strings.Cut(cluster.ConnectionString(), "@")
					owner = r.connect("iggy://bob:secret@" + address)
				}
				o := TopicOptions{Topic: "shop.jobs"}
				early, err := PlanTopicRestore(ctx, r.c, r.v, o)
				must(t, err)
				must(t, owner.CreateQueue(ctx, "shop", "other", "q", client.QueueConfig{AllowDelays: true, DeadLetterTopic: deadLetters}))
				wantError(t, r.wantRefusal(RecoveryOptions{TopicOptions: o}, ErrForeignQueue), name)
				wantError(t, early.Run(ctx), name)

				plan, err := PlanTopicRestore(ctx, r.c, r.v, o)
				must(t, err)
				must(t, plan.Run(ctx))
				_, err = r.c.QueueStatus(ctx, "shop", "jobs", "q")
				const advice = "delete the restored topic before producers write to it, and then restore it with --force"
				if !errors.Is(err, wire.ErrQueueNotFound) || !strings.Contains(fmt.Sprint(plan.Warnings), advice) {
					t.Fatalf("the queue: %v, after the warnings %q", err, plan.Warnings)
				}
				r.wantEqual("records", r.sent, r.list())

				must(t, r.c.DeleteTopic(ctx, "shop", "jobs"))
				o.Force = true
				_ = r.wantRefusal(RecoveryOptions{TopicOptions: o}, nil)
				plan, err = PlanTopicRestore(ctx, r.c, r.v, o)
				must(t, err)
				must(t, plan.Run(ctx))
				r.wantJobs(2, "old waiting")
			})
		})
	}
}

// The cluster remembers the queue of the second deletion, which is not that of the backup.
func TestRestoredQueueKeepsItsGuaranteesAfterTwoDeletions(t *testing.T) {
	ordered := client.QueueConfig{OrderByKey: true, DeadLetterTopic: "shop/dead"}
	for name, test := range map[string]struct {
		second     client.QueueConfig
		wantDelays bool
	}{
		"defaults":                  {},
		"another dead-letter topic": {second: client.QueueConfig{OrderByKey: true, DeadLetterTopic: "shop/other"}},
		"no retention hold": {second: client.QueueConfig{
			OrderByKey: true, DeadLetterTopic: "shop/dead", Configs: map[string]string{wire.QueueHoldRetention: "false"},
		}},
		"delays without order": {second: client.QueueConfig{AllowDelays: true, DeadLetterTopic: "shop/dead"}, wantDelays: true},
	} {
		t.Run(name, func(t *testing.T) {
			onCluster(t, func(t *testing.T, cluster *whippettest.Cluster) {
				r := newDeletion(t, cluster)
				ctx := t.Context()
				createWith := func(config client.QueueConfig) {
					for _, topic := range []string{"other", "jobs"} {
						_, err := r.c.EnsureTopic(ctx, "shop", topic, client.TopicConfig{Partitions: 1})
						must(t, err)
					}
					must(t, r.c.CreateQueue(ctx, "shop", "jobs", "q", config))
				}
				createWith(ordered)
				saved := create(t, r.c, r.v)
				must(t, r.c.DeleteTopic(ctx, "shop", "jobs"))
				createWith(test.second)
				must(t, r.c.DeleteTopic(ctx, "shop", "jobs"))

				plan, err := PlanTopicRestore(ctx, r.c, r.v, TopicOptions{Topic: "shop.jobs", Backup: saved.ID})
				must(t, err)
				must(t, plan.Run(ctx))
				cat, _, err := export(ctx, r.c)
				must(t, err)
				got := cat.Queue("q").Settings
				if !got.OrderByKey || !got.HoldRetention || got.DeadLetterTopic != "shop/dead" || got.AllowDelays != test.wantDelays {
					t.Errorf("the queue has %+v", got)
				}
			})
		})
	}
}
