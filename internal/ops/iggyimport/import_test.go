package iggyimport

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

func inEachProtocol(t *testing.T, f func(*testing.T, wire.Version)) {
	for _, v := range []wire.Version{wire.CurrentVersion, v012.Version0, v012.Version2, v012.Version3} {
		virtualtime.Run(t, v.String(), func(t *testing.T) { f(t, v) })
	}
}

func TestImport(t *testing.T) {
	virtualtime.Prefer(t, func(t *testing.T) {
		m, ctx := newMove(t), t.Context()
		original, empty := m.from.content(), m.to.content()
		m.DryRun = true
		if r := m.final(); r.Streams != 2 || r.Topics != 2 || r.Partitions != 4 || r.Groups != 2 || r.Offsets != 2 || r.Users != 3 ||
			r.Progress != (Progress{Remaining: gapSize + 301}) {
			t.Errorf("dry run: %+v", r)
		}
		m.to.expectContent(empty)

		m.DryRun, m.Final = false, false
		if r := m.pass("65536 offsets of partition 0"); r.Messages != 301 || r.Remaining != 0 {
			t.Errorf("first pass: %+v", r)
		}
		if must(m.to.Topic(ctx, "shop", "orders")).MaxTopicSize != wire.Unlimited {
			t.Error("retention is enabled before the offsets are copied")
		}
		m.final()
		m.from.expectContent(original)
		m.to.expectContent(original)
		if !m.to.accepts(client.Credentials{Username: "alice", Password: alicePassword}) || !m.to.accepts(client.Credentials{Token: m.token}) {
			t.Error("a supplied secret does not work")
		}
		if want, got := must(m.from.Tokens(ctx)), must(m.to.Tokens(ctx)); !slices.Equal(want, got) {
			t.Errorf("tokens %v, want %v", got, want)
		}
	})
}

func TestInterruptedImportResumes(t *testing.T) {
	t.Parallel()
	inEachProtocol(t, func(t *testing.T, v wire.Version) {
		m, ctx := newMoveBetween(startSide(t, 3), startSide(t, 3)), t.Context()
		m.protocol = v
		m.from.send(2, 2500, 1000) // several polls cut this batch
		m.from.restore(2, nil, wire.RestoredOffset{Kind: command.RestoredLogStart, Offset: 7})
		interrupted, interrupt := context.WithCancel(ctx)
		defer interrupt()
		m.OnProgress = func(p Progress) {
			if p.Messages > 301 {
				interrupt()
			}
		}
		if _, err := Run(interrupted, m.to.Client, m.Options); !errors.Is(err, context.Canceled) {
			t.Fatalf("interrupted pass: %v", err)
		}
		if r := m.pass(); r.Messages == 0 || r.Messages >= 2493 {
			t.Errorf("the second pass copied %d messages, want only the remainder", r.Messages)
		}

		m.from.leaveGap()
		m.from.send(0, 5, 10)
		check(m.from.UpdateTopic(ctx, "shop", "orders", "orders", wire.Options{{Key: wire.OptMessageExpiry, Value: wire.Uint64Value(1e12)}}))
		check(m.from.UpdatePermissions(ctx, "bob", nil))
		for range 2 {
			check(m.from.DeleteConsumerGroup(ctx, "shop", "orders", "old"))
			must(m.from.CreateConsumerGroup(ctx, "shop", "orders", "old"))
		}
		m.final()
		m.to.expectContent(m.from.content())
	})
}

func TestExternalGroupsNeedNoSupplement(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		m, ctx := newMove(t), t.Context()
		m.protocol = v012.Version2
		g := must(m.from.CreateConsumerGroup(ctx, "shop", "orders", "kafka.cg.reports"))
		byName := wire.Consumer{Kind: wire.ConsumerExternalGroup, ID: wire.Name(g.Name)}
		byID := wire.Consumer{Kind: wire.ConsumerExternalGroup, ID: wire.ID(g.ID)}
		want := []uint64{0, 4711, 0} // the second is beyond the end, and the third in an empty partition
		for partition, offset := range want {
			check(m.from.StoreConsumerOffset(ctx, byName, "shop", "orders", uint32(partition), offset))
		}
		m.final(`to the Kafka group "reports"`)
		m.to.expectContent(m.from.content())
		for partition, offset := range want {
			for _, who := range []wire.Consumer{byName, byID} {
				if got := must(m.to.ConsumerOffset(ctx, who, "shop", "orders", uint32(partition))).StoredOffset; got != offset {
					t.Errorf("%s has the offset %d in partition %d, want %d", consumerItem(who), got, partition, offset)
				}
			}
		}
	})
}

