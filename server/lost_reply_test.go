package server

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// lossStep is what one client does.
type lossStep func(r *lossRig, c *client.Client) error

// lossCase is a command whose reply is lost after it has taken effect. Before the operator notices, another client runs meanwhile and
// sends five messages.
type lossCase struct {
	code    wire.Code
	variant string
	effect  command.Effect

	prepare, run, meanwhile lossStep

	call  wire.Code // between nodes; 0 = the command is forwarded to a log
	nodes int       // at least
	// unobserved says that a second execution would not show in the state, so that only the result tells that there was none.
	unobserved bool
	// survives says that run finds out the outcome, although the command is not repeatable.
	survives bool
}

func (c lossCase) isCall(req *cluster.Request) bool {
	switch {
	case c.call == 0:
		return req.Operation != wire.OpNonReplicated
	case req.Code == cluster.CodeKafkaGroup && wire.Code(binary.LittleEndian.Uint32(req.Body)) != c.code:
		return false
	}
	return req.Code == c.call
}

func lossCases() []lossCase {
	return slices.Concat(topicLosses(), accessLosses(), consumerLosses(), queueLosses(), transactionLosses(), restoreLosses(),
		clusterLosses(), mirrorLosses())
}

func TestEveryChangeHasALostReplyCase(t *testing.T) {
	reads := regexp.MustCompile(`^(Get|List|Describe|Verify|Export|Identify|Check|Login|Poll|Await)|` +
		`^(Ping|Capabilities|Ticket|ClusterStatus|AttachConsumerSession|SyncConsumerGroup|FlushUnsavedBuffer)$`)
	for _, info := range wire.Commands() {
		switch {
		case info.Legacy:
		case reads.MatchString(info.Name):
			if command.EffectOf(info.New()) != command.Read {
				t.Errorf("%s is not a read in command.EffectOf, so it would not survive a failover", info.Name)
			}
		case !slices.ContainsFunc(lossCases(), func(c lossCase) bool { return c.code == info.Code }):
			t.Errorf("%s has no case in lossCases", info.Name)
		}
	}
}

func TestLostReplyDoesNoHarm(t *testing.T) {
	t.Parallel()
	for _, test := range lossCases() {
		for _, path := range []lossPath{lostOverTCP, lostOverHTTP, lostBetweenNodes} {
			if path == lostOverHTTP && test.nodes > 0 { // the carrier has no commands for placement
				continue
			}
			t.Run(fmt.Sprintf("%v%s/%s", test.code, test.variant, path), func(t *testing.T) {
				inVirtualTime(t, func(_ *testing.T, f *fleet) { startLossRig(f, test, path).loseReply(path) })
			})
		}
	}
}

func (r *lossRig) loseReply(path lossPath) {
	t, test := r.t, r.test
	r.armed.Store(true)
	err := test.run(r, r.operator)
	r.armed.Store(false)
	if !r.lost.Load() {
		if path == lostOverHTTP && (errors.Is(err, wire.ErrInvalidCommand) || errors.Is(err, wire.ErrFeatureUnavailable)) {
			return // not offered
		}
		t.Fatalf("no reply was lost (sent with the expected effect: %t): %v", r.sent.Load(), err)
	}
	unknown := errors.Is(err, client.ErrOutcomeUnknown) || errors.Is(err, client.ErrAutoCommitLost)
	survives := test.survives || test.effect.Repeatable()
	switch {
	case unknown && path == lostOverHTTP && test.code == wire.CodeLogoutUser: // a new connection has another token
	case survives && err != nil:
		t.Errorf("it did not survive the loss: %v", err)
	case !survives && !unknown && (err != nil || test.effect == command.Once):
		t.Errorf("got %v, want an unknown outcome", err)
	}
	want := <-r.stateAtLoss
	time.Sleep(time.Second) // for a retry in the background
	if got := r.state(); got != want {
		t.Fatalf("the other client left:\n%s\nnow there is:\n%s", want, got)
	}
	if !survives && !test.unobserved {
		if err := test.run(r, r.operator); r.state() == want {
			t.Errorf("the case would not notice a second execution, which returns %v", err)
		}
	}
}

