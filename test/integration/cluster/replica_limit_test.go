package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// limitReplicas gives machines the memory for so many replicas, from their next start on.
func limitReplicas(f *fleet.Fleet, byMachine map[int]int64) {
	f.Option = func(i int) fleet.Option { return func(o *fleet.Setup) { o.Memory = byMachine[i] * 32 << 10 } }
}

// awaitLimit waits until all running nodes know a machine's limit.
func awaitLimit(f *fleet.Fleet, machine, want int) {
	f.T.Helper()
	for _, n := range f.Running {
		f.Await("the announcement of a limit", func() bool { return n.Machine.ReplicaLimit(uint8(machine-1)) == want })
	}
}

// startWithSmallNode starts three founders, of which n3 has memory for 10 replicas, and creates "s.t" with 4 partitions.
func startWithSmallNode(f *fleet.Fleet, changes ...func(*server.Config)) {
	limitReplicas(f, map[int]int64{3: 10})
	for i := 1; i <= 3; i++ {
		f.Start(i, append([]func(*server.Config){fleet.Founder(i, 3), fleet.WithKafka}, changes...)...)
	}
	f.Settle()
	awaitLimit(f, 3, 10)
	f.CreateTopic(1)
}

func createWithFactor(f *fleet.Fleet, c *client.Client, name string, partitions, factor uint32) error {
	request := wire.ConfigureKafkaTopic{Name: name, Create: true, PartitionsCount: partitions, ReplicationFactor: factor}
	return fleet.ErrorOf(c.ConfigureKafkaTopic(f.T.Context(), request))
}

func wantText(t *testing.T, what string, got any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("%s: got %v, want %q", what, got, want)
	}
}

func wantErrorIs(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// replicasOn counts the replicas of partitions that a machine has or is getting.
func replicasOn(f *fleet.Fleet, machine int) (n int) {
	for _, p := range f.Running[1].Catalog().Partitions() {
		if p.Holds(uint8(machine - 1)) {
			n++
		}
	}
	return n
}

func postJSON(f *fleet.Fleet, machine int, path, token string, body map[string]any) string {
	f.T.Helper()
	web := &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, to string) (net.Conn, error) { return f.Dialer()(ctx, to) },
	}}
	text, _ := json.Marshal(body)
	url := "http://" + fleet.HostOf(machine) + ":3000" + path
	request, _ := http.NewRequestWithContext(f.T.Context(), http.MethodPost, url, strings.NewReader(string(text)))
	request.Header.Set("Authorization", "Bearer "+token)
	request.Header.Set("Content-Type", "application/json")
	response, err := web.Do(request)
	if err != nil {
		f.T.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	reply, _ := io.ReadAll(response.Body)
	return string(reply)
}

