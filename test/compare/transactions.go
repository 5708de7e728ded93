package main

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
)

// transactionRun compares the transactions of Whippet's Kafka gateway with those of Apache Kafka.
type transactionRun struct{ gatewayRun }

// protocol is a version of KIP-890, and the client options that select it.
type protocol struct {
	name    string
	options []kgo.Opt
}

var protocols = []protocol{{"version 2", nil}, {"version 1", []kgo.Opt{kgo.MaxVersions(kversion.V3_9_0())}}}

func runTransactions(ctx context.Context, args []string) (err error) {
	g := new(transactionRun)
	if err := g.parse(flag.NewFlagSet("transactions", flag.ExitOnError), args); err != nil {
		return err
	}
	if g.workloads, err = selectWorkloads("1kb"); err != nil {
		return err
	}
	return g.compareSizes(ctx, func(ctx context.Context, clusters []*cluster, nodes int, _ samples) {
		for _, c := range clusters {
			g.warm(ctx, c)
		}
		for _, p := range protocols {
			g.compareCommits(ctx, clusters, nodes, p)
		}
		g.compareIsolation(ctx, clusters, nodes)
	})
}

// warm runs the measurements without recording them: on Kafka for the warm-up time, and on Whippet once. Kafka's JIT compiler counts calls,
// so many producers run at once, with coordinators on all nodes.
func (g *transactionRun) warm(ctx context.Context, c *cluster) {
	duration := g.duration
	if c.name == "Kafka" {
		duration = g.warmUp * time.Duration(len(c.addresses))
	}
	if g.warmUp <= 0 {
		return
	}
	err := c.withTopic(ctx, g.partitions, g.timeout+duration, func(ctx context.Context, topic string) error {
		t := &turn{g.workloads[0], c, topic, g.partitions, duration, g.megabytes * 1e6}
		var producers sync.WaitGroup
		var failure firstError
		for i := range 8 * len(c.addresses) {
			producers.Go(func() {
				_, _, err := t.runTransactions(ctx, fmt.Sprint("warm-up-", i), protocols[i%len(protocols)])
				failure.set(err)
			})
		}
		producers.Wait()
		return failure.get()
	})
	if g.succeeded(ctx, c.name+", warm-up", err) {
		g.runTurn(ctx, c, g.workloads[0], func(ctx context.Context, t *turn) error {
			_, _, err := t.measureIsolation(ctx)
			return err
		})
	}
}

func (g *transactionRun) compareCommits(ctx context.Context, clusters []*cluster, nodes int, p protocol) {
	w, rate, p50, p99 := g.workloads[0], samples{}, samples{}, samples{}
	g.inTurns(ctx, clusters, w, func(ctx context.Context, t *turn) error {
		result, sent, err := t.runTransactions(ctx, t.topic, p)
		if err == nil {
			_, err = t.readBack(ctx, sent, kgo.ReadCommitted())
		}
		if err == nil {
			rate.add(t.cluster, result.rate)
			p50.add(t.cluster, result.commits[len(result.commits)/2].Seconds()*1000)
			p99.add(t.cluster, result.commits[len(result.commits)*99/100].Seconds()*1000)
		}
		return err
	})
	g.addRow(ctx, nodes, w.name, metric{Name: "Back-to-back transactions, " + p.name, Unit: "/s", Min: 2}, rate)
	g.addRow(ctx, nodes, w.name, metric{Name: "Commit p50, " + p.name, Unit: "ms", Max: 1}, p50)
	g.addRow(ctx, nodes, w.name, metric{Name: "Commit p99, " + p.name, Unit: "ms", Max: 1}, p99)
}

func (g *transactionRun) compareIsolation(ctx context.Context, clusters []*cluster, nodes int) {
	w, committed, ratio := g.workloads[0], samples{}, samples{}
	g.inTurns(ctx, clusters, w, func(ctx context.Context, t *turn) error {
		isolated, ordinary, err := t.measureIsolation(ctx)
		if err == nil {
			committed.add(t.cluster, isolated)
			ratio.add(t.cluster, isolated/ordinary)
		}
		return err
	})
	g.addRow(ctx, nodes, w.name, metric{Name: "Consume with read_committed", Unit: "records/s"}, committed)
	g.addRow(ctx, nodes, w.name, metric{Name: "read_committed ÷ read_uncommitted", Unit: "×", Min: 0.95, Absolute: true}, ratio)
}

