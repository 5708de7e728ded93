package storage

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/memory"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

const coldLatency = 50 * time.Millisecond

// coldTopic is a topic with two partitions and the Kafka name "cold", whose segments are sealed after a second.
type coldTopic struct {
	*fleet.FarTopic

	objects *simstore.Store
	admin   *client.Client
	kafka   *fleet.RawKafka
}

// startColdTopic starts three nodes. With replicated, the client's node follows partition 0; otherwise it has no replica.
func startColdTopic(machines *fleet.Fleet, replicated bool, more ...fleet.Option) *coldTopic {
	c := &coldTopic{objects: simstore.New()}
	machines.Option = func(int) fleet.Option {
		return func(o *fleet.Setup) {
			for _, option := range append([]fleet.Option{fleet.WithObjectStore(c.objects)}, more...) {
				option(o)
			}
		}
	}
	name, config := wire.Option{Key: "kafka_name", Value: wire.StringValue("cold")}, func(c *server.Config) {
		fleet.WithKafka(c)
		fleet.CheckingRetentionOften(c)
		c.HTTP.Enabled, c.Sharding.Shards = true, 1
		c.Crypt.Enabled = true
		c.Crypt.Key, _ = fleet.EncryptionKey(1)
	}
	if replicated {
		c.FarTopic = &fleet.FarTopic{Nodes: fleet.StartNodes(machines, config), T: machines.T}
		c.Stream, c.Topic = c.TopicOn(c.Nodes.Login(0), 2, name)
		c.Entry = (c.Settled(c.Stream, c.Topic)[0] + 1) % len(c.S)
		c.Raw = c.Nodes.Login(c.Entry)
	} else {
		c.FarTopic = fleet.StartFarTopic(machines, config, name)
	}
	c.admin, c.kafka = c.Connect(c.Entry), fleet.NewRawKafka(machines, c.Entry)
	c.configure("segment.ms", "1000")
	return c
}

func (c *coldTopic) configure(namesAndValues ...string) {
	c.T.Helper()
	q := wire.ConfigureKafkaTopic{Name: "cold"}
	for pair := range slices.Chunk(namesAndValues, 2) {
		q.Configs = append(q.Configs, wire.ConfigChange{Name: pair[0], Value: pair[1]})
	}
	if _, err := c.admin.ConfigureKafkaTopic(c.T.Context(), q); err != nil {
		c.T.Fatal(err)
	}
}

// seal waits until the active segment of partition 0 has been sealed.
func (c *coldTopic) seal() {
	before := c.Details().Partitions[0].SegmentsCount
	c.kafka.Eventually("a seal", func() bool { return c.Details().Partitions[0].SegmentsCount > before })
}

// offload enables tiering, and waits until partition 0 is local only from an offset on. No further segment is sealed.
func (c *coldTopic) offload(localStart int64) {
	c.T.Helper()
	c.configure("segment.ms", "86400000", "remote.storage.enable", "true", "local.retention.ms", "1")
	c.kafka.Eventually("the offload", func() bool { return c.listOffset(11, -4).Offset == localStart })
	c.objects.SetFaults(simstore.Faults{Latency: coldLatency})
}

// offloadEach makes an object of each message.
func (c *coldTopic) offloadEach(payloads ...string) {
	for _, p := range payloads {
		c.Say(0, p)
		c.seal()
	}
	c.offload(int64(len(payloads)))
}

func (c *coldTopic) callLeader(req kmsg.Request) kmsg.Response {
	return c.kafka.At(c.kafka.Leader("cold", 0)()).Call(req)
}

func (c *coldTopic) listOffset(version int16, timestamp int64) kmsg.ListOffsetsResponseTopicPartition {
	return c.callLeader(&kmsg.ListOffsetsRequest{Version: version, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: "cold", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: timestamp}}},
	}}).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
}

func (c *coldTopic) endOfEpoch(epoch int32) kmsg.OffsetForLeaderEpochResponseTopicPartition {
	return c.callLeader(&kmsg.OffsetForLeaderEpochRequest{Version: 4, ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{
		{Topic: "cold", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{LeaderEpoch: epoch}}},
	}}).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0]
}

// fetch reads partition i from offsets[i] with read_committed, and waits for up to 30 s. sessionEpoch is 0 or -1.
func (c *coldTopic) fetch(sessionEpoch int32, offsets ...int64) []kmsg.FetchResponseTopicPartition {
	req, topic := kmsg.NewPtrFetchRequest(), kmsg.FetchRequestTopic{Topic: "cold"}
	for i, offset := range offsets {
		p := kmsg.FetchRequestTopicPartition{Partition: int32(i), FetchOffset: offset, PartitionMaxBytes: 1}
		topic.Partitions = append(topic.Partitions, p)
	}
	req.Version, req.IsolationLevel, req.MinBytes, req.MaxWaitMillis, req.SessionEpoch = 12, 1, 1, 30_000, sessionEpoch
	req.Topics = append(req.Topics, topic)
	return c.callLeader(req).(*kmsg.FetchResponse).Topics[0].Partitions
}

