package upkeep

import (
	"fmt"
	"math/rand/v2"
	"path"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/compressed"
	"github.com/whippetmq/whippet/internal/protocol/kafkarecord"
	"github.com/whippetmq/whippet/internal/protocol/recordbatch"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/partition"
	"github.com/whippetmq/whippet/internal/testkit/testseed"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// timedTopic is topic s/t of a node whose reads are counted.
type timedTopic struct {
	compacted

	disk      *vfs.Mem
	rng       *rand.Rand
	read      atomic.Int64
	hintsFail atomic.Bool
	hint      string // the file's path
	batches   int64
}

// The ways in which a batch carries its timestamps.
const (
	kafkaBatch = iota
	iggyBatch
	timeInHeader
	compressedBatch
	noOriginTime
	batchKinds
)

func newTimedTopic(t *testing.T, seed uint64, options ...string) *timedTopic {
	c := &timedTopic{rng: rand.New(rand.NewPCG(seed, 1))}
	c.start(t, vfs.NewMem(1))
	c.Apply(metadata.OpRaiseVersion, &metadata.RaiseVersion{Version: metadata.Newest})
	c.CreateTopic(options...)
	c.hint = path.Join(c.part().Files().Segments()[0].File, "../../times.hint")
	return c
}

func (c *timedTopic) start(t *testing.T, disk *vfs.Mem) {
	c.disk = disk
	c.compacted = startNode(t, vfs.NewFaulty(disk, func(op vfs.Op) error {
		if op.Kind == vfs.OpRead {
			c.read.Add(int64(op.Len))
		} else if op.Kind == vfs.OpWrite && c.hintsFail.Load() && strings.Contains(op.Name, ".hint") {
			return syscall.ENOSPC
		}
		return nil
	}), cluster.Standalone("n"))
}

// restart shuts down gracefully, and may change the files before the start.
func (c *timedTopic) restart(changes ...func()) {
	c.Stop()
	for _, change := range changes {
		change()
	}
	c.start(c.T, c.disk)
}

func (c *timedTopic) kill() {
	synctest.Wait()
	disk := c.disk.KillClone()
	c.restart(func() { c.disk = disk })
}

func (c *timedTopic) removeHint() { _ = c.disk.Remove(c.hint) } // there may be none

// send appends batches of 256 KiB with timestamps that rise roughly.
func (c *timedTopic) send(kind, batches int) {
	payload := make([]byte, 64<<10)
	for range batches {
		c.batches++
		messages := make([]wire.Message, 4)
		for i := range messages {
			at := time.Now().UnixMilli() + 10*c.batches - c.rng.Int64N(200)
			_, _ = rand.NewChaCha8([32]byte{byte(i), byte(c.batches)}).Read(payload[:40<<10])
			m := wire.Message{Payload: append([]byte(nil), payload...), Headers: wire.KeyHeaders(fmt.Append(nil, c.rng.IntN(150)), false)}
			switch kind {
			case timeInHeader:
				m.OriginTimestamp, m.Headers = 1, append(m.Headers, wire.Header(kafkarecord.HeaderTimestamp, wire.Int64Value(at)))
			case noOriginTime:
				m.Headers = nil
			default:
				m.OriginTimestamp = uint64(at) * 1000
			}
			messages[i] = m
		}
		batch, err := wire.BuildBatch(nil, messages)
		c.Require(err)
		switch kind {
		case kafkaBatch:
			c.Produce(c.part(), recordbatch.AppendRecords(nil, batch, 0), store.Submit{})
			continue
		case compressedBatch:
			batch, _ = compressed.Compress(nil, batch, compressed.LZ4)
		}
		c.Require(c.Send(c.part(), &partition.Send{Batch: batch}))
	}
}

// scan returns what a consumer sees.
func (c *timedTopic) scan() (records []store.ListedOffset) {
	var out store.Fetched
	defer out.Release()
	stats := c.part().Stats()
	for from := stats.FirstOffset; from < stats.NextOffset; {
		c.Require(c.part().Fetch(c.T.Context(), c.topic(), from, 1<<20, store.ReadUncommitted, c.Store.NewBudget(nil), &out))
		for _, data := range out.Batches {
			b := recordbatch.Batch(data)
			if b.Control() {
				from = uint64(b.BaseOffset()) + 1
				continue
			}
			c.Require(recordbatch.EachTimestamp(b, func(offset, at int64) {
				records, from = append(records, store.ListedOffset{Offset: offset, Timestamp: at, LeaderEpoch: b.LeaderEpoch()}), uint64(offset)+1
			}))
		}
	}
	return records
}

// check compares some searches with the result of scan, and returns the most bytes that one has read.
func (c *timedTopic) check(records []store.ListedOffset) (most int64) {
	c.T.Helper()
	part, times := c.part(), []int64{store.NewestRecord}
	for range min(len(records), 6) {
		times = append(times, records[c.rng.IntN(len(records))].Timestamp+c.rng.Int64N(2))
	}
	c.rng.Shuffle(len(times), func(i, j int) { times[i], times[j] = times[j], times[i] })
	for _, at := range times {
		want := store.ListedOffset{Offset: -1, Timestamp: -1, LeaderEpoch: -1}
		for _, r := range records {
			if at == store.NewestRecord && r.Timestamp > want.Timestamp || at >= 0 && want.Offset < 0 && r.Timestamp >= at {
				want = r
			}
		}
		c.read.Store(0)
		got, err := part.SearchRecordTime(c.T.Context(), c.topic(), at, store.ReadUncommitted, c.Store.NewBudget(nil))
		if err != nil || got != want {
			c.T.Fatalf("time %d: %+v, %v; want %+v", at, got, err, want)
		}
		most = max(most, c.read.Load())
	}
	return most
}

func TestFirstSearchByTimeReadsLittle(t *testing.T) {
	const batches, background = 48, 2 * time.Minute
	for name, prepare := range map[string]func(*timedTopic){
		"Kafka": func(c *timedTopic) { c.send(kafkaBatch, batches); c.restart() },
		"Iggy":  func(c *timedTopic) { c.send(iggyBatch, batches/2); c.send(timeInHeader, batches/2); c.restart() },
		"killed": func(c *timedTopic) {
			c.send(kafkaBatch, batches/2)
			c.restart()
			c.send(iggyBatch, batches/2)
			c.kill()
		},
		"compressed": func(c *timedTopic) { c.send(compressedBatch, batches); time.Sleep(background); c.restart() },
		"compacted": func(c *timedTopic) {
			c.send(kafkaBatch, 2*batches)
			c.ConfigureTopic("cleanup.policy", "compact", "segment.ms", "1000")
			if time.Sleep(2 * background); c.part().Machine().Image() == nil {
				c.T.Fatal("not compacted")
			}
			c.kill()
		},
		"rebuilt by a search": func(c *timedTopic) {
			c.send(kafkaBatch, batches)
			c.restart(c.removeHint)
			c.check(c.scan())
			c.restart()
		},
		"rebuilt in the background and saved on the second attempt": func(c *timedTopic) {
			c.send(kafkaBatch, 260)
			c.restart(c.removeHint)
			for _, fail := range []bool{true, false} {
				c.hintsFail.Store(fail)
				time.Sleep(background)
			}
			c.kill()
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				c := newTimedTopic(t, 1)
				prepare(c)
				if most := c.check(c.scan()); most > 4<<20 {
					t.Errorf("a search read %d of %d bytes", most, c.part().Stats().Bytes)
				}
			})
		})
	}
}