func TestListsOfSeveralPages(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		m := newMove(t)
		m.protocol, m.DryRun = v012.Version3, true
		for i := range 1000 {
			must(m.from.CreateStream(t.Context(), fmt.Sprint("stream-", i)))
		}
		if r := m.final(); r.Streams != 1002 || r.Topics != 2 || r.Groups != 2 || r.Users != 3 {
			t.Errorf("got %+v", r)
		}
		for page, want := range map[string]string{
			"\x09\x01\x07\x00\x00\x00\x00\x00\x00\x00" + "\x00\x00\x00\x00": "repeats a page", // the cursor after id 7, and no entries
			"\x00" + "\x01\x00\x00\x00":                                     "number of entries",
		} {
			m.intercept = func(h wire.RequestHeader, _ []byte) []byte {
				if h.Code != wire.CodeGetStreams {
					return nil
				}
				return wire.AppendReply(nil, h.Reply(), []byte(page))
			}
			m.fails(want)
		}
	})
}

func TestSourceFailsOver(t *testing.T) {
	t.Parallel()
	inEachProtocol(t, func(t *testing.T, v wire.Version) {
		m := newMoveBetween(startSide(t, 3), startSide(t, 1))
		m.protocol = v
		m.pass()
		m.from.send(2, 40, 100_000)
		want, kill := m.from.content(), sync.OnceFunc(m.from.cluster.Leader("shop.orders", 2).Kill)
		m.OnProgress = func(Progress) { kill() }
		m.final()
		m.to.expectContent(want)
	})
}

// dyingLink stops delivering at a change of the target, as if the importing process had been killed.
type dyingLink struct {
	side
	changes atomic.Int32 // that are still delivered
}

type dyingConn struct {
	net.Conn
	link *dyingLink
}

func (l *dyingLink) Dial(ctx context.Context, address string) (net.Conn, error) {
	c, err := l.cluster.Dial(ctx, address)
	return dyingConn{c, l}, err
}