func TestEveryEntranceRefusesPartitionsBeyondANodesMemory(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		const reason = "node n3 has memory for 10 partition replicas; it holds 4 and would get 7 more: give it more memory"
		log := new(fleet.LogText)
		f.Log = slog.NewTextHandler(log, nil)
		startWithSmallNode(f, func(c *server.Config) {
			c.HTTP.Enabled = true
			c.Kafka.AutoCreate = true
			c.Kafka.DefaultPartitions = 7
			for i := range c.Cluster.Nodes {
				c.Cluster.Nodes[i].Ports.HTTP = 3000
			}
		})
		ctx := t.Context()
		for i := 1; i <= 3; i++ { // one leads the metadata, and two forward
			raw := fleet.Login(t, f.Running[i])
			raw.Want(&wire.CreateTopic{Stream: wire.Name("s"), Name: "u", PartitionsCount: 7}, wire.ErrTooManyPartitions)
			raw.Want(&wire.CreatePartitions{Stream: wire.Name("s"), Topic: wire.Name("t"), PartitionsCount: 7}, wire.ErrTooManyPartitions)
			raw.Want(&wire.CreateTopic{Stream: wire.Name("s"), Name: "t", PartitionsCount: 7}, wire.ErrTopicNameAlreadyExists)

			err := createWithFactor(f, f.Connect(i), "u", 7, 0)
			wantText(t, "the CLI's creation", err, reason)
			wantErrorIs(t, "the CLI's creation", err, wire.ErrTooManyPartitions)

			_, token := f.CallHTTP(i, http.MethodPost, "/users/login", "", `{"username":"iggy","password":"iggy"}`)
			growth := map[string]any{"partitions_count": 7}
			wantText(t, "HTTP", postJSON(f, i, "/streams/s/topics/t/partitions", token, growth), reason)

			kafka := f.KafkaClient(i)
			node := kafka.SeedBrokers()[0]
			for _, validate := range []bool{false, true} {
				creation := fleet.TopicCreation(7, 7, "u", "s.t")
				creation.ValidateOnly = validate
				created, err := creation.RequestWith(ctx, node)
				if err != nil || created.Topics[0].ErrorCode != kerr.PolicyViolation.Code {
					t.Fatalf("CreateTopics, validate only %v: %+v, %v", validate, created, err)
				}
				wantText(t, "CreateTopics", *created.Topics[0].ErrorMessage, reason)
				wantErrorIs(t, "an existing topic", kerr.ErrorForCode(created.Topics[1].ErrorCode), kerr.TopicAlreadyExists)

				topics := []kmsg.CreatePartitionsRequestTopic{{Topic: "s.t", Count: 11}}
				grown, err := (&kmsg.CreatePartitionsRequest{Topics: topics, ValidateOnly: validate, TimeoutMillis: 30_000}).RequestWith(ctx, node)
				if err != nil || grown.Topics[0].ErrorCode != kerr.PolicyViolation.Code {
					t.Fatalf("CreatePartitions, validate only %v: %+v, %v", validate, grown, err)
				}
				wantText(t, "CreatePartitions", *grown.Topics[0].ErrorMessage, reason)
			}
			firstUse := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("u")}}, AllowAutoTopicCreation: true}
			listed, err := firstUse.RequestWith(ctx, node)
			if err != nil || listed.Topics[0].ErrorCode != kerr.PolicyViolation.Code {
				t.Errorf("automatic creation: %+v, %v", listed, err)
			}
			kafka.Close()
		}
		wantText(t, "the log", log.String(), reason)
		wantErrorIs(t, "the last replicas that fit", createWithFactor(f, f.Connect(1), "u", 6, 0), nil)
	})
}

func TestNodeWithLessMemoryOpensItsPartitions(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		f.StartStandalone()
		f.CreateTopic(1)
		f.Send(1, "a")
		f.Stop(1)
		limitReplicas(f, map[int]int64{1: 2})
		f.StartStandalone()
		f.Send(1, "b")
		f.Expect(1, "a", "b")
		c := f.Connect(1)
		wantText(t, "a new topic", createWithFactor(f, c, "u", 1, 0), "has memory for 2 partition replicas; it holds 4")
		wantErrorIs(t, "an existing topic", fleet.ErrorOf(c.EnsureTopic(t.Context(), "s", "t", client.TopicConfig{Partitions: 4})), nil)
		wantErrorIs(t, "the deletion", c.DeleteTopic(t.Context(), "s", "t"), nil)
		wantErrorIs(t, "a new topic after the deletion", createWithFactor(f, c, "u", 2, 0), nil)
	})
}

func TestRestoreIsRefusedBeyondANodesMemory(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		log := new(fleet.LogText)
		f.Log = slog.NewTextHandler(log, nil)
		limitReplicas(f, map[int]int64{2: 3})
		f.Start(1)
		f.Start(2)
		f.CreateTopic(1)
		vault := fleet.LedgerVault()
		manifest, err := backup.Create(t.Context(), f.Connect(1), vault, backup.Options{})
		wantErrorIs(t, "the backup", err, nil)
		wantText(t, "the restore", backup.Restore(t.Context(), f.Connect(2), vault, manifest), "the nodes' memory")
		wantText(t, "the log", log.String(), "has memory for 3 partition replicas; it holds 0 and would get 4 more")
	})
}

