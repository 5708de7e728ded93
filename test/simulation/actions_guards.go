package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

// guardRows are actions whose effect a client tries to undo.
var guardRows = []row{
	{name: "rename topic", run: renameTopic, sometimes: []string{"denied"}},
	{name: "revoke all tokens", run: revokeAllTokens},
}

// addGuards has its own random numbers, so that it leaves the rest of a seed's plan as it is.
func addGuards(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, 0x6775617264))
	for _, r := range guardRows {
		if oneIn(rng, 5) {
			s := generateStep(rng, p, r, nil)
			s.Stays, s.PeersDown = false, 0
			p.Steps = append(p.Steps, s)
		}
	}
}

// renameTopic changes the Kafka name of a topic of its own in all three ways, while a client asks for the automatic creation of each
// former name. The topic has no partitions, because the model would not know when a fault destroys them.
func renameTopic(s *step) bool {
	first, began, denied := fmt.Sprint("renamed", s.Seed), s.now(), oneIn(s.rng, 3)
	second := first + "x"
	if s.operate("create "+first, func(ctx context.Context, c *client.Client) error {
		_, err := c.EnsureTopic(ctx, first, "a", client.TopicConfig{Partitions: client.NoPartitions})
		if err == nil && denied {
			_, err = c.CreateACLs(ctx, wire.CreateACLs{ACLs: []wire.ACL{{
				ResourceType: "TOPIC", PatternType: "PREFIXED", Name: first, Principal: "User:nobody", Host: "*", Operation: "READ", Permission: "DENY",
			}}})
		}
		return err
	}) != nil {
		return false
	}
	var former []string
	rename := func(from string, command func(context.Context, *client.Client) error) bool {
		if s.operate("rename "+from, command) != nil {
			return false
		}
		former = append(former, from)
		s.autoCreate(s.node, former)
		return true
	}
	s.afterRecovery(func() {
		for _, n := range s.reachable() {
			s.autoCreate(n, former)
		}
		for _, name := range former {
			if nil == s.operate("find "+name, func(ctx context.Context, c *client.Client) error {
				_, err := c.KafkaTopic(ctx, name)
				return err
			}) {
				s.history.FormerNameCreated(name, began)
			}
		}
	})
	if !rename(first+".a", func(ctx context.Context, c *client.Client) error { return c.UpdateTopic(ctx, first, "a", "b", nil) }) ||
		!rename(first+".b", func(ctx context.Context, c *client.Client) error { return c.UpdateStream(ctx, first, second) }) {
		return false
	}
	pin := wire.Options{{Key: metadata.OptKafkaName, Value: wire.StringValue("pinned-" + first)}} // outside the deny's prefix
	pinned := rename(second+".b", func(ctx context.Context, c *client.Client) error { return c.UpdateTopic(ctx, second, "b", "b", pin) })
	if denied && pinned {
		s.history.DenyLifted(second+".b", began)
	} else if denied {
		s.saw("denied")
	}
	return true
}

// autoCreate asks a node for topics as a producer does. The answer proves nothing, because a lagging node still has the old names.
func (s *step) autoCreate(via *node, names []string) {
	req := &kmsg.MetadataRequest{AllowAutoTopicCreation: true}
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	_ = s.callKafka(s.ctx, "producer", "ask for former names", func(ctx context.Context) error {
		c := s.newSeedClient(s.dialer(clientHost), via, kgo.WithContext(ctx))
		defer c.Close()
		_, err := req.RequestWith(ctx, c.SeedBrokers()[0])
		return err
	})
}

// revokeAllTokens deletes the tokens of a user while the holder of one creates more.
func revokeAllTokens(s *step) bool {
	name, began := fmt.Sprint("holder", s.Seed), s.now()
	var secrets []string
	create := func(c *client.Client) bool {
		return nil == s.call(s.ctx, name, "create a token", connected(c, func(ctx context.Context, c *client.Client) error {
			secret, err := c.CreateToken(ctx, fmt.Sprint("token", len(secrets)), 0)
			if err == nil {
				secrets = append(secrets, secret)
			}
			return err
		}))
	}
	owner := s.newClientWith(s.reachable(), client.WithCredentials(name, name))
	defer s.closeClient(owner)
	if s.createUser(name) != nil || !create(owner) {
		return false
	}
	tokens, leaked := model.Credential{Name: "a token of " + name, Created: s.since(began)}, client.WithToken(secrets[0])
	holder, headStart := s.newClientWith([]*node{s.node}, leaked), upTo(s.rng, 10*time.Millisecond)
	defer s.closeClient(holder)
	create(holder)
	var creating sync.WaitGroup
	revoked := s.revoke(tokens, leaked, func(ctx context.Context, c *client.Client) error {
		creating.Go(func() {
			for range 20 {
				if !create(holder) {
					return
				}
			}
		})
		sleep(ctx, headStart)
		_, err := c.DeleteUserTokens(ctx, name)
		return err
	})
	if creating.Wait(); revoked {
		tokens.Revoked = model.Acknowledged
		s.afterRecovery(func() { s.tryLogins(tokens, client.WithToken(secrets[len(secrets)-1])) })
	}
	return revoked
}