// takes checks how long a step lasts.
func (c *coldTopic) takes(least, most time.Duration, step func()) {
	c.T.Helper()
	began := time.Now()
	if step(); time.Since(began) < least || time.Since(began) > most {
		c.T.Errorf("took %v, want %v to %v", time.Since(began), least, most)
	}
}

// httpReader logs in, and returns a function that gets a path below the topic's.
func (c *coldTopic) httpReader() func(path string) (*http.Response, string) {
	dial := func(ctx context.Context, _, to string) (net.Conn, error) { return c.Dialer()(ctx, to) }
	var login struct {
		Access struct{ Token string } `json:"access_token"`
	}
	call := func(method, path, body string) (*http.Response, string) {
		q, _ := http.NewRequestWithContext(c.T.Context(), method, "http://"+fleet.HostOf(c.Entry)+":3000"+path, strings.NewReader(body))
		q.Header = http.Header{"Authorization": {"Bearer " + login.Access.Token}, "Content-Type": {"application/json"}}
		r, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(q)
		if err != nil {
			c.T.Error(err)
			return new(http.Response), ""
		}
		defer r.Body.Close()
		text, _ := io.ReadAll(r.Body)
		return r, string(text)
	}
	if _, text := call("POST", "/users/login", `{"username":"iggy","password":"iggy"}`); json.Unmarshal([]byte(text), &login) != nil {
		c.T.Fatal(text)
	}
	return func(path string) (*http.Response, string) { return call("GET", "/streams/0/topics/0/"+path, "") }
}

// groupedFetcher logs in with protocol 0.12, and returns a function that fetches and commits the next messages of partitions.
func (c *coldTopic) groupedFetcher() func(partitions ...uint32) string {
	link, f := fleet.Dial(c.T, c.S[c.Entry]), fleet.NewFetcher(c.T, c.S[c.Entry])
	f.Session = binary.LittleEndian.Uint64(f.TryLogin(link, fleet.RootCredentials).Body[8:])
	return func(partitions ...uint32) string {
		link.Write(f.FetchFrame(1, partitions...))
		return fleet.SectionsOf(link.Read())
	}
}

// transcript describes what each kind of read returns at each position of partition 0.
func (c *coldTopic) transcript(times []time.Time) (lines []string) {
	note := func(values ...any) { lines = append(lines, fmt.Sprintln(values...)) }
	poll := func(from wire.PollingStrategy, count uint32) {
		q := fleet.PollRequest(c.Stream, c.Topic, 0, 0, count)
		q.Strategy = from
		got, reply := c.Poll(q)
		note("poll", from, count, fmt.Sprintf("%.10q", got), reply.CurrentOffset)
	}
	for epoch := range int32(6) {
		note("epoch", epoch, c.endOfEpoch(epoch))
	}
	note("newest", c.listOffset(11, -3))
	for _, at := range times {
		note("record time", at, c.listOffset(11, at.UnixMilli()))
		poll(wire.FromTimestamp(uint64(at.UnixMicro())), 1)
	}
	start, end := c.listOffset(11, -2).Offset, c.listOffset(11, -1).Offset
	for offset := range end {
		poll(wire.FromOffset(uint64(offset)), 1)
		poll(wire.FromLast(), uint32(offset+1))
		p := c.fetch(-1, offset)[0]
		note("fetch", offset, p.ErrorCode, p.LogStartOffset, p.HighWatermark, p.AbortedTransactions, crc32.ChecksumIEEE(p.RecordBatches))
		exported := c.Must(&wire.ExportMessages{Offset: uint64(offset), MaxBytes: 1, Packed: true, Gaps: true}, nil).Body[wire.PollReplyPrefix:]
		note("export", offset, start, crc32.ChecksumIEEE(exported[:binary.LittleEndian.Uint64(exported[32:])]))
	}
	return lines
}

