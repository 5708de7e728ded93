package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	lostObjectRow = "lost offloaded object"
	objectGivenUp = "gave it up"
)

// addLostObject has its own random numbers, so that it leaves the rest of a seed's plan as it is.
func addLostObject(p *Plan, topic int) {
	if rng := rand.New(rand.NewPCG(p.Seed, 0x6c6f7374)); oneIn(rng, 3) {
		p.Steps = append(p.Steps, Step{Row: lostObjectRow, Target: Primary, Topic: topic, Seed: rng.Uint32()})
	}
}

// loseOffloadedObject takes effect after the history has been checked, so the loss excuses nothing.
func loseOffloadedObject(s *step) bool {
	return s.topic.tiering != nil && !s.topic.mirrored() && s.bucket.objectLoss.CompareAndSwap(nil, s)
}

// giveUpLostObject destroys an object, which the operator gives up while a node restarts. Every reader must then get exactly the other
// messages, and the alert must end.
func (s *step) giveUpLostObject() {
	p := s.topic.partition(0)
	c := s.newClient(s.reachable()...)
	defer s.closeClient(c)
	var status wire.TieredPartition
	if s.history.MayFail(p) || s.describeLocal(c, p, &status) != "" {
		return
	}
	want, err := s.pollAll(c, p)
	lost, found := s.pickObject(p, status.Start)
	if err != nil || !found {
		return
	}
	destroy := s.destroyerOf(s.bucket.nameOf(lost))
	if !s.giveUp(p, lost, destroy) {
		return
	}
	want = slices.DeleteFunc(want, func(r model.Record) bool { return lost.Base <= r.Offset && r.Offset < lost.Next })
	compare := func(reader string, got []model.Record, err error) {
		s.await(offloadLimit, func() string { return s.describeLocal(c, p, &status) }) // retention goes on
		expired := func(r model.Record) bool { return r.Offset < status.Start }
		got, want = slices.DeleteFunc(got, expired), slices.DeleteFunc(want, expired)
		if status.Start < status.End && (err != nil || !slices.Equal(got, want)) {
			s.fail(model.NoLoss, "%v without %v: %s reads %v (%v) instead of %v", p, lost, reader, got, err, want)
		}
	}
	got, err := s.pollAll(c, p)
	compare("the Go client", got, err)
	got, err = s.fetchCommitted(p, status.End)
	compare("a Kafka consumer", got, err)
	s.insist("wait for the end of the alert", func(ctx context.Context, c *client.Client) error {
		store, err := c.ObjectStore(ctx)
		if err == nil && store.MissingObjects > 0 && !slices.ContainsFunc(s.partitions(), s.history.MayFail) {
			return fmt.Errorf("%d objects are missing", store.MissingObjects)
		}
		return err
	})
	destroy()
	if plan, why := s.planRebuild(); why == "" && s.history.Intact(model.Metadata.Topic) {
		got = nil
		s.rebuild(plan, s.rng, []model.Partition{p}, 0, func(r model.Read) { got = append(got, r.Records...) })
		compare("a rebuilt cluster", got, nil)
	}
	s.saw(objectGivenUp)
}

func (s *step) pickObject(p model.Partition, start uint64) (tier.Name, bool) {
	for m := range s.storedManifests(p) {
		if objects := m.Objects[m.Find(start):]; len(objects) > 0 {
			return m.Name(m.group, pick(s.rng, objects...)), true
		}
	}
	return tier.Name{}, false
}

// destroyerOf returns a function that deletes or corrupts an object. It can be repeated, since a late upload may bring the object back.
func (s *step) destroyerOf(name string) func() {
	content := slices.Clone(s.bucket.Content(name))
	if len(content) == 0 || oneIn(s.rng, 2) {
		return func() { s.bucket.Lose(name) }
	}
	content[s.rng.IntN(len(content))] ^= 1
	return func() { s.bucket.Restore(name, content) }
}

// giveUp follows the manual until a verification finds nothing, and then waits for the restarted node.
func (s *step) giveUp(p model.Partition, lost tier.Name, destroy func()) bool {
	var restart sync.WaitGroup
	staying := slices.DeleteFunc(s.members(), func(n *node) bool { return n.leaving.Load() })
	if len(staying) == 0 {
		return false
	}
	victim, after := pick(s.rng, staying...), upTo(s.rng, 500*time.Millisecond)
	restart.Go(func() {
		sleep(s.ctx, after)
		victim.kill()()
	})
	var o client.GiveUpOptions
	done := s.insist("give up "+lost.String(), func(ctx context.Context, c *client.Client) error {
		destroy()
		v, err := c.VerifyTier(ctx, stream, p.Topic, p.ID, client.VerifyTierOptions{From: lost.Base, Deep: true})
		if err != nil || len(v.Problems) == 0 {
			return err
		}
		err = c.GiveUpObject(ctx, stream, p.Topic, p.ID, v.Problems[0].Object, o)
		o.Force = o.Force || err != nil && strings.Contains(err.Error(), "--force")
		return err
	})
	restart.Wait()
	c := s.newClientWith([]*node{victim}, client.WithRouting(false))
	defer s.closeClient(c)
	if why := s.await(offloadLimit, func() string { return s.describeLocal(c, p, new(wire.TieredPartition)) }); why != "" {
		s.fail(model.ActionsEnd, "%v is unavailable through %s after its restart: %s", p, victim.name, why)
	}
	return done && s.ctx.Err() == nil
}

func (s *step) pollAll(c *client.Client, p model.Partition) (records []model.Record, _ error) {
	for from, more := uint64(0), true; more; {
		r, err := s.poll(s.ctx, c, lostObjectRow, p, from, 1000)
		if err != nil {
			return records, err
		}
		records = append(records, r.Records...)
		from, more = next(r)
	}
	return records, nil
}

func (s *step) fetchCommitted(p model.Partition, end uint64) (records []model.Record, _ error) {
	ctx, cancel := context.WithTimeout(s.ctx, time.Minute)
	defer cancel()
	from := map[string]map[int32]kgo.Offset{s.topic.kafkaName(): {int32(p.ID): kgo.NewOffset().AtStart()}}
	c := s.newKafkaClient(kgo.ConsumePartitions(from), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	defer c.Close()
	for at := uint64(0); at < end && ctx.Err() == nil; {
		for _, r := range c.PollFetches(ctx).Records() {
			if at = uint64(r.Offset) + 1; !r.Attrs.IsControl() {
				records = append(records, s.kafkaRecord(s.topic, r))
			}
		}
	}
	return records, ctx.Err()
}
