package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	mirrorName  = "source" // also of its profile
	sourceHost  = "127.0.2.1"
	profilesDir = "/profiles"
	// quietPeriod is for how long a direct write at the source blocks a promotion.
	quietPeriod = 30 * time.Second
	// firstCopyRecorded is how long after its end a new primary may still take a partition to be in its first copy.
	firstCopyRecorded = 6 * time.Second
)

// mirrorTopics are the topics of every source. The source's pipeline reads partition 0 of the first, and writes partition 1.
var mirrorTopics = []Topic{{Partitions: 2}, {Partitions: 1, Cleanup: model.Compacted}}

// mirror is the state of a plan's mirror and its source.
type mirror struct {
	source  *sourcetest.Source
	topics  []*topic // each has a stream of its own, so that its ID does not depend on when the mirror creates it
	hangs   atomic.Int32
	records atomic.Int64 // numbers the keys and values

	mu         sync.Mutex // also makes a change of the source atomic with its record; not held while waiting
	partitions map[model.Partition]*mirrorPartition
	events     map[topicEvent]bool
	outputs    []pipelineOutput
}

type mirrorPartition struct {
	model.MirrorPartition
	source  *sourcetest.Partition
	cleaned int64 // up to which the source has compacted it
}

// mirrorEvent is something that has or may have happened to a mirror topic.
type mirrorEvent int

const (
	topicSeen mirrorEvent = iota // in the mirror's status
	sourceTruncated
	sourceRecreated
	sourceCompacted
	promotionTried
	failoverTried
	outcomeUnknown // of either
	topicPromoted
)

type topicEvent struct {
	topic *topic
	event mirrorEvent
}

func newMirror(h *model.History, prefix string) *mirror {
	m := &mirror{partitions: map[model.Partition]*mirrorPartition{}, events: map[topicEvent]bool{}}
	for i, plan := range mirrorTopics {
		t := newTopic(0, plan)
		t.name, t.stream, t.streamID = fmt.Sprint("m", i), fmt.Sprint(prefix+"mirror", i), 1+i
		m.topics = append(m.topics, t)
		h.AddTopic(t.name, t.Cleanup)
	}
	return m
}

func (m *mirror) note(t *topic, e mirrorEvent) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.events[topicEvent{t, e}] = true
}

// happened reports whether any of the events has been noted.
func (m *mirror) happened(t *topic, events ...mirrorEvent) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(events, func(e mirrorEvent) bool { return m.events[topicEvent{t, e}] })
}

func (m *mirror) diverged(t *topic) bool { return m.happened(t, sourceTruncated, sourceRecreated) }

// update runs f with m.mu held, on one partition or on all of a topic.
func (m *mirror) update(p model.Partition, f func(*mirrorPartition)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, state := range m.partitions {
		if name == p || name.Topic == p.Topic && p.ID == model.AllPartitions {
			f(state)
		}
	}
}

func (m *mirror) atSource(p model.Partition) (log *sourcetest.Partition) {
	m.update(p, func(state *mirrorPartition) { log = state.source })
	return log
}

// createAtSource creates or recreates a topic.
func (m *mirror) createAtSource(t *topic) {
	configs := []string{"retention.ms=-1"}
	if t.Cleanup == model.Compacted {
		configs = []string{
			"cleanup.policy=compact", "max.compaction.lag.ms=2000", fmt.Sprint("delete.retention.ms=", tombstoneLife.Milliseconds()),
		}
	}
	m.reshape(t, func(partitions int) { m.source.CreateTopic(t.kafkaName(), partitions, configs...) })
}

// reshape runs a change that gives a topic new partitions at the source, and tracks them.
func (m *mirror) reshape(t *topic, change func(partitions int)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(int(t.partitions.Load()))
	for id := uint32(0); ; id++ {
		switch log, state := m.source.Partition(t.kafkaName(), int32(id)), m.partitions[t.partition(id)]; {
		case log == nil:
			t.partitions.Store(id)
			return
		case state == nil:
			m.partitions[t.partition(id)] = &mirrorPartition{source: log}
		case state.source != log:
			state.source, state.Abandoned = log, append(state.Abandoned, logOf(state.source.Written()))
		}
	}
}

func logOf(records []sourcetest.Record) model.Log {
	log := model.Log{}
	for _, r := range records {
		log[r.Offset] = model.Content{Key: r.Key, Value: r.Value}
	}
	return log
}

// writer makes up the records of one producer. In a compacted topic each key gets a few values, and most of them a tombstone.
type writer struct {
	mirror *mirror
	rng    *rand.Rand
	keys   map[model.Partition]*[3]string // in use
}

func (m *mirror) newWriter(rng *rand.Rand) *writer {
	return &writer{m, rng, map[model.Partition]*[3]string{}}
}

