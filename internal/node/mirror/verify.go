package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/mirror/source"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

const (
	// One step of a verification ends after verifyRounds reads of each side, or with the first read after verifyStepTime.
	verifyRounds   = 64
	verifyStepTime = 2 * time.Second
	verifyTimeout  = 20 * time.Second
	// verifyMemory is reserved for a step's response of the source and its digests.
	verifyMemory = 4 << 20
)

// verifyStep is the request of cluster.CodeMirrorVerify.
type verifyStep struct {
	Mirror, Topic string
	Partition     uint32
	From          uint64
}

// resolve finds the mirrored partition that a step names.
func (q verifyStep) resolve(cat *metadata.Catalog) (m *metadata.Mirror, t *metadata.Topic, mp metadata.Partition, err error) {
	if m = cat.Mirror(q.Mirror); m == nil {
		return nil, nil, mp, notFound(q.Mirror)
	}
	topics, err := selectTopics(cat, m, []string{q.Topic})
	if err != nil {
		return nil, nil, mp, err
	}
	if t = topics[0]; uint64(q.Partition) >= uint64(len(t.Partitions)) || !t.Partitions[q.Partition].Mirrored {
		return nil, nil, mp, command.Refusef(command.ErrInvalidMirror, "topic %s has no mirrored partition %d", q.Topic, q.Partition)
	}
	return m, t, t.Partitions[q.Partition], nil
}

// Verify compares a bounded range of a partition's committed records with the source, on the partition's primary. It begins at the first
// offset from the given one that the source retains, or that both do if the copy has limits of its own or is promoted. What was written
// after a promotion is not compared.
func (s *Service) Verify(ctx context.Context, name, topic string, partition uint32, from uint64) (*wire.MirrorVerification, error) {
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	cat, err := s.currentCatalog(ctx)
	if err != nil {
		return nil, err
	}
	step := verifyStep{name, topic, partition, from}
	_, t, mp, err := step.resolve(cat)
	if err != nil {
		return nil, err
	}
	part := s.Router.Partition(store.KeyOf(t, mp))
	return verifyCall.Call(ctx, part, step)
}

var verifyCall = route.PrimaryCall[verifyStep, *wire.MirrorVerification]{Code: cluster.CodeMirrorVerify, Effect: command.Read}

func (s *Service) serveVerify(ctx context.Context, _ *store.Partition, step verifyStep) (*wire.MirrorVerification, error) {
	cat := s.Store.Catalog()
	m, t, mp, err := step.resolve(cat)
	if err != nil {
		return nil, err
	}
	local := localLog{topic: t, part: s.Store.Lookup(mp.Group()), budget: s.Store.NewBudget(nil)}
	if local.part == nil || !local.part.Running() || !local.part.Leadership().Ready || !local.part.VerifyLeader(ctx) {
		return nil, wire.ErrTransientNotAccepted
	}
	reserved, err := local.budget.Reserve(ctx, verifyMemory)
	if err != nil {
		return nil, err
	}
	defer reserved.Cancel()
	position := local.part.MirrorPosition() // before the source's end, which can then be lower only after a truncation
	remote := sourceLog{client: s.connect(m, &s.logins), name: source.Partition{Topic: step.Topic, ID: int32(step.Partition)}}
	defer remote.client.Close()
	if err := remote.locate(ctx, t.Mirror); err != nil {
		return nil, remote.refusal(err)
	}
	if why := lacksOldest(m, t, position.Start, remote.start); why != "" && step.From < position.Start {
		first := max(step.From, remote.start)
		return &wire.MirrorVerification{From: first, Next: first, End: min(position.End, remote.end), Difference: "the mirror " + why}, nil
	}
	_, ownPolicy := m.Configs["cleanup.policy"] // the source's policy is unknown then
	c := comparison{local: digestQueue{read: local.read}, source: digestQueue{read: remote.read}, compacts: ownPolicy || t.Compacted()}
	c.begin(max(step.From, position.Start, remote.start), min(position.End, remote.end))
	for round, began := 0, time.Now(); !c.done() && round < verifyRounds && time.Since(began) < verifyStepTime; round++ {
		if err := c.advance(ctx); err != nil {
			return nil, err
		}
	}
	if c.Next == c.End && remote.end < position.End {
		c.Difference = fmt.Sprintf("the source ends here, and the mirror at offset %d", position.End)
	}
	return &c.MirrorVerification, nil
}

