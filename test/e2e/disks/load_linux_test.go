package disks

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

// load is the clients of a site, with their ledgers.
type load struct {
	t       *testing.T
	site    *site
	client  *client.Client
	admin   *kadm.Client
	ledgers map[string]*ledger // by topic
	readers []consumer
	commits commitLedger
	risks   []risk
	cuts    int // power failures so far

	producing     sync.RWMutex // each send of a producer in this process holds it for reading
	stopConsumers func()
}

func startLoad(t *testing.T, s *site, mode caching) *load {
	l := &load{t: t, site: s, ledgers: map[string]*ledger{}}
	l.client, _ = s.Client(t, 0)
	l.admin = kadm.NewClient(l.kafkaClient())
	t.Cleanup(l.admin.Close)
	for _, topic := range topics(mode) {
		l.createTopic(topic)
	}
	for topic := range l.ledgers {
		if !strings.HasPrefix(topic, "jobs") {
			continue
		}
		config := client.QueueConfig{LockDuration: 5 * time.Second, Configs: map[string]string{wire.QueueStart: "earliest"}}
		must(t, l.client.CreateQueue(t.Context(), stream, topic, queueName, config))
	}
	l.readers = l.consumers()
	for _, c := range groupsOf(l.readers) {
		l.commitStart(c)
	}
	var producers sync.WaitGroup
	t.Cleanup(producers.Wait)
	for _, book := range l.ledgers {
		producers.Go(func() { book.topic.produce(l, t.Context(), book) })
	}
	producers.Go(func() { l.commitNumbers(t.Context()) })
	l.startConsumers()
	t.Cleanup(func() { l.stopConsumers() })
	return l
}

func (l *load) createTopic(t topic) {
	configs := map[string]*string{}
	for key, value := range t.configs {
		configs[key] = &value
	}
	_, err := l.admin.CreateTopic(l.t.Context(), t.partitions, -1, configs, t.name)
	must(l.t, err)
	l.ledgers[t.name] = newLedger(l.t, t)
}

// commitStart spares a consumer a setting for its first position, which would also apply to a position that is out of range.
func (l *load) commitStart(c consumer) {
	var start kadm.Offsets
	for partition := range l.ledgers[c.topic].topic.partitions {
		start.AddOffset(c.topic, partition, 0, -1)
	}
	harness.Eventually(l.t, harness.Patience, "the first commit of "+c.name, func(ctx context.Context) error {
		return l.admin.CommitAllOffsets(ctx, c.name, start)
	})
}

// startConsumers runs the consumers until stopConsumers. None may end before.
func (l *load) startConsumers() {
	ctx, cancel := context.WithCancel(l.t.Context())
	var running sync.WaitGroup
	for _, c := range l.readers {
		running.Go(func() {
			err := c.run(ctx, func(name string, at position) { l.ledgers[c.topic].receive(c.name, name, at) })
			if ctx.Err() == nil {
				l.t.Errorf("%s has ended: %v", c.name, err)
			}
		})
	}
	l.stopConsumers = func() {
		cancel()
		running.Wait()
	}
}

// awaitGroups waits until each Kafka group has assigned its partitions.
func (l *load) awaitGroups() {
	for _, c := range groupsOf(l.readers) {
		harness.Eventually(l.t, 3*harness.Patience, c.name+" to join", func(ctx context.Context) error {
			groups, err := l.admin.DescribeGroups(ctx, c.name)
			state := groups[c.name].State
			if err == nil && state != "Stable" {
				return errors.New(state)
			}
			return err
		})
	}
}

// awaitRecords waits until each topic has acknowledged some more records.
func (l *load) awaitRecords(more int) {
	goals := map[*ledger]int{}
	for book := range maps.Values(l.ledgers) {
		goals[book] = book.acknowledgements() + more
	}
	for book, goal := range goals {
		harness.Eventually(l.t, 3*harness.Patience, "new records in "+book.topic.name, func(context.Context) error {
			missing := goal - book.acknowledgements()
			if missing > 0 {
				return fmt.Errorf("%d are missing", missing)
			}
			return nil
		})
	}
}

// check reads all topics, compares them with their ledgers, and waits until the consumers have received each record.
func (l *load) check() {
	stored := map[string][]storedRecord{}
	for name, book := range l.ledgers {
		began := time.Now()
		stored[name] = l.readAll(book.topic)
		book.compare(stored[name], began, l.risks)
		book.checkGaps(stored[name], l.cuts)
	}
	l.checkCommits()
	err := harness.Until(l.t.Context(), 2*harness.Patience, "the consumers", func(context.Context) (missed error) {
		for _, c := range l.readers {
			missed = errors.Join(missed, l.ledgers[c.topic].missedBy(c.name, stored[c.topic]))
		}
		return missed
	})
	must(l.t, err)
}

// logLosses shows what the faults have taken within the guarantees. A run in which no consumer has read a lost record proves little.
func (l *load) logLosses() {
	for _, name := range slices.Sorted(maps.Keys(l.ledgers)) {
		lost, read := l.ledgers[name].losses()
		if lost > 0 {
			l.t.Logf("%s has lost %d acknowledged records, of which all its consumers had read %d", name, lost, read)
		}
	}
}

// readAll returns the committed records of a topic, at least up to its present end.
func (l *load) readAll(t topic) (stored []storedRecord) {
	ctx, cancel := context.WithTimeout(l.t.Context(), 2*harness.Patience)
	defer cancel()
	ends := map[int32]int64{}
	harness.Eventually(l.t, harness.Patience, "the end of "+t.name, func(ctx context.Context) error {
		listed, err := l.admin.ListEndOffsets(ctx, t.name)
		for partition, end := range listed[t.name] {
			ends[partition] = end.Offset
		}
		return errors.Join(err, listed.Error())
	})
	c := l.kafkaClient(kgo.ConsumeTopics(t.name), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	defer c.Close()
	for len(ends) > 0 {
		for r := range c.PollFetches(ctx).RecordsAll() {
			if !r.Attrs.IsControl() {
				stored = append(stored, storedRecord{position{r.Partition, r.Offset}, nameOf(r.Value)})
			}
			if r.Offset+1 >= ends[r.Partition] {
				delete(ends, r.Partition)
			}
		}
		if ctx.Err() != nil {
			l.t.Fatalf("a read of %s does not reach the offsets %v", t.name, ends)
		}
	}
	return stored
}