// A node that fails logs nobody out, so the cluster still knows the request, and the client learns its result.
func TestMetadataChangeSurvivesTheFailureOfItsNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		r := startLossRig(f, lossCase{nodes: 3}, lostOverTCP)
		r.leadOnFirstNode()
		operator, purged := f.connect(3), make(chan error, 1)
		r.must(operator.UpdateStream(r.ctx, "s", "s"))
		f.net.Cut(hostOf(3), clientsHost, true)
		go func() { purged <- operator.PurgeTopic(r.ctx, "s", "t") }()
		f.await("the purge", func() bool {
			topic, err := r.admin.Topic(r.ctx, "s", "t")
			return err == nil && topic.MessagesCount == 0
		})
		r.must(r.sendFive())
		want := r.state()
		f.kill(3)
		if err, got := <-purged, r.state(); err != nil || got != want {
			t.Errorf("got %v, and the state:\n%s\nwant:\n%s", err, got, want)
		}
	})
}

func errorOnly[T any](_ T, err error) error { return err }

func lossSteps(steps ...lossStep) lossStep {
	return func(r *lossRig, c *client.Client) (err error) {
		for _, step := range steps {
			err = errors.Join(err, step(r, c))
		}
		return err
	}
}

// opposites returns the cases of two commands, of which the other client uses each to undo the other.
func opposites(effect command.Effect, doCode, undoCode wire.Code, do, undo lossStep) []lossCase {
	return []lossCase{
		{code: doCode, effect: effect, run: do, meanwhile: undo},
		{code: undoCode, effect: effect, prepare: do, run: undo, meanwhile: do},
	}
}

