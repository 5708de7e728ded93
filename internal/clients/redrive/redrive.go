package redrive

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/internal/protocol/deadletter"
	"github.com/whippetmq/whippet/wire"
)

const (
	// DefaultConsumer records the progress unless the user names another.
	DefaultConsumer = "dead-letter-replay"
	// PollCount is the number of dead letters that one poll asks for.
	PollCount = 1000
)

// Config describes a replay. Its functions are optional.
type Config struct {
	// Letters is the dead-letter topic. Ends has, by partition id, the offset before which the replay ends. Records that fail again
	// meanwhile are therefore left for the next one.
	Letters Topic
	Ends    []uint64
	// Consumer's offsets record the progress.
	Consumer string
	// Limit is the highest number of records; 0 = none.
	Limit  uint64
	DryRun bool
	// Partitioner is a hash, OriginalPartition, or anything else to detect the hash.
	Partitioner string
	// Destination replaces the topics that the records came from.
	Destination func() (Topic, error)
	// OnDestination is called before the first record to each topic, and Warn once for each text.
	OnDestination func(Topic)
	Warn          func(text string)
}

// Counts has the number of records, and of those among them that lose their delivery time.
type Counts struct{ Records, Released uint64 }

func (n *Counts) add(released bool) {
	n.Records++
	if released {
		n.Released++
	}
}

func isReleased(m *wire.MessageView) bool {
	headers, err := m.Headers()
	if err != nil || !deadletter.NeverDelivered(headers) {
		return false
	}
	_, readable := deliveryTime(m)
	return !readable
}

// Result is what a replay has sent, or would send.
type Result struct {
	Counts

	Topics map[string]uint64 // records by the path of their destination
}

func (r *Result) count(l *letter) {
	r.add(l.released)
	r.Topics[l.to.Path]++
}

// redriver is the state of one replay.
type redriver struct {
	Config

	cluster   Cluster
	named     map[[2]string]Topic          // by the stream and topic in the headers
	sources   map[deadletter.TopicID]Topic // without details if the topic is gone
	samples   map[string]keySample         // by the path of the destination
	mayCommit bool                         // see checkCommit
	warned    map[string]bool
	announced map[string]bool // the paths that OnDestination has got
	batch     batch
	result    Result

	warnedOfDistance bool
}

// Count reads the dead letters that Run would send. It does not check that they can be sent.
func Count(ctx context.Context, cluster Cluster, cfg Config) (n Counts, _ error) {
	err := cfg.eachLetter(ctx, cluster, func(_ uint32, m *wire.MessageView) error {
		n.add(isReleased(m))
		return nil
	})
	return n, err
}

// Run replays the dead letters, and stops at the first that it cannot send. The result is valid after an error too. When ctx ends, Run
// finishes the current batch, so the cluster must bound the time of a send and of a commit.
func Run(ctx context.Context, cluster Cluster, cfg Config) (Result, error) {
	r := &redriver{
		Config: cfg, cluster: cluster, named: map[[2]string]Topic{}, sources: map[deadletter.TopicID]Topic{},
		samples: map[string]keySample{}, warned: map[string]bool{}, result: Result{Topics: map[string]uint64{}},
		announced: map[string]bool{}, batch: batch{limit: 1},
	}
	err := cfg.eachLetter(ctx, cluster, func(partition uint32, m *wire.MessageView) error { return r.add(ctx, partition, m) })
	err = cmp.Or(r.flush(ctx), err) // the batch precedes the letter that has failed
	return r.result, err
}

func (c *Config) consumer() wire.Consumer { return wire.SingleConsumer(wire.Name(c.Consumer)) }

// eachLetter visits the records between the committed offsets and the ends.
func (c *Config) eachLetter(ctx context.Context, cluster Cluster, visit func(partition uint32, m *wire.MessageView) error) error {
	var visited uint64
	for partition, end := range c.Ends {
		at := Cursor{Partition: uint32(partition), Consumer: c.consumer(), Strategy: wire.FromNext(), Count: PollCount}
		for more := true; more; {
			letters, err := cluster.Poll(ctx, c.Letters, at)
			if err != nil {
				return err
			}
			more = len(letters) > 0
			for _, m := range letters {
				more = m.Offset < end && (c.Limit == 0 || visited < c.Limit)
				if !more {
					break
				}
				if ctx.Err() != nil {
					return ctx.Err()
				}
				err = visit(at.Partition, &m)
				if err != nil {
					return err
				}
				visited++
				at.Strategy = wire.FromOffset(m.Offset + 1)
			}
		}
	}
	return nil
}

// add puts a dead letter into the batch, and sends that if it is full.
func (r *redriver) add(ctx context.Context, partition uint32, m *wire.MessageView) error {
	if partition != r.batch.partition {
		err := r.flush(ctx)
		if err != nil {
			return err
		}
		r.batch.partition = partition
	}
	l, err := r.prepare(ctx, partition, m)
	switch {
	case err != nil:
		return fmt.Errorf("partition %d, offset %d: %w", partition, m.Offset, err)
	case r.DryRun:
		r.result.count(l)
	case r.batch.add(l):
		return r.flush(ctx)
	}
	return nil
}

func (r *redriver) prepare(ctx context.Context, partition uint32, m *wire.MessageView) (*letter, error) {
	message, to, partitioning, err := r.restore(ctx, m)
	if err != nil {
		return nil, err
	}
	if !r.announced[to.Path] && r.OnDestination != nil {
		r.OnDestination(to)
	}
	r.announced[to.Path] = true
	if !r.DryRun {
		err = r.checkCommit(ctx, partition, m.Offset)
	}
	return &letter{offset: m.Offset, released: isReleased(m), message: message, to: to, partitioning: partitioning}, err
}

// checkCommit commits the position before the first message. A replay that cannot commit would send that message again in each run.
func (r *redriver) checkCommit(ctx context.Context, partition uint32, first uint64) error {
	if r.mayCommit {
		return nil
	}
	err := r.cluster.Commit(ctx, r.Letters, r.consumer(), partition, first)
	if errors.Is(err, wire.ErrUnauthorized) {
		return CommitDeniedError{r.Consumer}
	}
	if err != nil {
		return fmt.Errorf("nothing was sent, because the progress cannot be committed: %w", err)
	}
	r.mayCommit = true
	return nil
}

// CommitDeniedError means that the user may not record the progress. It does not wrap the denial, whose advice names only the topic.
type CommitDeniedError struct{ Consumer string }

func (e CommitDeniedError) Error() string {
	return fmt.Sprintf("nothing was sent, because you may not commit offsets as %s; "+
		"pass --consumer with a name for which you have the group operation Read", e.Consumer)
}

// warnOnce reports a warning unless this replay has reported it before.
func (r *redriver) warnOnce(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if !r.warned[text] && r.Warn != nil {
		r.Warn(text)
	}
	r.warned[text] = true
}
