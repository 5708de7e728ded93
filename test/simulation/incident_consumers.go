package simulation

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// stuckGroup is the Kafka group of stopCommitting.
const stuckGroup = "stuck"

// follow runs the command of a finding that begins with some words, and returns its output. It fails the run if it cannot.
func (s *scene) follow(f finding, words string, edit func(args []string) []string) (output string) {
	args := f.command(words)
	if args == nil {
		s.fail(model.AdviceWorks, "the advice has no command %q: %v", words, f)
		return ""
	}
	output, err := s.whippet(edit(args))
	if err != nil {
		s.fail(model.AdviceWorks, "%v: %v", f, err)
	}
	return output
}

func asPrinted(args []string) []string { return args }

// abandonTransaction has a producer with a long timeout die in the middle of a transaction.
func abandonTransaction(s *scene) {
	producer := s.newKafkaClient(kgo.TransactionalID(incidentName), kgo.TransactionTimeout(10*time.Minute), kgo.WithContext(s.clientsCtx))
	err := producer.BeginTransaction()
	if err == nil {
		err = producer.ProduceSync(s.ctx, &kgo.Record{Topic: incidentTopic, Value: []byte("open")}).FirstErr()
	}
	producer.Close()
	if err != nil {
		s.fail(model.ClientsRecover, "a transaction cannot begin: %v", err)
		return
	}
	reads := need{kind: needsRead, topic: incidentTopic}
	cause := s.diagnose(silenceLimit, func(f finding) bool { return f.names(reads) })
	output := s.follow(cause, "transaction blocked", func(args []string) []string { return append(args, "--json") })
	var blocked apijson.BlockedPartitions
	err = json.Unmarshal([]byte(output), &blocked)
	if err != nil || len(blocked.Partitions) != 1 || blocked.Partitions[0].TransactionalID == nil {
		s.fail(model.AdviceWorks, "`transaction blocked` does not name the transaction: %s", output)
		return
	}
	s.follow(cause, "transaction abort", func(args []string) []string {
		args[slices.Index(args, "ID")] = *blocked.Partitions[0].TransactionalID
		return args
	})
}

// stopCommitting runs a consumer that stays in its group, but hangs in its second record. The operator stops it, and skips that record.
func stopCommitting(s *scene) {
	stuck := need{kind: needsConsumer, topic: incidentTopic, name: stuckGroup}
	consumer := s.newKafkaClient(kgo.ConsumerGroup(stuckGroup), kgo.ConsumeTopics(incidentTopic), kgo.DisableAutoCommit(),
		kgo.HeartbeatInterval(10*time.Second), kgo.WithContext(s.clientsCtx))
	ctx, cancel := context.WithTimeout(s.ctx, time.Minute)
	defer cancel()
	fetches := consumer.PollRecords(ctx, 1)
	err := errors.Join(fetches.Err(), consumer.CommitRecords(ctx, fetches.Records()...))
	if err != nil {
		consumer.Close()
		s.fail(model.ClientsRecover, "a new group cannot commit: %v", err)
		return
	}
	s.stayStuck(stuck, kadm.NewClient(consumer))
	cause := s.readCause(func(f finding) bool { return f.names(stuck) })
	consumer.Close()
	s.unmet.remove(stuck)
	s.follow(cause, "group seek", asPrinted)
}

// stayStuck returns when watchSilence has judged a group's wait. The wait restarts if balancing gives the group another coordinator, which
// has no history of it.
func (s *scene) stayStuck(stuck need, admin *kadm.Client) {
	coordinator := int32(-1)
	since := s.now()
	for s.now()-since < stuckGroupLimit+explanationTime+3*silenceInterval {
		found := admin.FindGroupCoordinators(s.ctx, stuck.name)[stuck.name]
		if found.Err == nil && found.NodeID != coordinator {
			coordinator = found.NodeID
			since = s.now()
			s.unmet.remove(stuck)
		}
		s.expect(stuck, namesOf(s.holders))
		if !sleep(s.ctx, silenceInterval) {
			return
		}
	}
}

func (s *scene) createQueue(config client.QueueConfig) {
	s.insist("create the incident's queue", func(ctx context.Context, c *client.Client) error {
		return c.EnsureQueue(ctx, incidentName, incidentName, incidentName, config)
	})
}

// finishJobs ends the jobs that are available, and fails if there are none.
func finishJobs(ctx context.Context, c *client.Client, verdict func(client.Delivery) wire.Acknowledgement) error {
	q := c.Queue(incidentName, incidentName, incidentName)
	jobs, err := q.Receive(ctx, 100, time.Second)
	if len(jobs) == 0 {
		return errors.Join(err, errNothingNew)
	}
	var acks []wire.Acknowledgement
	for _, j := range jobs {
		acks = append(acks, verdict(j))
	}
	return q.Acknowledge(ctx, acks...)
}

func (s *scene) startWorker() {
	jobs := need{kind: needsWorker, topic: incidentTopic, name: incidentName}
	s.keepAsking(jobs, namesOf(s.holders), func(ctx context.Context, c *client.Client) error {
		return finishJobs(ctx, c, func(j client.Delivery) wire.Acknowledgement { return j.Accept() })
	})
}

func leaveQueueUnattended(s *scene) {
	s.createQueue(client.QueueConfig{})
	jobs := need{kind: needsWorker, topic: incidentTopic, name: incidentName}
	s.expect(jobs, namesOf(s.holders))
	s.diagnose(silenceLimit, func(f finding) bool { return f.names(jobs) })
	s.startWorker()
}

// deleteDeadLetterTopic rejects jobs after their dead-letter topic has been deleted.
func deleteDeadLetterTopic(s *scene) {
	const dead = "dead"
	s.insist("create the dead-letter topic", func(ctx context.Context, c *client.Client) error {
		_, err := c.EnsureTopic(ctx, incidentName, dead, client.TopicConfig{Partitions: 1})
		return err
	})
	s.createQueue(client.QueueConfig{DeadLetterTopic: incidentName + "/" + dead})
	s.insist("delete the dead-letter topic", func(ctx context.Context, c *client.Client) error {
		return ignoreNotFound(c.DeleteTopic(ctx, incidentName, dead))
	})
	s.insist("reject jobs", func(ctx context.Context, c *client.Client) error {
		return finishJobs(ctx, c, func(j client.Delivery) wire.Acknowledgement { return j.Reject(errJobFailed) })
	})
	s.startWorker()
	letters := need{kind: needsDeadLetters, topic: incidentTopic, name: incidentName}
	s.expect(letters, namesOf(s.holders))
	cause := s.diagnose(silenceLimit, func(f finding) bool { return f.names(letters) })
	s.follow(cause, "topic create", asPrinted)
	s.follow(cause, "queue update", asPrinted)
	s.keepAsking(letters, namesOf(s.holders), func(ctx context.Context, c *client.Client) error {
		t, err := c.Topic(ctx, incidentName, dead)
		if err == nil && t.MessagesCount == 0 {
			return errNothingNew
		}
		return err
	})
}
