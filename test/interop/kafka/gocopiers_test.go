package kafka

import (
	"context"
	"errors"
	"log"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// copierVariable makes the test binary run a copier, so that it can be killed like any other program.
const copierVariable = "WHIPPET_INTEROP_COPIER"

func TestMain(m *testing.M) {
	copiers := map[string]func(context.Context, []string) error{
		"franz-go": copyWithFranz, "sarama": copyWithSarama, "franz-go-member": runFranzMember,
	}
	if run := copiers[os.Getenv(copierVariable)]; run != nil {
		log.Fatal(run(context.Background(), strings.Split(os.Args[1], ",")))
	}
	m.Run()
}

func goCopier(name string) func(*testing.T) []string {
	return func(t *testing.T) []string {
		executable, err := os.Executable()
		check(t, err)
		return []string{"env", copierVariable + "=" + name, executable}
	}
}

// copyWithFranz replaces a session that ends with a failed dial. franz-go gives up on a request if two lookups of its coordinator in a row
// go to brokers that are down or have restarted, and a session cannot continue after an error.
func copyWithFranz(ctx context.Context, brokers []string) error {
	for {
		err := runFranzSession(ctx, brokers)
		if !errors.Is(err, syscall.ECONNREFUSED) {
			return err
		}
		log.Print("starting a new session: ", err)
	}
}

func runFranzSession(ctx context.Context, brokers []string) error {
	membership := kgo.InstanceID("copier")
	if len(os.Args) > 2 {
		membership = kgo.ServerSideBalancer()
	}
	session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(brokers...), kgo.TransactionalID("copier-1"), membership,
		kgo.ConsumerGroup(pipelineGroup), kgo.ConsumeTopics("input"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelInfo, nil)))
	if err != nil {
		return err
	}
	defer session.Close()
	// Fencing the previous instance aborts its transaction, whose pending offsets would otherwise delay the first poll until its timeout.
	if _, _, err := session.Client().ProducerID(ctx); err != nil {
		return err
	}
	for n := 0; ; n++ {
		fetches := session.PollRecords(ctx, 50)
		var lostSession *kgo.ErrGroupSession // the consumer joins again
		if err := fetches.Err(); errors.Is(err, kerr.FencedInstanceID) || err != nil && !kerr.IsRetriable(err) && !errors.As(err, &lostSession) {
			return err
		}
		if err := session.Begin(); err != nil {
			return err
		}
		var outputs []*kgo.Record
		for r := range fetches.RecordsAll() {
			outputs = append(outputs, &kgo.Record{Topic: "output", Key: r.Key, Value: r.Value})
		}
		sendErr := session.ProduceSync(ctx, outputs...).FirstErr()
		if _, err := session.End(ctx, kgo.TransactionEndTry(sendErr == nil && n%5 != 0)); err != nil { // an abort rewinds
			return errors.Join(sendErr, err)
		}
	}
}

func copyWithSarama(ctx context.Context, brokers []string) error {
	sarama.Logger = log.Default()
	config := saramaConfig()
	config.Producer.Transaction.ID = "copier"
	config.Consumer.IsolationLevel, config.Consumer.Offsets.AutoCommit.Enable = sarama.ReadCommitted, false
	producer, err := sarama.NewSyncProducer(brokers, config)
	if err != nil {
		return err
	}
	group, err := sarama.NewConsumerGroup(brokers, pipelineGroup, config)
	for handler := (&saramaCopier{producer: producer}); err == nil; {
		err = group.Consume(ctx, []string{"input"}, handler)
	}
	return err
}

// saramaCopier has a transaction per record. After an abort it repeats the record, instead of rewinding.
type saramaCopier struct {
	mu           sync.Mutex // each partition has a goroutine
	producer     sarama.SyncProducer
	transactions int
}

func (*saramaCopier) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*saramaCopier) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (c *saramaCopier) ConsumeClaim(_ sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		if err := c.copy(m); err != nil {
			log.Fatal(err) // sarama would only log it
		}
	}
	return nil
}

func (c *saramaCopier) copy(m *sarama.ConsumerMessage) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		if err := c.producer.BeginTxn(); err != nil {
			return err
		}
		output := &sarama.ProducerMessage{Topic: "output", Key: sarama.ByteEncoder(m.Key), Value: sarama.ByteEncoder(m.Value)}
		if _, _, err := c.producer.SendMessage(output); err != nil {
			return err
		}
		if err := c.producer.AddMessageToTxn(m, pipelineGroup, nil); err != nil {
			return err
		}
		if c.transactions++; c.transactions%5 != 1 {
			return c.producer.CommitTxn()
		}
		if err := c.producer.AbortTxn(); err != nil {
			return err
		}
	}
}