func (c dyingConn) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(alicePassword)) {
		c.link.t.Error("a password was sent to the target")
	}
	var h wire.RequestHeader
	if h.Decode(b) == nil && h.Code >= wire.CodeRestoreUser && h.Code <= wire.CodeRestoreMessages {
		c.link.changes.Add(-1)
	}
	if c.link.changes.Load() < 0 {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func TestKilledAtEveryChange(t *testing.T) {
	t.Parallel()
	virtualtime.Require(t)
	for changes, completed := int32(0), false; !completed && !t.Failed(); changes++ {
		virtualtime.Test(t, func(t *testing.T) {
			m, ctx := newMove(t), t.Context()
			link := &dyingLink{side: m.to}
			link.changes.Store(changes)
			m.Final = true
			_, err := Run(ctx, must(m.to.connect(client.WithDialer(link), func(o *client.Options) { o.RequestTimeout = time.Second })), m.Options)
			if completed = err == nil; completed == (link.changes.Load() < 0) || completed && changes < 10 {
				t.Fatalf("after %d changes: %v", changes, err)
			}
			for _, n := range m.final().Notes {
				for _, name := range []string{"alice", "bob"} {
					if n.Outcome == Adjusted && n.Item == userItem(name) { // killed between its two steps
						check(m.to.UpdateUser(ctx, name, nil, new(wire.UserActive)))
					}
				}
			}
			m.to.expectContent(m.from.content())
		})
	}
}

func TestRepetitionKeepsChangesOfTheTarget(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		m, ctx := newMove(t), t.Context()
		m.final()
		m.to.commitBilling(gapSize + 200)
		check(m.to.UpdatePermissions(ctx, "alice", nil))
		check(m.to.ChangePassword(ctx, "alice", alicePassword, "another one"))
		check(m.to.UpdateUser(ctx, "bob", nil, new(wire.UserInactive)))
		check(m.to.DeleteToken(ctx, "ci"))
		check(m.to.DeleteConsumerGroup(ctx, "shop", "orders", "old"))
		check(m.to.UpdateTopic(ctx, "shop", "orders", "orders", wire.Options{{Key: wire.OptMaxTopicSize, Value: wire.Uint64Value(20 << 30)}}))
		changed := m.to.content()
		m.refused(`password of user "alice"`)
		delete(m.Supplement.Users, "alice")
		m.final("the target's is ahead", `kept user "alice"`, `kept user "bob"`, `kept token "ci"`, `kept group "old"`, "its options differ")
		m.to.expectContent(changed)
		if m.to.accepts(client.Credentials{Username: "alice", Password: alicePassword}) || m.to.accepts(client.Credentials{Token: m.token}) {
			t.Error("a revoked secret works again")
		}

		check(m.to.DeleteUser(ctx, "bob"))
		m.refused(`user "bob" was deleted on the target`)
		m.Exclude.Users = []string{"bob"}
		check(m.to.DeleteTopic(ctx, "shop", "idle"))
		m.refused(`topic "shop/idle" was deleted on the target`)
		m.Exclude.Topics = []string{"shop/idle"}

		m.from.commitBilling(gapSize + 250) // the application has gone back to the source for a while
		check(m.to.JoinConsumerGroup(ctx, "shop", "orders", "billing"))
		m.refused("has members on the target")
		check(m.to.LeaveConsumerGroup(ctx, "shop", "orders", "billing"))
		m.final()
		if got := must(m.to.ConsumerOffset(ctx, billing, "shop", "orders", 0)).StoredOffset; got != gapSize+250 {
			t.Errorf("the group is at %d", got)
		}
	})
}

func TestRefusalsChangeNothing(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	for _, c := range []struct {
		name, want string
		change     func(m *move)
	}{
		{"wrong login", "source: log in to", func(m *move) { m.Source.Login.Password = "wrong" }},
		{"weak login", "needs the global permissions", func(m *move) {
			m.Source.Login = client.Credentials{Username: "alice", Password: alicePassword}
		}},
		{"later protocol", "speaks 0.12.4", func(m *move) { m.protocol = v012.Version3 + 1 }},
		{"wrong password", `"bob" of the supplement: password`, func(m *move) { m.Supplement.Users["bob"] = Secrets{Password: "typo"} }},
		{"unknown user", "no such user", func(m *move) { m.Supplement.Users["eve"] = Secrets{Password: "secret"} }},
		{"revoked token", `token "ci"`, func(m *move) { check(m.from.DeleteToken(ctx, "ci")) }},
		{"another's token", "another user", func(m *move) { m.Supplement.Users["bob"] = Secrets{Tokens: map[string]string{"ci": m.token}} }},
		{"unknown exclusion", "not among", func(m *move) { m.Exclude.Topics = []string{"orders"} }},
		{"late exclusion", "has the excluded", func(m *move) { m.Exclude.Topics = []string{"shop/orders"} }},
		{"another source", "is not from this source", func(m *move) {
			other := newMoveBetween(startSide(m.t, 1), m.to)
			m.Options = other.Options
		}},
		{"purged", "differ at offset 0", func(m *move) { m.from.purgeAsIggy() }},
		{"purged and refilled", "differ at offset", func(m *move) {
			m.from.purgeAsIggy()
			m.from.leaveGap()
			m.from.send(0, 400, 10)
			m.from.send(1, 2, 10)
		}},
		{"resized", "were added or deleted", func(m *move) { check(m.from.CreatePartitions(ctx, "shop", "orders", 1)) }},
		{"partition recreated", "were added or deleted", func(m *move) {
			check(m.from.DeletePartitions(ctx, "shop", "orders", 1))
			check(m.from.CreatePartitions(ctx, "shop", "orders", 1))
		}},
		{"recreated", `topic "shop/idle" is not from this source`, func(m *move) {
			check(m.from.DeleteTopic(ctx, "shop", "idle"))
			must(m.from.CreateTopic(ctx, "shop", "idle", client.TopicConfig{Partitions: 1}))
		}},
		{"renamed", `is named "store"`, func(m *move) { check(m.from.UpdateStream(ctx, "shop", "store")) }},
		{"foreign stream", `stream "other" is not from`, func(m *move) { must(m.to.CreateStream(ctx, "other")) }},
		{"foreign user", `user "eve" is not from`, func(m *move) {
			must(m.to.CreateUser(ctx, wire.CreateUser{Username: "eve", Password: "secret", Status: wire.UserActive}))
		}},
		{"foreign topic", "or delete it on the target", func(m *move) {
			must(m.to.CreateTopic(ctx, "shop", "other", client.TopicConfig{Partitions: 1}))
		}},
		{"foreign message", "differ at offset 0", func(m *move) { m.to.plant(2) }},
		{"foreign message beyond the end", "differ at offset 1", func(m *move) { m.to.plant(1) }},
		{"target purged", "was purged on the target", func(m *move) { m.to.purgePending() }},
	} {
		virtualtime.Run(t, c.name, func(t *testing.T) {
			m := newMove(t)
			m.pass()
			m.from.send(2, 3, 10) // must not be copied
			c.change(m)
			m.refused(c.want)
		})
	}
}