func topicLosses() []lossCase {
	renameStream := func(from, to string) lossStep {
		return func(r *lossRig, c *client.Client) error { return c.UpdateStream(r.ctx, from, to) }
	}
	renameTopic := func(from, to string) lossStep {
		return func(r *lossRig, c *client.Client) error { return c.UpdateTopic(r.ctx, "s", from, to, nil) }
	}
	retain := func(millis string) lossStep {
		return func(r *lossRig, c *client.Client) error {
			configs := []wire.ConfigChange{{Name: "retention.ms", Value: millis}}
			return errorOnly(c.ConfigureKafkaTopic(r.ctx, wire.ConfigureKafkaTopic{Name: "s.t", Configs: configs}))
		}
	}
	trim := func(before uint64) lossStep {
		return func(r *lossRig, c *client.Client) error { return errorOnly(c.DeleteRecords(r.ctx, "s.t", 0, before)) }
	}
	send := func(size int) lossStep {
		return func(r *lossRig, c *client.Client) error {
			return errorOnly(c.Send(r.ctx, "s", "t", wire.PartitionID(0), client.Message{Payload: make([]byte, size)}))
		}
	}
	smallSegments := func(r *lossRig, c *client.Client) error {
		config := client.TopicConfig{Options: wire.Options{}.Set(wire.OptSegmentSize, wire.Uint64Value(1<<20))}
		return cmp.Or(c.DeleteTopic(r.ctx, "s", "t"), errorOnly(c.CreateTopic(r.ctx, "s", "t", config)))
	}
	const effect = command.Deduplicated
	return slices.Concat(
		opposites(effect, wire.CodeCreateStream, wire.CodeDeleteStream,
			func(r *lossRig, c *client.Client) error { return errorOnly(c.CreateStream(r.ctx, "x")) },
			func(r *lossRig, c *client.Client) error { return c.DeleteStream(r.ctx, "x") }),
		opposites(effect, wire.CodeCreateTopic, wire.CodeDeleteTopic,
			func(r *lossRig, c *client.Client) error {
				return errorOnly(c.CreateTopic(r.ctx, "s", "x", client.TopicConfig{}))
			},
			func(r *lossRig, c *client.Client) error { return c.DeleteTopic(r.ctx, "s", "x") }),
		opposites(effect, wire.CodeCreatePartitions, wire.CodeDeletePartitions,
			func(r *lossRig, c *client.Client) error { return c.CreatePartitions(r.ctx, "s", "t", 1) },
			func(r *lossRig, c *client.Client) error { return c.DeletePartitions(r.ctx, "s", "t", 1) }),
		[]lossCase{
			{code: wire.CodeUpdateStream, effect: effect, run: renameStream("s", "x"), meanwhile: renameStream("x", "s")},
			{code: wire.CodeUpdateTopic, effect: effect, run: renameTopic("t", "x"), meanwhile: renameTopic("x", "t")},
			{code: wire.CodePurgeStream, effect: effect, run: func(r *lossRig, c *client.Client) error { return c.PurgeStream(r.ctx, "s") }},
			{code: wire.CodePurgeTopic, effect: effect, run: func(r *lossRig, c *client.Client) error { return c.PurgeTopic(r.ctx, "s", "t") }},
			{code: wire.CodeDeleteSegments, effect: effect, prepare: lossSteps(smallSegments, send(1<<20), send(1)), meanwhile: send(1 << 20),
				run: func(r *lossRig, c *client.Client) error { return c.DeleteSegments(r.ctx, "s", "t", 0, 1) }},
			{code: wire.CodeSendMessages, effect: effect, run: send(1)},
			{code: wire.CodeConfigureKafkaTopic, run: retain("3600000"), meanwhile: retain("7200000")},
			{code: wire.CodeDeleteRecords, variant: " to the end", call: cluster.CodeDeleteRecords, run: trim(wire.EndOffset)},
			{code: wire.CodeDeleteRecords, effect: command.Idempotent, call: cluster.CodeDeleteRecords, run: trim(3)},
			{code: wire.CodeCreateTopic, variant: " by EnsureTopic", effect: effect, survives: true,
				run: func(r *lossRig, c *client.Client) error {
					return errorOnly(c.EnsureTopic(r.ctx, "s", "x", client.TopicConfig{}))
				}},
		})
}

func createLossUser(r *lossRig, c *client.Client) error {
	return errorOnly(c.CreateUser(r.ctx, wire.CreateUser{Username: "bob", Password: "first", Status: wire.UserActive}))
}