// The log has encrypted plain, compressed and Kafka batches, timestamps out of order, transactions that span segments, two leader epochs,
// and starts inside a batch whose deleted record had the highest timestamp.
func TestOffloadChangesNoRead(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		c := startColdTopic(machines, true)
		producer := c.KafkaClient(0, kgo.DefaultProduceTopic("cold"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer producer.Close()
		var times []time.Time
		produce := func(size int, shifts ...time.Duration) {
			var records []*kgo.Record
			for _, shift := range shifts {
				at := time.Now().Add(shift)
				times = append(times, time.Now(), at, at.Add(time.Millisecond))
				records = append(records, &kgo.Record{Value: fmt.Appendf(nil, "%-*d", size, len(times)), Timestamp: at})
			}
			if err := producer.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Millisecond) // separates the append times
		}
		aborting, committing := c.kafka.Producer("a"), c.kafka.Producer("b")
		aborting.Topic, committing.Topic = "cold", "cold"

		produce(1, 9*time.Hour, -time.Hour)
		c.Say(0, "plain", "batch")
		c.kafka.Want("produce", aborting.Produce(12, 0, 0, "aborted"), nil)
		c.seal()
		c.kafka.Want("produce", aborting.Produce(12, 0, 1, "aborted"), nil)
		c.seal()
		c.Move(c.Stream, c.Topic, 0, (c.Entry+1)%len(c.S))
		c.configure("compression.type", "lz4")
		c.Say(0, strings.Repeat("compressed", 200), "too")
		c.configure("compression.type", "producer")
		c.kafka.Want("produce", committing.Produce(12, 0, 0, "committed"), nil)
		c.kafka.Want("abort", aborting.Abort(5), nil)
		produce(530<<10, 0)
		produce(530<<10, -time.Minute)
		produce(1, time.Hour, time.Hour) // in a second block
		c.kafka.Want("produce", aborting.Produce(12, 0, 0, "aborted"), nil)
		c.seal()
		localStart := c.listOffset(11, -1).Offset
		c.configure("segment.ms", "86400000")
		c.kafka.Want("abort", aborting.Abort(5), nil)
		c.kafka.Want("commit", committing.Commit(5), nil)
		produce(1, time.Minute)
		if _, err := c.admin.DeleteRecords(t.Context(), "cold", 0, 1); err != nil {
			t.Fatal(err)
		}
		c.kafka.Eventually("the markers", func() bool { return c.fetch(-1, 1)[0].LastStableOffset == localStart+3 })
		positions := func(want ...int64) {
			t.Helper()
			for i, since := range []int16{8, 9, 11} {
				c.kafka.Want("an older version", c.listOffset(since-1, int64(-4-i)).ErrorCode, kerr.UnsupportedVersion)
				if got := c.listOffset(since, int64(-4-i)); got.Offset != want[i] || got.ErrorCode != 0 {
					t.Errorf("timestamp %d: %+v, want offset %d", -4-i, got, want[i])
				}
			}
		}

		positions(1, -1, -1)
		want := c.transcript(times)
		c.offload(localStart)
		positions(localStart, localStart-1, localStart)
		gets := c.objects.Requests(simstore.Get)
		for i, got := range c.transcript(times) {
			if got != want[i] {
				t.Errorf("offloaded: %slocal:     %s", got, want[i])
			}
		}
		if gets = c.objects.Requests(simstore.Get) - gets; gets < 10 {
			t.Errorf("the leader and the follower made only %d requests", gets)
		}
	})
}

func TestColdPollsWaitAndNeverReadAsEmpty(t *testing.T) {
	t.Parallel()
	for name, replicated := range map[string]bool{"on a follower": true, "without a replica": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) { checkColdPolls(t, startColdTopic(machines, replicated)) })
		})
	}
}