func TestSourceChangesDuringTheFinalPass(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(side){
		`still in use: partition 1`:                   func(s side) { s.send(1, 1, 10) },
		`still in use: the offset of group "billing"`: func(s side) { s.commitBilling(gapSize + 100) },
		`still in use: user "bob"`:                    func(s side) { check(s.UpdatePermissions(s.t.Context(), "bob", nil)) },
		`differ at offset`: func(s side) {
			s.purgeAsIggy()
			s.send(2, 100, 10)
		},
	} {
		virtualtime.Run(t, want, func(t *testing.T) {
			m := newMove(t)
			m.pass()
			m.from.send(2, 30, 100_000)
			once := sync.OnceFunc(func() { change(m.from) })
			m.Final, m.OnProgress = true, func(Progress) { once() }
			m.fails(want)
			if users := must(m.to.Users(t.Context())); len(users) != 1 {
				t.Errorf("the failed pass has created users: %v", users)
			}
		})
	}
}

func TestExclusionsAndMissingSecrets(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		m, ctx := newMove(t), t.Context()
		m.Exclude = Exclusions{Streams: []string{"empty"}, Topics: []string{"shop/idle"}, Users: []string{"alice"}}
		m.Supplement = Supplement{Consumers: []wire.Consumer{wire.SingleConsumer(wire.Name("typo"))}}
		m.final(`excluded stream "empty"`, `excluded topic "shop/idle"`, `excluded user "alice"`, `password of user "bob"`, `consumer "typo"`)
		want := &wire.Permissions{Streams: []wire.StreamPermissions{
			{StreamID: shopID, Topics: []wire.TopicPermissions{{TopicID: ordersID, PollMessages: true}}},
		}}
		if bob := must(m.to.User(ctx, "bob")); bob.ID != 2 || bob.Status != wire.UserInactive || fmt.Sprint(bob.Permissions) != fmt.Sprint(want) {
			t.Errorf("got %+v with %+v", bob.User, bob.Permissions)
		}
		if len(must(m.to.Streams(ctx))) != 1 || len(must(m.to.Topics(ctx, "shop"))) != 1 || len(must(m.to.Users(ctx))) != 2 {
			t.Error("an excluded item was copied")
		}
		check(m.to.ChangePassword(ctx, "bob", "", "a new one"))
		check(m.to.UpdateUser(ctx, "bob", nil, new(wire.UserActive)))
		if !m.to.accepts(client.Credentials{Username: "bob", Password: "a new one"}) {
			t.Error("the user cannot be enabled")
		}
	})
}