func accessLosses() []lossCase {
	status := func(s wire.UserStatus) lossStep {
		return func(r *lossRig, c *client.Client) error { return c.UpdateUser(r.ctx, "bob", nil, &s) }
	}
	permit := func(p *wire.Permissions) lossStep {
		return func(r *lossRig, c *client.Client) error { return c.UpdatePermissions(r.ctx, "bob", p) }
	}
	password := func(from, to string) lossStep {
		return func(r *lossRig, c *client.Client) error { return c.ChangePassword(r.ctx, "bob", from, to) }
	}
	issue := func(name string) lossStep {
		return func(r *lossRig, c *client.Client) error { return errorOnly(c.CreateToken(r.ctx, name, 0)) }
	}
	limit := func(rate float64) lossStep {
		return func(r *lossRig, c *client.Client) error {
			return c.AlterQuotas(r.ctx, wire.AlterQuotas{Changes: []wire.QuotaChange{
				{Entity: wire.QuotaEntity{{Type: "user", Name: "bob"}}, QuotaValue: wire.QuotaValue{Key: "producer_byte_rate", Value: rate}},
			}})
		}
	}
	grant := wire.CreateACLs{ACLs: []wire.ACL{
		{ResourceType: "TOPIC", PatternType: "LITERAL", Name: "s.t", Principal: "User:*", Host: "*", Operation: "READ", Permission: "ALLOW"},
	}}
	const effect = command.Deduplicated
	return slices.Concat(
		opposites(effect, wire.CodeCreateUser, wire.CodeDeleteUser, createLossUser,
			func(r *lossRig, c *client.Client) error { return c.DeleteUser(r.ctx, "bob") }),
		opposites(effect, wire.CodeCreatePersonalAccessToken, wire.CodeDeletePersonalAccessToken,
			func(r *lossRig, c *client.Client) error {
				if _, err := c.CreateToken(r.ctx, "token", 0); !errors.Is(err, wire.ErrRequestAlreadyApplied) { // the secret is told only once
					return err
				}
				return nil
			},
			func(r *lossRig, c *client.Client) error { return c.DeleteToken(r.ctx, "token") }),
		opposites(command.Once, wire.CodeCreateACLs, wire.CodeDeleteACLs,
			func(r *lossRig, c *client.Client) error { return errorOnly(c.CreateACLs(r.ctx, grant)) },
			func(r *lossRig, c *client.Client) error { return errorOnly(c.DeleteACLs(r.ctx, wire.ACL{})) }),
		[]lossCase{
			{code: wire.CodeUpdateUser, effect: effect, prepare: createLossUser, run: status(wire.UserActive), meanwhile: status(wire.UserInactive)},
			{code: wire.CodeUpdatePermissions, effect: effect, prepare: createLossUser, run: permit(wire.RootPermissions()), meanwhile: permit(nil)},
			{code: wire.CodeChangePassword, effect: effect, prepare: createLossUser,
				run: password("first", "second"), meanwhile: password("second", "first")},
			{code: wire.CodeAlterQuotas, run: limit(1000), meanwhile: limit(2000)},
			{code: wire.CodeDeleteUserTokens, prepare: issue("old"), meanwhile: issue("new"),
				run: func(r *lossRig, c *client.Client) error { return errorOnly(c.DeleteTokens(r.ctx)) }},
			{code: wire.CodeLogoutUser, effect: command.Idempotent, run: func(r *lossRig, c *client.Client) error { return c.Logout(r.ctx) }},
		})
}

var lossConsumer = wire.SingleConsumer(wire.ID(7))