func checkColdPolls(t *testing.T, c *coldTopic) {
	c.offloadEach("a", "b", "c")
	c.Say(0, "recent")
	get, grouped := c.httpReader(), c.groupedFetcher()
	web := func(offset int) (*http.Response, string) {
		return get(fmt.Sprint("messages?partition_id=0&kind=offset&count=1&value=", offset))
	}
	c.Must(&wire.CreateConsumerGroup{Stream: c.Stream, Topic: c.Topic, Name: "g"}, nil)
	c.Must(&wire.JoinConsumerGroup{Stream: c.Stream, Topic: c.Topic, Group: wire.Name("g")}, nil)
	oldest, member := fleet.PollRequest(c.Stream, c.Topic, 0, 0, 1), fleet.PollRequest(c.Stream, c.Topic, 0, 0, 1)
	member.Consumer = wire.GroupConsumer(wire.Name("g"))
	fails := func(export wire.ErrorCode, retryable bool) {
		t.Helper()
		for _, q := range []wire.Request{oldest, member, c.AwaitFrom(0, 0)} {
			c.Want(q, wire.ErrCannotReadMessage)
		}
		c.Want(&wire.ExportMessages{MaxBytes: 1, Packed: true}, export)
		if got := grouped(0); got != "0!4011" {
			t.Errorf("fetched %s", got)
		}
		if r, body := web(0); (r.StatusCode == 503 && r.Header.Get("Retry-After") != "") != retryable || !strings.Contains(body, "4011") {
			t.Errorf("HTTP: %s %s", r.Status, body)
		}
		time.Sleep(tier.FailureTime)
	}
	name := c.objects.Names("/data/")[0]
	content := c.objects.Lose(name)
	fails(wire.ErrCannotReadMessage, false)
	c.objects.Restore(name, content)
	c.objects.SetFaults(simstore.Faults{Down: true})
	fails(wire.ErrTransientNotAccepted, true)

	// Reads that wait for a hanging store hold no memory, and delay nothing on their connections.
	c.objects.SetFaults(simstore.Faults{Hang: true})
	poll := func(offset uint64) error {
		_, err := c.admin.Poll(t.Context(), client.PollRequest{Stream: client.ID(0), Topic: client.ID(0), Strategy: wire.FromOffset(offset)})
		return err
	}
	var waiting sync.WaitGroup
	waiting.Go(func() {
		c.takes(time.Second, client.DefaultAttemptTimeout, func() {
			if err := poll(0); !errors.Is(err, wire.ErrCannotReadMessage) {
				t.Errorf("the Go client got %v", err)
			}
		})
	})
	waiting.Go(func() {
		if r, body := web(0); r.StatusCode != 503 {
			t.Errorf("HTTP: %s %s", r.Status, body)
		}
	})
	time.Sleep(time.Second)
	c.takes(0, coldLatency, func() {
		fleet.Eventually(t, func() bool {
			return !slices.ContainsFunc(c.S, func(s *fleet.Node) bool { return s.Memory[memory.Polls].Used() > 0 })
		})
		c.Say(1, "other")
		var lags wire.Lags
		c.Must(&wire.GetLags{Stream: c.Stream, Topic: c.Topic}, &lags)
		r, _ := web(3)
		if l, got, err := lags.Lags[0], grouped(0, 1), poll(3); l.Waiting < 5e6 || got != "1:other→1" || err != nil || r.StatusCode != 200 {
			t.Errorf("lag %+v, fetched %s, poll %v, HTTP %s", l, got, err, r.Status)
		}
	})
	c.takes(8*time.Second, 10*time.Second, func() { c.Want(member, wire.ErrCannotReadMessage) })
	waiting.Wait()

	c.objects.SetFaults(simstore.Faults{Latency: coldLatency})
	time.Sleep(tier.FailureTime)
	c.takes(2*coldLatency, 3*coldLatency, func() {
		if got := grouped(0); got != "0:a→1" {
			t.Errorf("fetched %s", got)
		}
	})
	c.takes(2*coldLatency, 3*coldLatency, func() {
		if _, body := web(2); !strings.Contains(body, base64.StdEncoding.EncodeToString([]byte("c"))) {
			t.Errorf("HTTP: %s", body)
		}
	})

	// The Go consumer reports an outage, and continues where it was.
	c.objects.SetFaults(simstore.Faults{Down: true})
	var got []string
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for m, err := range c.admin.Consumer(client.ID(0), client.ID(0), "go", client.WithPartitions(0)).Messages(ctx) {
		if errors.Is(err, wire.ErrCannotReadMessage) {
			c.objects.SetFaults(simstore.Faults{Latency: coldLatency})
			got = append(got, "!")
		} else if got = append(got, string(m.Payload)); m.Offset == 3 {
			break
		}
	}
	if got := strings.Join(slices.Compact(got), " "); got != "a ! b c recent" {
		t.Errorf("consumed %s", got)
	}
}