// Iggy answers a read that has failed like one at the end of a partition.
func TestEmptyPollIsNotTheEnd(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		m := newMove(t)
		m.intercept = func(h wire.RequestHeader, body []byte) []byte {
			if h.Code != wire.CodePollMessages || pollOf(body).Partition.ID != 1 {
				return nil
			}
			return wire.AppendSuccess(nil, h.Reply(), &wire.PolledMessages{PartitionID: 1})
		}
		m.fails("does not return offsets 0 to 0")
		m.SkipUnreadable = true
		m.final("offsets 0 to 0 of partition 1")
		m.intercept = nil
		m.refused("differ at offset 0") // the skipped message has reappeared
	})
}

func TestMessagesAfterUnreadableOnesAreCopied(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		m := newMove(t)
		m.from.send(2, 100, 10)
		m.intercept = func(h wire.RequestHeader, body []byte) []byte {
			if h.Code != wire.CodePollMessages || pollOf(body).Partition.ID != 2 || pollOf(body).Strategy.Value > 41 {
				return nil
			}
			return wire.AppendSuccess(nil, h.Reply(), &wire.PolledMessages{PartitionID: 2, CurrentOffset: 99})
		}
		m.fails("does not return offsets 0 to 41")
		m.SkipUnreadable = true
		m.final("42 offsets of partition 2")
		m.from.restore(2, nil, wire.RestoredOffset{Kind: command.RestoredLogStart, Offset: 42})
		m.to.expectContent(m.from.content())
	})
}

func TestMessagesBetweenUnreadableOnesAreCopied(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		m := newMove(t)
		m.from.send(2, 100, 10)
		m.intercept = func(h wire.RequestHeader, body []byte) []byte {
			if h.Code != wire.CodePollMessages {
				return nil
			} else if q := pollOf(body); q.Partition.ID != 2 || q.Strategy.Value > 41 || q.Strategy.Value == 20 && q.Count == 1 {
				return nil
			}
			return wire.AppendSuccess(nil, h.Reply(), &wire.PolledMessages{PartitionID: 2, CurrentOffset: 99})
		}
		m.SkipUnreadable = true
		m.final("41 offsets of partition 2")
	})
}

func TestRetentionOvertakesTheImport(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		m := newMove(t)
		m.pass()
		for p := uint32(1); p <= 2; p++ {
			m.from.send(p, 10, 10)
			m.from.restore(p, nil, wire.RestoredOffset{Kind: command.RestoredLogStart, Offset: 10})
		}
		r := m.final("9 offsets of partition 1", "offsets 0 to 9 of partition 2")
		if ends := [2]uint64{m.to.restore(1, nil), m.to.restore(2, nil)}; r.Messages != 1 || ends != [2]uint64{11, 10} {
			t.Errorf("copied %d messages, and the partitions end at %v", r.Messages, ends)
		}
		m.from.send(2, 1, 10)
		if r := m.final(); r.Messages != 1 {
			t.Errorf("copied %d messages after the gap", r.Messages)
		}
	})
}

func TestMessageSizes(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		m := newMoveBetween(startSide(t, 1), startSide(t, 1, whippettest.WithConfig(func(c *server.Config) { c.Bus.MaxMessage = 2 << 20 })))
		m.from.send(0, 20, 1<<20) // so far above the average that a reply exceeds its limit
		m.final()
		m.to.expectContent(m.from.content())
		m.from.send(0, 1, 2<<20)
		m.refused("raise the target's message_bus.max_message_size")
	})
}

func TestEncryptedSource(t *testing.T) {
	t.Parallel()
	encrypted := whippettest.WithConfig(func(c *server.Config) {
		c.Crypt.Enabled, c.Crypt.Key = true, base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{1}, 32))
	})
	inEachProtocol(t, func(t *testing.T, v wire.Version) {
		m := newMoveBetween(startSide(t, 1, encrypted), startSide(t, 1))
		m.protocol = v
		m.refused("the source encrypts messages at rest")
		m.AllowUnencrypted = true
		m.final()
		m.to, m.AllowUnencrypted = startSide(t, 1, encrypted), false
		m.final()
		m.to.expectContent(m.from.content())
	})
}