func TestConcurrentCreationsShareANodesMemory(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		startWithSmallNode(f)
		createAtOnce := func(name func(i int) string) map[wire.ErrorCode]int {
			var clients []*client.Client
			for i := range 6 {
				clients = append(clients, f.Connect(1+i%3))
			}
			errs := make([]error, len(clients))
			var running sync.WaitGroup
			for i, c := range clients {
				running.Go(func() { errs[i] = createWithFactor(f, c, name(i), 2, 0) })
			}
			running.Wait()
			outcomes := map[wire.ErrorCode]int{}
			for _, err := range errs {
				code, _ := errors.AsType[wire.ErrorCode](err)
				outcomes[code]++
			}
			return outcomes
		}
		same := createAtOnce(func(int) string { return "same" })
		if same[0] != 1 || same[wire.ErrTopicNameAlreadyExists] != 5 {
			t.Errorf("one name: %v", same)
		}
		distinct := createAtOnce(func(i int) string { return fmt.Sprint("u", i) })
		if distinct[0] != 2 || distinct[wire.ErrTooManyPartitions] != 4 || replicasOn(f, 3) != 10 {
			t.Errorf("six names: %v, and n3 has %d replicas", distinct, replicasOn(f, 3))
		}
	})
}

func TestReplicasAvoidANodeThatIsFull(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		const reason = "node n3 has memory for 10 partition replicas; it holds 10"
		startWithSmallNode(f)
		ctx := t.Context()
		c := f.Connect(1)
		wantErrorIs(t, "a topic that fits on the large nodes", createWithFactor(f, c, "u", 30, 2), nil)
		time.Sleep(2 * time.Minute) // virtual: balancing must not fill the node further
		if got := replicasOn(f, 3); got != 10 {
			t.Fatalf("n3 has %d replicas", got)
		}
		partitions := f.Running[1].Catalog().KafkaTopic("u").Partitions
		elsewhere := slices.IndexFunc(partitions, func(p metadata.Partition) bool { return !p.Holds(2) })

		wantText(t, "a move", c.MoveReplica(ctx, metadata.KafkaStream, "u", uint32(elsewhere), "n1", "n3"), reason)
		three := wire.Options{{Key: metadata.OptReplicationFactor, Value: wire.StringValue("3")}}
		wantErrorIs(t, "a higher factor", c.UpdateTopic(ctx, metadata.KafkaStream, "u", "u", three), wire.ErrTooManyPartitions)
		wantText(t, "a drain", c.RemoveNode(ctx, wire.RemoveNode{Name: "n2"}), reason)

		kafka := f.KafkaClient(1)
		defer kafka.Close()
		moved, err := kadm.NewClient(kafka).AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{"u": {int32(elsewhere): {0, 2}}})
		wantErrorIs(t, "the reassignment's request", err, nil)
		wantText(t, "a reassignment", moved["u"][int32(elsewhere)].ErrMessage, reason)
		for _, validate := range []bool{false, true} {
			creation := fleet.TopicCreation(7, -1, "v")
			creation.ValidateOnly = validate
			creation.Topics[0].ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{2}}}
			created, err := creation.RequestWith(ctx, kafka)
			if err != nil || created.Topics[0].ErrorCode != kerr.PolicyViolation.Code {
				t.Errorf("an assignment, validate only %v: %+v, %v", validate, created, err)
			}
		}

		f.Stop(3)
		limitReplicas(f, map[int]int64{3: 34})
		f.Start(3, fleet.Founder(3, 3), fleet.WithKafka)
		awaitLimit(f, 3, 34)
		wantErrorIs(t, "a higher factor with more memory", c.UpdateTopic(ctx, metadata.KafkaStream, "u", "u", three), nil)
		f.Await("the third replicas", func() bool { return replicasOn(f, 3) == 34 })
	})
}

