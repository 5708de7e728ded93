package simulation

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

var reassignmentRow = row{name: "change factor with Kafka", moves: true, run: changeFactorWithKafka}

// useReassignments has a third of the changes of a factor made with Kafka's admin API. It has its own random numbers, so that it leaves
// the rest of a seed's plan as it is.
func useReassignments(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, 0x7265617373))
	for i := range p.Steps {
		if s := &p.Steps[i]; s.Row == "change factor" && oneIn(rng, 3) {
			s.Row = reassignmentRow.name
		}
	}
}

// changeFactorWithKafka gives all partitions of a topic new lists of one length, and may cancel the moves.
func changeFactorWithKafka(s *step) bool {
	topic := s.topic.kafkaName()
	defer sleep(s.ctx, time.Second) // as in reassignWithKafka
	return s.operateWithKafka("reassign all partitions", func(ctx context.Context, admin *kadm.Client) error {
		meta, err := admin.Metadata(ctx, topic)
		brokers, partitions := meta.Brokers.NodeIDs(), meta.Topics[topic].Partitions.Sorted()
		if err != nil || len(brokers) == 0 || len(partitions) == 0 {
			return errors.Join(err, errNothingToDo)
		}
		factor := 1 + s.rng.IntN(min(5, len(brokers)))
		var move, cancel kadm.AlterPartitionAssignmentsReq
		for _, p := range partitions {
			s.rng.Shuffle(len(brokers), func(i, j int) { brokers[i], brokers[j] = brokers[j], brokers[i] })
			move.Assign(topic, p.Partition, slices.Clone(brokers[:factor]))
			cancel.CancelAssign(topic, p.Partition)
		}
		if !s.limitFactor(factor, s.topic.name) {
			return errNothingToDo
		}
		moved, err := admin.AlterPartitionAssignments(ctx, move)
		if err = errors.Join(err, moved.Error()); err == nil && oneIn(s.rng, 3) {
			_, _ = admin.AlterPartitionAssignments(ctx, cancel) // it is refused once one of the moves has finished
		}
		return err
	})
}