func consumerLosses() []lossCase {
	createGroup := func(name string) lossStep {
		return func(r *lossRig, c *client.Client) error {
			return errorOnly(c.CreateConsumerGroup(r.ctx, "s", "t", name))
		}
	}
	join := func(r *lossRig, c *client.Client) error { return c.JoinConsumerGroup(r.ctx, "s", "t", "joined") }
	commitKafka := func(r *lossRig, c *client.Client) error {
		return c.SetKafkaOffsets(r.ctx, "s", "t", "k", []wire.KafkaOffset{{Next: 1}})
	}
	seek := func(to wire.SeekTarget, value int64) lossCase {
		return lossCase{
			code: wire.CodeSeekKafkaGroup, variant: fmt.Sprint(" ", to), effect: command.Idempotent, call: cluster.CodeKafkaGroup,
			prepare: commitKafka, run: func(r *lossRig, c *client.Client) error {
				return errorOnly(c.SeekKafkaGroup(r.ctx, wire.SeekKafkaGroup{Name: "k", To: to, Value: value}))
			},
		}
	}
	return slices.Concat(
		opposites(command.Deduplicated, wire.CodeCreateConsumerGroup, wire.CodeDeleteConsumerGroup, createGroup("g"),
			func(r *lossRig, c *client.Client) error { return c.DeleteConsumerGroup(r.ctx, "s", "t", "g") }),
		opposites(command.Deduplicated, wire.CodeStoreConsumerOffset, wire.CodeDeleteConsumerOffset,
			func(r *lossRig, c *client.Client) error {
				return c.StoreConsumerOffset(r.ctx, lossConsumer, "s", "t", 0, 2)
			},
			func(r *lossRig, c *client.Client) error {
				return c.DeleteConsumerOffset(r.ctx, lossConsumer, "s", "t", 0)
			}),
		[]lossCase{
			{code: wire.CodePollMessages, call: wire.CodePollMessages, run: func(r *lossRig, c *client.Client) error {
				return errorOnly(c.Poll(r.ctx, client.PollRequest{Stream: "s", Topic: "t", Consumer: lossConsumer, AutoCommit: true}))
			}},
			{code: wire.CodeJoinConsumerGroup, effect: command.Idempotent, prepare: createGroup("joined"), run: join},
			{code: wire.CodeLeaveConsumerGroup, effect: command.Idempotent, prepare: createGroup("joined"),
				run: lossSteps(join, func(r *lossRig, c *client.Client) error {
					if err := c.LeaveConsumerGroup(r.ctx, "s", "t", "joined"); !errors.Is(err, wire.ErrConsumerGroupMemberNotFound) {
						return err
					}
					return nil // true of the new session
				})},
			{code: wire.CodeCreateConsumerGroup, variant: " by a consumer", effect: command.Deduplicated, survives: true,
				run: func(r *lossRig, c *client.Client) error {
					for _, err := range c.Consumer("s", "t", "joined", client.InGroup()).Messages(r.ctx) {
						return err
					}
					return r.ctx.Err()
				}},
			{code: wire.CodeSetKafkaOffsets, effect: command.Idempotent, call: cluster.CodeKafkaGroup, prepare: commitKafka, run: commitKafka},
			seek(wire.SeekEnd, 0),
			seek(wire.SeekShift, 1),
			{code: wire.CodeDeleteKafkaGroup, call: cluster.CodeKafkaGroup, prepare: commitKafka, meanwhile: commitKafka,
				run: func(r *lossRig, c *client.Client) error { return c.DeleteKafkaGroup(r.ctx, "s", "t", "k") }},
			{code: wire.CodeRemoveKafkaGroup, call: cluster.CodeKafkaGroup, prepare: commitKafka, meanwhile: commitKafka,
				run: func(r *lossRig, c *client.Client) error { return c.RemoveKafkaGroup(r.ctx, "k") }},
		})
}

func createLossQueue(r *lossRig, c *client.Client) error {
	return c.CreateQueue(r.ctx, "s", "t", "q", client.QueueConfig{})
}

func queueLosses() []lossCase {
	update := func(deliveries int) lossStep {
		return func(r *lossRig, c *client.Client) error {
			return c.UpdateQueue(r.ctx, "s", "t", "q", client.QueueConfig{MaxDeliveries: deliveries})
		}
	}
	receive := func(r *lossRig, c *client.Client) (err error) {
		r.deliveries, err = c.Queue("s", "t", "q").Receive(r.ctx, 1, 5*time.Second)
		return err
	}
	return append(
		opposites(command.Once, wire.CodePutQueue, wire.CodeDeleteQueue, createLossQueue,
			func(r *lossRig, c *client.Client) error { return c.DeleteQueue(r.ctx, "s", "t", "q") }),
		lossCase{code: wire.CodePutQueue, variant: " update", prepare: createLossQueue, run: update(3), meanwhile: update(4)},
		lossCase{code: wire.CodePutQueue, variant: " by a worker", effect: command.Idempotent, run: receive},
		lossCase{code: wire.CodePutQueue, variant: " by EnsureQueue", effect: command.Idempotent,
			run: func(r *lossRig, c *client.Client) error {
				return c.EnsureQueue(r.ctx, "s", "t", "q", client.QueueConfig{})
			}},
		lossCase{code: wire.CodeResetQueue, call: cluster.CodeQuery, prepare: createLossQueue, run: func(r *lossRig, c *client.Client) error {
			return c.ResetQueue(r.ctx, "s", "t", "q", wire.QueuePosition{To: wire.QueueToLatest})
		}},
		lossCase{code: wire.CodeReceiveMessages, effect: command.Read, call: cluster.CodeAcquire, prepare: createLossQueue, run: receive},
		lossCase{code: wire.CodeAcknowledgeMessages, effect: command.Idempotent, call: cluster.CodeAcknowledge, prepare: createLossQueue,
			run: lossSteps(receive, func(r *lossRig, c *client.Client) error {
				return c.Queue("s", "t", "q").Acknowledge(r.ctx, r.deliveries[0].Accept())
			})},
	)
}