func TestColdKafkaFetch(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		c := startColdTopic(machines, true)
		c.offloadEach("first", "second", "third")
		epoch := c.listOffset(11, -1).LeaderEpoch
		c.Move(c.Stream, c.Topic, 0, c.Entry)
		c.Move(c.Stream, c.Topic, 1, c.Entry)
		c.Say(1, "recent")

		c.objects.SetFaults(simstore.Faults{Hang: true})
		c.takes(0, coldLatency, func() {
			got := c.fetch(-1, 0, 0)
			if got[0].ErrorCode != 0 || got[0].HighWatermark != 3 || !bytes.Contains(got[1].RecordBatches, []byte("recent")) {
				t.Errorf("while partition 0 is loading: %+v", got)
			}
		})
		if got := c.endOfEpoch(epoch); got.ErrorCode != 0 || got.EndOffset != 3 {
			t.Errorf("a consumer at the end cannot validate its position: %+v", got)
		}
		c.takes(8*time.Second, 9*time.Second, func() { c.kafka.Want("hanging", c.fetch(-1, 0)[0].ErrorCode, kerr.KafkaStorageError) })

		for _, sessionEpoch := range []int32{0, -1} {
			offset := int64(-2 * sessionEpoch) // not adjacent, so not read ahead
			c.objects.SetFaults(simstore.Faults{Down: true})
			time.Sleep(2 * tier.FailureTime)
			c.takes(tier.FailureTime/2, tier.FailureTime, func() {
				c.kafka.Want("down", c.fetch(sessionEpoch, offset)[0].ErrorCode, kerr.KafkaStorageError)
			})
			c.kafka.Want("a search", c.listOffset(11, -3).ErrorCode, kerr.KafkaStorageError)
			c.objects.SetFaults(simstore.Faults{Latency: coldLatency})
			time.Sleep(tier.FailureTime)
			c.takes(2*coldLatency, 3*coldLatency, func() {
				if _, next := c.kafka.CommittedValues(c.fetch(sessionEpoch, offset)[0]); next != offset+1 {
					t.Errorf("fetched from %d up to %d", offset, next)
				}
			})
		}
	})
}

// In a partition with transactions, the search for the last messages examines more of them than the cache of 1 MiB holds.
func TestLastMessagesAreFoundBeyondTheCache(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		c := startColdTopic(machines, true, func(o *fleet.Setup) { o.Memory = 32 << 20 })
		p := c.kafka.Producer("p")
		p.Topic = "cold"
		c.kafka.Want("produce", p.Produce(12, 0, 0, "aborted"), nil)
		c.kafka.Want("abort", p.Abort(5), nil)
		p.AwaitState("CompleteAbort")
		const messages = 8
		for i := range messages {
			c.Say(0, fmt.Sprintf("%-*d", 200<<10, i))
			c.seal()
		}
		c.offload(2 + messages)
		for _, count := range []uint32{1, 5, 2, messages} {
			q := fleet.PollRequest(c.Stream, c.Topic, 0, 0, count)
			q.Strategy = wire.FromLast()
			fitting := min(int(count), 2) // a reply omits what exceeds its share of the cache
			if got, _ := c.Poll(q); len(got) != fitting || strings.TrimSpace(got[0]) != fmt.Sprint(messages-fitting) {
				t.Errorf("the last %d messages are %.3q", count, got)
			}
		}
	})
}

// At the gap that a marker leaves, the browser looks for older messages.
func TestBrowsingRecentMessagesNeedsNoObjectStore(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		c := startColdTopic(machines, false)
		c.offloadEach("old")
		c.Say(0, "a", "b", "c")
		p, get := c.kafka.Producer("p"), c.httpReader()
		p.Topic = "cold"
		c.kafka.Want("produce", p.Produce(12, 0, 0, "d"), nil)
		c.kafka.Want("commit", p.Commit(5), nil)
		p.AwaitState("CompleteCommit")
		c.Say(0, "e")
		for _, step := range []struct {
			faults simstore.Faults
			count  int
		}{{simstore.Faults{Hang: true}, 2}, {simstore.Faults{Latency: coldLatency}, 6}} {
			c.objects.SetFaults(step.faults)
			if r, body := get(fmt.Sprint("messages/search?count=", step.count)); strings.Count(body, `"offset"`) != step.count {
				t.Errorf("%d messages: %s %s", step.count, r.Status, body)
			}
		}
	})
}

func TestQueueStatusDoesNotReadTheObjectStore(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		c := startColdTopic(machines, false)
		c.offloadEach("old")
		// It reads the footer of an object that was uploaded after its listing.
		c.kafka.Eventually("the first garbage collection", func() bool {
			status, err := c.admin.ObjectStore(t.Context())
			return err == nil && status.LastCollection != 0
		})
		c.objects.SetFaults(simstore.Faults{Before: func(_ context.Context, _ simstore.Op, name string) error {
			if strings.Contains(name, tier.DataPrefix) {
				t.Errorf("%s was requested", name)
			}
			return nil
		}})
		if err := c.admin.EnsureQueue(t.Context(), client.ID(0), client.ID(0), "q", client.QueueConfig{}); err != nil {
			t.Fatal(err)
		}
		status, err := c.admin.QueueStatus(t.Context(), client.ID(0), client.ID(0), "q")
		if err != nil || status.Partitions[0].OldestAgeMillis < 1000 {
			t.Errorf("status %+v, %v", status, err)
		}
	})
}
