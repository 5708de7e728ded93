package client

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/wire"
)

func TestProducerPerRequest(t *testing.T) {
	t.Parallel()
	bubble(t, 1, 3, func(t *testing.T, s *fakeCluster) {
		c, w := s.connect(0)
		defer s.close(c, w)
		for _, partitioner := range []func() Partitioner{func() Partitioner { return nil }, BalancedPartitioner, Murmur2Partitioner} {
			for want := range uint32(3) {
				p, got := c.Producer(stream, topic, WithPartitioner(partitioner())), make(chan uint32)
				if err := p.Enqueue(t.Context(), text("x"), func(conf Confirmation, _ error) { got <- conf.Partition }); err != nil {
					t.Fatal(err)
				}
				if partition := <-got; partition != want {
					t.Errorf("partition %d, want %d", partition, want)
				}
				if synctest.Wait(); p.calling || len(c.producers) > 0 {
					t.Errorf("the client keeps %d producers; goroutine: %v", len(c.producers), p.calling)
				}
			}
		}
	})
}

func TestCloseCoversProducersThatWereIdle(t *testing.T) {
	t.Parallel()
	bubble(t, 1, 1, func(t *testing.T, s *fakeCluster) {
		c, w := s.connect(0)
		defer s.close(c, w)
		idle, failed, busy := c.Producer(stream, topic), c.Producer(stream, topic), c.Producer(stream, topic, WithLinger(time.Second))
		sends(t, idle, "a", nil)
		sends(t, busy, "b", nil)
		answerSends(s, diskFull)
		if err := errors.Join(failed.Enqueue(t.Context(), text("fails"), nil), busy.Enqueue(t.Context(), text("c"), nil)); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		s.on(nil)
		if err := c.Close(); !errors.Is(err, wire.ErrCannotAppendMessage) {
			t.Errorf("close: %v", err)
		}
		sends(t, idle, "late", ErrClosed)
		wantLog(t, s, 0, "a", "b", "c")
	})
}
