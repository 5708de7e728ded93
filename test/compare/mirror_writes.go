package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
)

const (
	// promotionProbes is the number of partitions that are written during a promotion, once per promptInterval.
	promotionProbes = 20
	promptInterval  = 20 * time.Millisecond
)

// newPromptSender waits for the topic, which a mirror may still be creating. The sender neither lingers nor backs off.
func (t *turn) newPromptSender(ctx context.Context) (*sender, error) {
	if _, err := t.cluster.awaitRecords(ctx, t.topic, 0); err != nil {
		return nil, err
	}
	return t.newSender(ctx, append(retryEvery(promptInterval), kgo.ProducerLinger(0))...)
}

// timeWrite returns the seconds until a record is acknowledged. It is safe for concurrent use.
func (s *sender) timeWrite(ctx context.Context, partition int) (float64, error) {
	start := time.Now()
	err := s.ProduceSync(ctx, &kgo.Record{Partition: int32(partition), Value: s.turn.values[0]}).FirstErr()
	return time.Since(start).Seconds(), err
}

// checkCount fails unless the topic has a number of records besides the first of each partition.
func (t *turn) checkCount(ctx context.Context, records int) error {
	return t.verify(ctx, tally{records: records}, tally{records: records})
}

// measureWrites sends one record at a time, and returns the p50 in milliseconds.
func (t *turn) measureWrites(ctx context.Context) (float64, error) {
	s, err := t.newPromptSender(ctx)
	if err != nil {
		return 0, err
	}
	defer s.Close()
	var times []float64
	for start := time.Now(); len(times) == 0 || time.Since(start) < t.duration; {
		took, err := s.timeWrite(ctx, len(times)%t.partitions)
		if err != nil {
			return 0, err
		}
		times = append(times, took)
	}
	return median(times) * 1000, t.checkCount(ctx, len(times))
}

func (g *mirrorRun) compareForwarding(ctx context.Context, m *mirror) {
	w, p50 := g.workloads[0], map[*cluster][]float64{}
	inTurns(ctx, g.rounds, []*cluster{m.target, m.source}, func(c *cluster) bool {
		measure := func(ctx context.Context, t *turn) error {
			took, err := t.on(c).measureWrites(ctx)
			if err == nil {
				p50[c] = append(p50[c], took)
			}
			return err
		}
		if c == m.source {
			return g.runTurn(ctx, c, w, measure)
		}
		return g.copyTurn(ctx, m, m, w, measure)
	})
	if direct, forwarded := p50[m.source], p50[m.target]; len(direct) > 0 && len(forwarded) > 0 {
		g.addOwnRow(ctx, m, metric{Name: "Write p50, directly to Kafka", Unit: "ms"}, direct...)
		g.addOwnRow(ctx, m, metric{Name: "Write p50, forwarded", Unit: "ms"}, forwarded...)
		g.addOwnRow(ctx, m, metric{Name: "Forwarded ÷ direct", Unit: "×", Max: 3}, median(forwarded)/median(direct))
	}
}

// measurePromotion leaves its topic in both clusters.
func (g *mirrorRun) measurePromotion(ctx context.Context, m *mirror) {
	limited, cancel := context.WithTimeout(ctx, 2*g.timeout)
	defer cancel()
	var pause, request float64
	topic, err := m.source.createTopic(limited, g.promoted, nil)
	if err == nil {
		err = m.follow(limited, topic, func() (err error) {
			t := &turn{workload: g.workloads[0], cluster: m.target, topic: topic, partitions: g.promoted}
			pause, request, err = m.promoteUnderLoad(limited, t)
			return err
		})
	}
	if g.succeeded(ctx, "promotion", err) {
		name := fmt.Sprintf("Promoting %d partitions: ", g.promoted)
		g.addOwnRow(ctx, m, metric{Name: name + "write pause", Unit: "s", Max: 2}, pause)
		g.addOwnRow(ctx, m, metric{Name: name + "whole request", Unit: "s"}, request)
	}
}

// promoteUnderLoad returns the seconds of the slowest write, and those of the promotion's request.
func (m *mirror) promoteUnderLoad(ctx context.Context, t *turn) (pause, request float64, err error) {
	s, err := t.newPromptSender(ctx)
	if err != nil {
		return 0, 0, err
	}
	defer s.Close()
	if err := retry(ctx, func() error {
		status, err := m.admin.Mirror(ctx, mirrorName)
		if err == nil && len(status.Topics[0].Blockers) > 0 {
			err = errors.New(status.Topics[0].Blockers[0])
		}
		return err
	}); err != nil {
		return 0, 0, err
	}
	var (
		probes   sync.WaitGroup
		promoted atomic.Bool
		times    = make([][]float64, min(promotionProbes, t.partitions))
	)
	for i := range times {
		probes.Go(func() {
			for last := false; !last; time.Sleep(promptInterval) {
				last = promoted.Load()
				took, err := s.timeWrite(ctx, (i+1)*t.partitions/len(times)-1)
				s.failure.set(err)
				times[i] = append(times[i], took)
			}
		})
	}
	start := time.Now()
	_, err = m.admin.PromoteMirror(ctx, mirrorName, client.PromoteMirrorOptions{})
	request = time.Since(start).Seconds()
	promoted.Store(true)
	probes.Wait()
	all := slices.Concat(times...)
	return slices.Max(all), request, errors.Join(err, s.failure.get(), t.checkCount(ctx, len(all)))
}