// newTransactionalSender connects to the coordinator and to every leader by committing the records at offset 0, which are not
// measured. The backoff is franz-go's default.
func (t *turn) newTransactionalSender(ctx context.Context, id string, p protocol) (*sender, error) {
	s, err := t.newIdleSender(append(slices.Clone(p.options), kgo.TransactionalID(id), kgo.MetadataMinAge(100*time.Millisecond))...)
	if err != nil {
		return nil, err
	}
	if err = retry(ctx, func() error { // Kafka creates its topic of transactions on first use
		_, _, err := s.ProducerID(ctx)
		return err
	}); err == nil {
		_, err = s.transact(ctx, func() { s.sendFirstRecords(ctx) })
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// transact commits what send sends. It returns the time from the last acknowledgement until the commit is confirmed.
func (s *sender) transact(ctx context.Context, send func()) (time.Duration, error) {
	if err := s.BeginTransaction(); err != nil {
		return 0, err
	}
	send()
	if err := s.flush(ctx); err != nil {
		return 0, err
	}
	start := time.Now()
	err := s.EndTransaction(ctx, kgo.TryCommit)
	return time.Since(start), err
}

// transactionTimes is the result of a producer's back-to-back transactions.
type transactionTimes struct {
	rate    float64         // transactions per second
	commits []time.Duration // sorted
}

// runTransactions commits one record after another for the duration.
func (t *turn) runTransactions(ctx context.Context, id string, p protocol) (result transactionTimes, sent tally, err error) {
	s, err := t.newTransactionalSender(ctx, id, p)
	if err != nil {
		return result, sent, err
	}
	defer s.Close()
	start := time.Now()
	for len(result.commits) == 0 || time.Since(start) < t.duration {
		took, err := s.transact(ctx, func() { s.send(ctx, nil) })
		if err != nil {
			return result, sent, err
		}
		result.commits = append(result.commits, took)
	}
	result.rate = float64(len(result.commits)) / time.Since(start).Seconds()
	slices.Sort(result.commits)
	return result, s.sent, nil
}

// readBack returns the time that a new consumer takes to get exactly what was sent.
func (t *turn) readBack(ctx context.Context, sent tally, level kgo.IsolationLevel) (time.Duration, error) {
	start := time.Now()
	got, err := t.read(ctx, sent.records, func(*kgo.Record) {}, kgo.FetchIsolationLevel(level))
	if err == nil && got != sent {
		err = fmt.Errorf("committed %+v, but the consumer got %+v", sent, got)
	}
	return time.Since(start), err
}

// measureIsolation commits 100 transactions of 1,000 records. It then reads them repeatedly, with both isolation levels in turns, and
// returns the median records per second of each.
func (t *turn) measureIsolation(ctx context.Context) (committed, uncommitted float64, err error) {
	s, err := t.newTransactionalSender(ctx, t.topic, protocols[0])
	if err != nil {
		return 0, 0, err
	}
	defer s.Close()
	for n := 0; n < 100 && s.sent.records*t.size < t.maxBytes; n++ {
		if _, err := s.transact(ctx, func() {
			for range 1000 {
				s.send(ctx, nil)
			}
		}); err != nil {
			return 0, 0, err
		}
	}
	if _, err := t.readBack(ctx, s.sent, kgo.ReadCommitted()); err != nil { // waits for the last marker
		return 0, 0, err
	}
	levels, rates := []kgo.IsolationLevel{kgo.ReadCommitted(), kgo.ReadUncommitted()}, [2][]float64{}
	for end := time.Now().Add(t.duration); len(rates[0]) == 0 || time.Now().Before(end); {
		for _, i := range []int{0, 1, 1, 0} {
			took, err := t.readBack(ctx, s.sent, levels[i])
			if err != nil {
				return 0, 0, err
			}
			rates[i] = append(rates[i], float64(s.sent.records)/took.Seconds())
		}
	}
	return median(rates[0]), median(rates[1]), nil
}
