package kafkadiff

import (
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/aclprobe"
)

// session plays one sequence on one server. It holds what the clients of the sequence have learned from that server.
type session struct {
	server       *server
	prefix       string // of all names, so that sessions can share the server
	began        time.Time
	awaitRestart func()

	conns   map[string]net.Conn // by user or share consumer
	user    string              // of the current step
	answer  answer              // to the current step
	aliases map[any]string      // the names under which the server's ids are compared
	sent    history[sentRequest]
	step    step
	serial  int // of the current step; it makes values unique

	topicIDs    map[string]history[[16]byte]
	producers   map[string]history[*producer]
	members     map[string]*member
	classic     classicGroup
	sharers     map[string]*shareConsumer
	shareLoaded bool // the share group has fetched since the server started
	past        past
}

func newSession(srv *server, awaitRestart func()) *session {
	return &session{
		server: srv, prefix: fmt.Sprintf("seq%d-", srv.sessions.Add(1)), began: time.Now(), awaitRestart: awaitRestart,
		conns: map[string]net.Conn{}, aliases: map[any]string{}, topicIDs: map[string]history[[16]byte]{},
		producers: map[string]history[*producer]{}, members: map[string]*member{}, sharers: map[string]*shareConsumer{},
		classic: classicGroup{joins: map[string]kmsg.JoinGroupRequest{}},
		past:    past{batches: map[string]history[[2]int32]{}, superseded: map[string]bool{}},
	}
}

// history lists the values that something has had, so that a step can use a stale one.
type history[T any] []T

// at returns the value of a number of changes ago, or else the oldest, or else zero.
func (h history[T]) at(age int) (value T) {
	if len(h) > 0 {
		value = h[max(len(h)-1-age, 0)]
	}
	return value
}

// failure is the panic that ends a session which cannot continue. It becomes the step's answer, in the field failed.
type failure string

const failed = "Failure"

func (s *session) play(q sequence) (answers []answer) {
	defer s.disconnect()
	defer func() {
		switch r := recover().(type) {
		case nil:
		case failure:
			answers = append(answers, answer{failed: string(r)})
		default:
			panic(r)
		}
	}()
	for i, st := range q {
		s.step, s.user, s.answer, s.serial = st, st.arg("user"), answer{}, i
		operations[st.op()].run(s, st)
		answers = append(answers, s.answer)
	}
	return answers
}

func (s *session) await(what string, condition func() bool) {
	if !poll(waitLimit, condition) {
		panic(failure("timed out waiting for " + what))
	}
}

func (s *session) disconnect() {
	for _, conn := range s.conns {
		_ = conn.Close()
	}
	clear(s.conns)
}

func (s *session) connection(client string) net.Conn {
	if s.conns[client] == nil {
		conn, err := s.server.dial(client)
		if err != nil {
			panic(failure(err.Error()))
		}
		s.conns[client] = conn
	}
	return s.conns[client]
}

// isTransient reports whether every client repeats the request after an error, so that applications do not see it.
func isTransient(code int16) bool {
	switch kerr.ErrorForCode(code) {
	case kerr.NotLeaderForPartition, kerr.LeaderNotAvailable, kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable,
		kerr.NotCoordinator, kerr.ConcurrentTransactions:
		return true
	}
	return false
}

func succeeded(resp kmsg.Response) bool { return len(aclprobe.Errors(resp)) == 0 }

// send repeats a request while its error is transient.
func (s *session) send(client string, req kmsg.Request) (resp kmsg.Response) {
	poll(waitLimit, func() bool {
		var err error
		if resp, err = exchange(s.connection(client), req); err != nil {
			panic(failure(fmt.Sprintf("%s: %v", kmsg.NameForKey(req.Key()), err)))
		}
		return !slices.ContainsFunc(aclprobe.Errors(resp), isTransient)
	})
	return resp
}

// query sends a request whose response is not compared.
func (s *session) query(key kmsg.Key, version int, f fields) kmsg.Response {
	return s.send("admin", request(key, version, f))
}

// ask sends a request whose response is compared.
func (s *session) ask(key kmsg.Key, version int, f fields) kmsg.Response {
	return s.apply(request(key, version, f))
}

type sentRequest struct {
	req  kmsg.Request
	step step
}

// resent is the field with the step whose request is repeated. The rules for that step apply again.
const resent = "Resent"

// change is ask for a request that may arrive again later.
func (s *session) change(key kmsg.Key, version int, f fields) kmsg.Response {
	s.sent = append(s.sent, sentRequest{request(key, version, f), s.step})
	return s.apply(s.sent.at(0).req)
}

func (s *session) resend(st step) {
	if sent := s.sent.at(st.number("age")); sent.req != nil {
		s.answer[resent] = string(sent.step)
		s.apply(sent.req)
	}
}

// apply also waits for the effects that may follow the response.
func (s *session) apply(req kmsg.Request) kmsg.Response {
	if end, ok := req.(*kmsg.EndTxnRequest); ok {
		defer s.watchMarkers(end.TransactionalID)()
	}
	resp := s.send(s.user, req)
	if succeeded(resp) {
		switch req := req.(type) {
		case *kmsg.CreateTopicsRequest:
			s.awaitMetadata()
			s.learnTopicID(req.Topics[0].Topic)
			s.observeRecreatedTopics()
		case *kmsg.DeleteTopicsRequest, *kmsg.CreatePartitionsRequest, *kmsg.AlterConfigsRequest, *kmsg.IncrementalAlterConfigsRequest,
			*kmsg.CreateACLsRequest, *kmsg.DeleteACLsRequest:
			s.awaitMetadata()
		}
	}
	s.observe(resp)
	s.noteSituation(req, resp)
	return resp
}

// awaitMetadata waits until the broker has applied all changes so far. It applies them in batches, and ACLs last in each.
func (s *session) awaitMetadata() {
	if !s.server.appliesLater {
		return
	}
	marker := fields{
		"ResourceType": kmsg.ACLResourceTypeTopic, "ResourceName": fmt.Sprint("marker-", s.prefix, s.serial), "Host": "*",
		"ResourcePatternType": kmsg.ACLResourcePatternTypeLiteral, "Principal": "User:nobody", "Operation": kmsg.ACLOperationRead,
		"PermissionType": kmsg.ACLPermissionTypeAllow,
	}
	s.query(kmsg.CreateACLs, 3, fields{"Creations": marker})
	s.await("the metadata", func() bool { return len(aclprobe.Bindings(s.query(kmsg.DescribeACLs, 3, marker))) > 0 })
}

// restart first finishes what the protocol allows a server to forget: a rebalance, and the deliveries of open share sessions.
func (s *session) restart(step) {
	s.finishRebalance()
	s.closeShareSessions()
	s.disconnect()
	s.awaitRestart()
	s.shareLoaded = false
	s.observeRecreatedTopics()
}

func (s *session) topic(st step) string { return s.prefix + st.arg("topic") }
func (s *session) group() string        { return s.prefix + "g" }

// partition returns the list of topics of a request for the step's partition.
func (s *session) partition(st step, f fields) fields {
	f["Partition"] = st.number("partition")
	return fields{"Topic": s.topic(st), "Partitions": f}
}

// partitionID is partition for the APIs that have only its number.
func (s *session) partitionID(st step) fields {
	return fields{"Topic": s.topic(st), "Partitions": st.number("partition")}
}

// inPartition are the parameters of an operation on a partition.
const inPartition = "topic=a|b partition=0|1|2 "