// A replica needs its memory until its move has finished, which may take any time.
func TestOutgoingReplicasCountAgainstANodesMemory(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		startWithSmallNode(f)
		c := f.Connect(1)
		kafka := f.KafkaClient(1)
		defer kafka.Close()
		creation := fleet.TopicCreation(7, -1, "u")
		moves := kadm.AlterPartitionAssignmentsReq{}
		for id := range int32(6) {
			onSmallNode := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: id, Replicas: []int32{2}}
			creation.Topics[0].ReplicaAssignment = append(creation.Topics[0].ReplicaAssignment, onSmallNode)
			moves.Assign("u", id, []int32{1})
		}
		_, err := creation.RequestWith(t.Context(), kafka.SeedBrokers()[0])
		wantErrorIs(t, "the creation", err, nil)
		moved, err := kadm.NewClient(kafka).AlterPartitionAssignments(t.Context(), moves)
		wantErrorIs(t, "the reassignment", errors.Join(err, moved.Error()), nil)
		f.Kill(2) // so that the moves cannot finish
		f.AwaitFailureDetection()

		const reason = "it holds 10 and would get 1 more: wait for its outgoing moves (6)"
		wantText(t, "a replica on each node", createWithFactor(f, c, "v", 1, 3), reason)
		wantErrorIs(t, "a topic that fits on n1", createWithFactor(f, c, "w", 6, 1), nil)
		if got := replicasOn(f, 3); got != 10 {
			t.Errorf("n3 has %d replicas", got)
		}
		three := wire.Options{{Key: metadata.OptReplicationFactor, Value: wire.StringValue("3")}}
		wantErrorIs(t, "a factor that keeps the outgoing replicas", c.UpdateTopic(t.Context(), metadata.KafkaStream, "u", "u", three), nil)
	})
}

func TestDrainStopsAtANodesMemoryAndResumes(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		startWithSmallNode(f)
		c := f.Connect(1)
		wantErrorIs(t, "the creation", createWithFactor(f, c, "u", 30, 2), nil)
		wantErrorIs(t, "a drain without the operator's checks", f.Running[1].Drain(t.Context(), "n2", false), nil)
		f.Await("the obstacle", func() bool {
			placement, err := c.Placement(t.Context())
			return err == nil && strings.Contains(placement.Nodes[1].Obstacle, "node n3 has memory for 10 partition replicas; it holds 10")
		})
		wantErrorIs(t, "the deletion", c.DeleteTopic(t.Context(), "s", "t"), nil)
		f.Stop(3)
		limitReplicas(f, map[int]int64{3: 30})
		f.Start(3, fleet.Founder(3, 3), fleet.WithKafka)
		f.AwaitRemoved(2)
	})
}

func TestRestartedNodeLearnsTheLimitOfANodeThatIsDown(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		startWithSmallNode(f)
		f.Stop(3)
		for i := 1; i <= 2; i++ {
			f.Stop(i)
			f.Start(i, fleet.Founder(i, 3), fleet.WithKafka)
			awaitLimit(f, 3, 10)
		}
		wantErrorIs(t, "the creation", createWithFactor(f, f.Connect(1), "u", 7, 0), wire.ErrTooManyPartitions)
	})
}

func TestDeadNodeIsDrainedAsFarAsTheMemoryOfTheOthersAllows(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		limitReplicas(f, map[int]int64{1: 14, 2: 14, 3: 14, 4: 14})
		for i := 1; i <= 4; i++ {
			f.Start(i, fleet.Founder(i, 4), fleet.WithKafka)
		}
		f.Settle()
		for i := 1; i <= 4; i++ {
			awaitLimit(f, i, 14)
		}
		c := f.Connect(1)
		wantErrorIs(t, "the creation", createWithFactor(f, c, "u", 16, 3), nil)
		f.Kill(4)
		f.Await("the removal", func() bool { return c.RemoveNode(t.Context(), wire.RemoveNode{Name: "n4", Dead: true}) == nil })
		f.Await("the rebuilt replicas", func() bool { return replicasOn(f, 1)+replicasOn(f, 2)+replicasOn(f, 3) == 3*14 })
	})
}
