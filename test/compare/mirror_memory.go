package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"
)

// maxTopicPartitions is the most that Whippet creates in one request.
const maxTopicPartitions = 1000

// memoryPeak has the highest samples of any node.
type memoryPeak struct {
	account  float64 // the used fraction of the account "mirror"
	resident float64 // bytes
}

func (p *memoryPeak) sample(ctx context.Context, address string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/metrics", nil)
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+metricsToken)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	var used, limit, resident float64
	for series, value := range map[string]*float64{
		`whippet_memory_used_bytes{account="mirror"}`: &used, `whippet_memory_limit_bytes{account="mirror"}`: &limit,
		"process_resident_memory_bytes": &resident,
	} {
		_, rest, _ := strings.Cut(string(page), "\n"+series+" ")
		if _, err := fmt.Sscan(rest, value); err != nil {
			return fmt.Errorf("the metrics (%s) lack %s: %w", resp.Status, series, err)
		}
	}
	p.account, p.resident = max(p.account, used/limit), max(p.resident, resident)
	return nil
}

// watchMemory samples the nodes once a second while work runs, and once after it.
func (c *cluster) watchMemory(ctx context.Context, work func() error) (peak memoryPeak, err error) {
	var failure firstError
	done := make(chan error)
	go func() { done <- work() }()
	for tick, running := time.Tick(time.Second), true; running; {
		select {
		case <-tick:
		case err = <-done:
			running = false
		}
		for _, address := range c.http {
			failure.set(peak.sample(ctx, address))
		}
	}
	return peak, errors.Join(err, failure.get())
}

// measureHang mirrors a Whippet node with many partitions, and suspends it while producers write through the mirror.
func (g *mirrorRun) measureHang(ctx context.Context, nodes int) error {
	m, err := g.startMirror(ctx, nodes, func(dir string) (*cluster, error) { return newWhippetCluster(ctx, g.program, dir, "", 1) })
	if err != nil {
		return err
	}
	defer m.stop(g.profiles != "")
	ctx, cancel := context.WithTimeout(ctx, 4*g.timeout+g.hang)
	defer cancel()
	var writers []*sender // to the target
	for left := g.hung; left > 0; left -= maxTopicPartitions {
		t := &turn{workload: g.workloads[0], cluster: m.source, partitions: min(left, maxTopicPartitions)}
		t.maxBytes = g.megabytes * 1e6 / g.hung * t.partitions
		if err := t.createFilledTopic(ctx); err != nil {
			return err
		}
		s, err := t.on(m.target).newIdleSender()
		if err != nil {
			return err
		}
		defer s.Close()
		writers = append(writers, s)
	}
	watch := func(phase string, work func() error) error {
		peak, err := m.target.watchMemory(ctx, work)
		if err != nil {
			return fmt.Errorf("%s: %w", phase, err)
		}
		name := fmt.Sprintf("%d partitions, %s: ", g.hung, phase)
		g.addOwnRow(ctx, m, metric{Name: name + "peak of the mirror account", Unit: "%", Max: 100}, peak.account*100)
		g.addOwnRow(ctx, m, metric{Name: name + "peak resident memory of a node", Unit: "MB"}, peak.resident/1e6)
		return nil
	}
	return m.follow(ctx, ".*", func() error {
		if err := watch("first copy", func() error { return m.awaitCopies(ctx, writers) }); err != nil {
			return err
		}
		return watch("hang and recovery", func() error { return m.writeThroughHang(ctx, writers, g.hang) })
	})
}

// createFilledTopic sets t.topic.
func (t *turn) createFilledTopic(ctx context.Context) (err error) {
	if t.topic, err = t.cluster.createTopic(ctx, t.partitions, nil); err != nil {
		return err
	}
	s, err := t.newSender(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	return s.fill(ctx)
}

func (m *mirror) awaitCopies(ctx context.Context, writers []*sender) error {
	for _, s := range writers {
		records, err := m.source.countRecords(ctx, s.turn.topic)
		if err != nil {
			return err
		}
		if _, err := m.target.awaitRecords(ctx, s.turn.topic, records); err != nil {
			return err
		}
	}
	return nil
}

// writeThroughHang fills each topic a second time, while the source hangs at first.
func (m *mirror) writeThroughHang(ctx context.Context, writers []*sender, hang time.Duration) error {
	source := m.source.processes[0]
	if err := source.suspend(ctx); err != nil {
		return err
	}
	var running sync.WaitGroup
	var failure firstError
	for _, s := range writers {
		running.Go(func() {
			failure.set(s.fill(ctx))
			failure.set(s.turn.checkCount(ctx, 2*s.sent.records))
		})
	}
	select {
	case <-time.After(hang):
	case <-ctx.Done():
	}
	failure.set(source.resume(ctx))
	running.Wait()
	return failure.get()
}