func transactionLosses() []lossCase {
	start := func(r *lossRig, c *client.Client) (err error) {
		r.transactor, err = c.Transactor(r.ctx, "id")
		return err
	}
	commit := func(ctx context.Context, r *lossRig) error {
		return r.transactor.Do(ctx, func(tx *client.Tx) error {
			tx.Send("s", "t", client.Message{Payload: []byte("once")})
			return nil
		})
	}
	resolve := func(r *lossRig, _ *client.Client) error {
		ctx, cancel := context.WithTimeout(r.ctx, time.Second)
		defer cancel()
		r.cutReplies(true)
		unknown := commit(ctx, r)
		r.cutReplies(false)
		time.Sleep(time.Second) // the late reply arrives
		if committed, err := r.transactor.Resolve(r.ctx, unknown); !committed {
			return cmp.Or(err, errors.New("reported as aborted"))
		}
		return nil
	}
	leaveOpen := func(r *lossRig, _ *client.Client) error {
		p := newRawKafka(r.fleet, 1).producer("id")
		p.want("add", p.add(3, 0), nil)
		return nil
	}
	describe := func(r *lossRig, c *client.Client) error {
		details, err := c.DescribeTransaction(r.ctx, "id")
		if err == nil {
			r.open = details.Transaction
		}
		return err
	}
	const effect = command.Idempotent
	return []lossCase{
		{code: wire.CodeInitTransactor, effect: effect, call: cluster.CodeTransactorInit, prepare: start, run: start},
		{code: wire.CodeCommitTransaction, effect: effect, call: cluster.CodeTransactionEnd, prepare: start,
			run: lossSteps(start, func(r *lossRig, _ *client.Client) error { return commit(r.ctx, r) })},
		{code: wire.CodeResolveTransaction, effect: effect, call: cluster.CodeTransactionEnd, prepare: start,
			run: lossSteps(start, func(r *lossRig, _ *client.Client) error { return commit(r.ctx, r) }, resolve)},
		{code: wire.CodeDeleteTransactionalID, effect: effect, call: cluster.CodeDeleteTransactionalID, prepare: lossSteps(start, describe),
			run: func(r *lossRig, c *client.Client) error { return c.DeleteTransactionalID(r.ctx, r.open) }},
		{code: wire.CodeAbortTransaction, effect: effect, call: cluster.CodeAbortTransaction, prepare: lossSteps(leaveOpen, describe),
			run: func(r *lossRig, c *client.Client) error { return c.AbortTransaction(r.ctx, r.open) }},
	}
}