func TestSearchByTimeAgreesWithAScan(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c, hints := newTimedTopic(t, testseed.Get(t), "segment_size", "2MiB", "message_expiry", "100s"), [][]byte{nil}
		configure := func(policy string) {
			c.ConfigureTopic("cleanup.policy", policy)
			time.Sleep(61 * time.Second)
		}
		steps := []func(){
			c.kill,
			func() { c.restart() },
			func() { c.restart(c.removeHint) },
			func() {
				c.restart(func() { c.Require(vfs.ReplaceFile(c.disk, c.hint, hints[c.rng.IntN(len(hints))])) })
			},
			func() { c.hintsFail.Store(true); c.restart(); c.hintsFail.Store(false) },
			func() { configure("compact") },
			func() { configure("delete") },
			func() { c.Must(&wire.PurgeTopic{Stream: wire.Name("s"), Topic: wire.Name("t")}) },
		}
		for range 4 {
			for _, i := range c.rng.Perm(len(steps)) {
				for range 3 {
					c.send(c.rng.IntN(batchKinds), 1+c.rng.IntN(4))
				}
				steps[i]()
				time.Sleep(10 * time.Millisecond)
				if synctest.Wait(); c.rng.IntN(4) > 0 {
					c.check(c.scan())
				}
				if hint, err := vfs.ReadFile(c.disk, c.hint, 1<<20); err == nil {
					hints = append(hints, hint)
				}
			}
		}
	})
}