// localLog reads the mirror's side as a Kafka consumer does.
type localLog struct {
	topic  *metadata.Topic
	part   *store.Partition
	budget *store.Budget
}

// read is a digestReader. It needs no list of aborts, since a mirror copies only decided records.
func (l localLog) read(ctx context.Context, from uint64) ([]recordDigest, uint64, error) {
	var fetched store.Fetched
	defer fetched.Release()
	err := store.AwaitLoads(ctx, store.ReadWait, func() error {
		return l.part.Fetch(ctx, l.topic, from, store.ShortPoll, store.ReadCommitted, l.budget, &fetched)
	})
	if errors.Is(err, wire.ErrInvalidOffset) {
		return nil, 0, wire.ErrTransientNotAccepted // retention has passed the offset, so the router repeats the step
	} else if err != nil {
		return nil, 0, err
	}
	return digestResponse(&kmsg.FetchResponseTopicPartition{RecordBatches: bytes.Join(fetched.Batches, nil), LastStableOffset: -1}, from)
}

// sourceLog reads the source's side.
type sourceLog struct {
	client *source.Client
	name   source.Partition

	topicID    [16]byte
	leader     source.Broker
	start, end uint64 // end is the last stable offset
}

// locate finds the partition's leader and bounds.
func (l *sourceLog) locate(ctx context.Context, m *metadata.TopicMirror) error {
	topics, err := l.client.Topics(ctx, []string{l.name.Topic})
	if err != nil {
		return err
	}
	t := topics[l.name.Topic]
	if err := checkTopic(m, t); err != nil {
		return err
	}
	i := slices.IndexFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == l.name.ID })
	if i < 0 || t.Partitions[i].Leader < 0 {
		return kerr.LeaderNotAvailable
	}
	l.topicID, l.leader = t.TopicID, source.Broker{Client: l.client, ID: t.Partitions[i].Leader}
	if l.start, err = l.listBound(ctx, source.Start); err == nil {
		l.end, err = l.listBound(ctx, source.Stable)
	}
	return err
}

func (l *sourceLog) listBound(ctx context.Context, bound source.Bound) (uint64, error) {
	offsets, err := l.client.ListOffsets(ctx, []source.Partition{l.name}, bound)
	return uint64(offsets[l.name]), err
}

// read is a digestReader.
func (l *sourceLog) read(ctx context.Context, from uint64) (digests []recordDigest, next uint64, err error) {
	answer, err := l.fetch(ctx, from)
	if err == nil {
		digests, next, err = digestResponse(answer, from)
	}
	if err != nil {
		return nil, 0, l.refusal(err)
	}
	return digests, next, nil
}

func (l *sourceLog) fetch(ctx context.Context, from uint64) (*kmsg.FetchResponseTopicPartition, error) {
	req, asked := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes = l.name.ID, int64(from), store.ShortPoll
	req.ReplicaID, req.MinBytes, req.MaxBytes, req.MaxWaitMillis = -1, 1, store.ShortPoll, int32(verifyStepTime.Milliseconds())
	req.IsolationLevel = 1 // read_committed
	req.Topics = []kmsg.FetchRequestTopic{{Topic: l.name.Topic, TopicID: l.topicID, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
	for {
		switch resp, err := req.RequestWith(ctx, l.leader); {
		case err != nil:
			return nil, err
		case resp.ErrorCode != 0:
			return nil, kerr.ErrorForCode(resp.ErrorCode)
		case len(resp.Topics) == 1 && len(resp.Topics[0].Partitions) == 1:
			answer := &resp.Topics[0].Partitions[0]
			return answer, kerr.ErrorForCode(answer.ErrorCode)
		case resp.ThrottleMillis <= 0: // a throttled fetch is empty, and the client delays the next one
			return nil, source.ErrOmitted
		}
	}
}

// refusal describes a failure of the source. If its log start or its leader has moved, the router repeats the step.
func (l *sourceLog) refusal(err error) error {
	if errors.Is(err, kerr.OffsetOutOfRange) || errors.Is(err, kerr.NotLeaderForPartition) {
		return wire.ErrTransientNotAccepted
	}
	return command.Refusef(command.ErrMirrorSource, "cannot read %v at the source: %v", l.name, err)
}