func restoreLosses() []lossCase {
	backUpAndDelete := lossSteps(createLossUser, createLossQueue, func(r *lossRig, c *client.Client) (err error) {
		r.backup, err = metadata.ReadBackup(r.running[1].Catalog().Backup())
		if polled, err := c.ExportMessages(r.ctx, wire.ExportMessages{MaxBytes: 1 << 20}); err == nil {
			r.records = polled.Records
		}
		return cmp.Or(err, c.DeleteUser(r.ctx, "bob"), c.DeleteStream(r.ctx, "s"))
	})
	topic := func(r *lossRig, c *client.Client) error {
		s, t := r.backup.Topic(wire.Name("s"), wire.Name("t"))
		return c.RestoreTopic(r.ctx, (&metadata.RestoreTopic{Stream: *s, Topic: t}).Append(nil))
	}
	const effect = command.Idempotent
	return []lossCase{
		{code: wire.CodeRestoreTopic, effect: effect, prepare: backUpAndDelete, run: topic},
		{code: wire.CodeRestoreUser, effect: effect, prepare: backUpAndDelete,
			run: func(r *lossRig, c *client.Client) error {
				return c.RestoreUser(r.ctx, (&metadata.RestoreUser{User: *r.backup.UserByID(1)}).Append(nil))
			},
			meanwhile: func(r *lossRig, c *client.Client) error {
				return c.UpdateUser(r.ctx, "bob", nil, new(wire.UserInactive))
			}},
		{code: wire.CodeRestoreQueue, effect: effect, prepare: lossSteps(backUpAndDelete, topic), run: func(r *lossRig, c *client.Client) error {
			return c.RestoreQueue(r.ctx, (&metadata.RestoreQueue{Queue: *r.backup.Queue("q")}).Append(nil))
		}},
		{code: wire.CodeRestoreQueueProgress, effect: effect, call: cluster.CodeQuery, prepare: createLossQueue,
			run: func(r *lossRig, c *client.Client) error {
				progress, err := c.ExportQueueProgress(r.ctx, wire.ExportQueueProgress{Queue: "q"})
				return cmp.Or(err, c.RestoreQueueProgress(r.ctx, wire.RestoreQueueProgress{Queue: "q", Progress: progress}))
			}},
		importLoss(),
		giveUpLoss(),
		{code: wire.CodeRestoreMessages, effect: effect, call: wire.CodeRestoreMessages, prepare: lossSteps(backUpAndDelete, topic),
			run: func(r *lossRig, c *client.Client) error {
				next, err := c.RestoreMessages(r.ctx, wire.RestoreMessages{Records: r.records})
				if err == nil && next < 5 {
					return fmt.Errorf("%d messages restored", next)
				}
				return err
			}},
	}
}

func clusterLosses() []lossCase {
	// place moves the only replica of the topic "single" to a node.
	place := func(to string) lossStep {
		return func(r *lossRig, c *client.Client) error {
			_, err := c.EnsureTopic(r.ctx, "s", "single", client.TopicConfig{ReplicationFactor: 1})
			for ; err == nil; time.Sleep(100 * time.Millisecond) {
				_, t := r.running[1].Catalog().Topic(wire.Name("s"), wire.Name("single"))
				if p := t.Partitions[0]; p.Moving() {
					continue
				} else if from := fmt.Sprint("n", p.Members[0]+1); from != to {
					err = c.MoveReplica(r.ctx, "s", "single", 0, from, to)
				} else {
					break
				}
			}
			return err
		}
	}
	transfer := func(to string) lossStep {
		return func(r *lossRig, c *client.Client) error {
			q := wire.TransferLeader{Kind: wire.TransferPartition, Stream: wire.Name("s"), Topic: wire.Name("t"), Target: to}
			return errorOnly(c.TransferLeader(r.ctx, q))
		}
	}
	killSecond := func(r *lossRig, _ *client.Client) error {
		r.kill(2)
		time.Sleep(5 * time.Second) // the others time it out
		return nil
	}
	tier := func(r *lossRig, c *client.Client) error {
		return errorOnly(c.CreateTopic(r.ctx, "s", "tiered", client.TopicConfig{Tiered: true}))
	}
	return []lossCase{
		{code: wire.CodeTransferLeader, effect: command.Idempotent, call: cluster.CodeTransfer, nodes: 3, run: transfer("n2")},
		{code: wire.CodeTransferLeader, variant: " to any", call: cluster.CodeTransfer, nodes: 3, unobserved: true, run: transfer("")},
		{code: wire.CodeMoveReplica, nodes: 3, prepare: place("n1"), run: place("n2"), meanwhile: place("n1")},
		{code: wire.CodeDiscardPartition, nodes: 3, unobserved: true, prepare: lossSteps(place("n2"), killSecond),
			run: func(r *lossRig, c *client.Client) error { return c.DiscardPartition(r.ctx, "s", "single", 0) }},
		{code: wire.CodeRecoverPartition, nodes: 3, unobserved: true, prepare: lossSteps(place("n2"), killSecond),
			run: func(r *lossRig, c *client.Client) error {
				return errorOnly(c.RecoverPartition(r.ctx, "s", "single", 0, client.RecoverOptions{Force: true}))
			}},
		{code: wire.CodeRemoveNode, effect: command.Idempotent, nodes: 4, run: func(r *lossRig, c *client.Client) error {
			err := c.RemoveNode(r.ctx, wire.RemoveNode{Name: "n4"})
			if errors.Is(err, client.ErrOutcomeUnknown) && errors.Is(err, client.ErrRefused) && strings.Contains(err.Error(), "n4") {
				return nil // it was repeated, and the node had already left
			}
			return err
		}},
		{code: wire.CodeStartScrub, call: cluster.CodeScrub, effect: command.Idempotent, run: func(r *lossRig, c *client.Client) error {
			return errorOnly(c.StartScrub(r.ctx, client.ScrubOptions{}))
		}},
		{code: wire.CodeClaimObjectStore, call: cluster.CodeClaimStore, unobserved: true, prepare: tier,
			run: func(r *lossRig, c *client.Client) error {
				return errorOnly(c.ClaimObjectStore(r.ctx, client.ClaimOptions{}))
			}},
	}
}