func (w *writer) next(t *topic, id uint32) model.Content {
	p, number := t.partition(id), w.mirror.records.Add(1)
	if w.keys[p] == nil {
		w.keys[p] = new([3]string)
	}
	key := &w.keys[p][w.rng.IntN(len(w.keys[p]))]
	if *key == "" || oneIn(w.rng, 5) {
		*key = fmt.Sprint("k", number)
	} else if t.Cleanup == model.Compacted && oneIn(w.rng, 3) {
		tombstone := model.Content{Key: *key}
		*key = ""
		return tombstone
	}
	return model.Content{Key: *key, Value: fmt.Sprint("v", number)}
}

// maxSourceBatch is the most records that a direct write has.
const maxSourceBatch = 3

func (w *writer) batch(t *topic, id uint32) (records []sourcetest.Record) {
	for range 1 + w.rng.IntN(maxSourceBatch) {
		r := w.next(t, id)
		records = append(records, sourcetest.Record{Key: r.Key, Value: r.Value})
	}
	return records
}

// fill appends plain, committed and aborted batches at the source.
func (w *writer) fill(t *topic, id uint32, batches int) {
	for log := w.mirror.atSource(t.partition(id)); batches > 0; batches-- {
		if records := w.batch(t, id); oneIn(w.rng, 3) {
			txn := log.Begin(records...)
			pick(w.rng, txn.Commit, txn.Abort)()
		} else {
			log.Append(records...)
		}
	}
}

// newDisk returns a disk that has only the mirror's profile, if the plan needs one.
func (w *world) newDisk() *vfs.Mem {
	disk := vfs.NewMem(0)
	if w.mirror != nil {
		_, _ = disk.MkdirAll(profilesDir), disk.SyncDir("/") // nothing fails in memory
		_ = vfs.ReplaceFile(disk, profilesDir+"/"+mirrorName+".toml", []byte("hosts = ['"+sourceHost+":*']\n"))
	}
	return disk
}

// startSource starts a source with two brokers. Its first records are old enough not to block a promotion.
func (w *world) startSource() {
	m, plan, rng := w.mirror, w.plan.Mirror, w.newRand(mirrorStream+1)
	m.source = sourcetest.Start(w.net.Listen(address(sourceHost, kafkaPort)), w.net.Listen(address(sourceHost, kafkaPort+1)))
	m.source.SetACLs(sourcetest.TopicACL("*", "User:*", kmsg.ACLOperationAll, kmsg.ACLPermissionTypeAllow)) // --deny-writes needs an ACL
	if plan.OldSource {
		m.source.SetRelease(kversion.V2_4_0())
	}
	m.source.Intercept(func(req kmsg.Request) kmsg.Response {
		if isDelayed(req) {
			time.Sleep(plan.Delay.duration())
		}
		return nil
	})
	for _, t := range m.topics {
		m.createAtSource(t)
		for id := range t.partitions.Load() {
			m.newWriter(rng).fill(t, id, rng.IntN(12))
		}
		if oneIn(rng, 2) {
			m.compact(t)
		}
	}
	w.limitSource()
	sleep(w.ctx, quietPeriod)
}

// isDelayed selects requests so that one partition lags behind the others, and the source changes during a round of group offsets.
func isDelayed(req kmsg.Request) bool {
	if fetch, ok := req.(*kmsg.FetchRequest); ok {
		return slices.ContainsFunc(fetch.Topics, func(t kmsg.FetchRequestTopic) bool {
			return slices.ContainsFunc(t.Partitions, func(p kmsg.FetchRequestTopicPartition) bool { return p.Partition == 1 })
		})
	}
	return req.Key() == kmsg.OffsetFetch.Int16()
}

// setUpMirror creates the streams of the mirror's topics. Unless a step is to create the mirror, it also completes the first copy.
func (w *world) setUpMirror() {
	for _, t := range w.mirror.topics {
		w.insist("create "+t.stream, func(ctx context.Context, c *client.Client) error {
			_, err := c.CreateStream(ctx, t.stream)
			return err
		})
	}
	if !w.plan.Mirror.Late && w.insist("create the mirror", w.createMirror) {
		w.awaitMirror("finish its first copy", func(_ *topic, status wire.MirrorTopic) bool { return status.Synced != 0 })
		sleep(w.ctx, firstCopyRecorded-warmUpTime)
	}
}

func (w *world) createMirror(ctx context.Context, c *client.Client) error {
	return w.createMirrorNamed(ctx, c, mirrorName)
}

func (w *world) createMirrorNamed(ctx context.Context, c *client.Client, name string) error {
	var configs map[string]string
	if t := w.plan.Tiering; t != nil && !t.Late {
		configs = t.configs()
	}
	err := c.CreateMirror(ctx, wire.MirrorSettings{
		Name: name, Profile: mirrorName, Bootstrap: []string{address(sourceHost, kafkaPort)}, Topics: `.*mirror\d\..*`, Groups: ".*",
		Forward: !w.plan.Mirror.ReadOnly, Configs: configs,
	})
	if errors.Is(err, wire.ErrMirrorExists) {
		return nil
	}
	return err
}