func mirrorLosses() []lossCase {
	source := func(r *lossRig, _ *client.Client) error {
		r.kafkaOptions(1) // a mirror uses franz-go, and needs its build tag
		r.startWhippetSource()
		return nil
	}
	settings := func(topics string) wire.MirrorSettings {
		return mirrorSettings(func(s *wire.MirrorSettings) { s.Topics = topics })
	}
	create := func(r *lossRig, c *client.Client) error { return c.CreateMirror(r.ctx, settings("none")) }
	update := func(topics string) lossStep {
		return func(r *lossRig, c *client.Client) error { return c.UpdateMirror(r.ctx, settings(topics)) }
	}
	remove := func(r *lossRig, c *client.Client) error { return c.DeleteMirror(r.ctx, "m") }
	pause := func(r *lossRig, c *client.Client) error { return c.PauseMirror(r.ctx, "m") }
	resume := func(r *lossRig, c *client.Client) error {
		return c.ResumeMirror(r.ctx, "m", client.ResumeMirrorOptions{})
	}
	idle := lossSteps(source, create)
	copying := lossSteps(source, func(r *lossRig, _ *client.Client) error {
		r.leadOnFirstNode() // a new supervisor would begin its checks again
		r.create()
		r.awaitTopic("t", func(t wire.MirrorTopic) bool { return len(t.Blockers) == 0 })
		return nil
	})
	return []lossCase{
		{code: wire.CodePutMirror, prepare: source, run: create, meanwhile: remove},
		{code: wire.CodePutMirror, variant: " update", prepare: idle, run: update("a"), meanwhile: update("b")},
		{code: wire.CodeControlMirror, variant: " delete", prepare: idle, run: remove, meanwhile: create},
		{code: wire.CodeControlMirror, variant: " pause", prepare: idle, run: pause, meanwhile: resume},
		{code: wire.CodeControlMirror, variant: " resume", prepare: lossSteps(idle, pause), run: resume, meanwhile: pause},
		{code: wire.CodeControlMirror, variant: " promote", effect: command.Idempotent, call: cluster.CodeMirrorPromote, prepare: copying,
			run: func(r *lossRig, c *client.Client) error {
				r.awaitTopic("t", func(t wire.MirrorTopic) bool { return len(t.Blockers) == 0 })
				return errorOnly(c.PromoteMirror(r.ctx, "m", client.PromoteMirrorOptions{}))
			}},
		{code: wire.CodeControlMirror, variant: " failover", effect: command.Idempotent, call: cluster.CodeMirrorPromote, prepare: copying,
			run: func(r *lossRig, c *client.Client) error { return errorOnly(c.FailOverMirror(r.ctx, "m")) }},
	}
}
