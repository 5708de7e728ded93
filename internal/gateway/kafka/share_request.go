package kafka

import (
	"errors"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// maxShareMemberID is the coordinator's limit for a member id.
const maxShareMemberID = 1 << 10

type sharePartitionResult = kmsg.ShareFetchResponseTopicPartition

// shareRequest is a ShareFetch request in progress. A ShareAcknowledge request runs as one that acquires nothing.
type shareRequest struct {
	c       *conn
	access  *broker.Access
	req     *kmsg.ShareFetchRequest
	resp    *kmsg.ShareFetchResponse
	session *shareSession

	results map[sharePartition]*sharePartitionResult
	order   []sharePartition // of results
	commits []pendingCommit
}

// serveShare runs the steps that both requests have. fetch, which may be nil, overlaps with the replication of the acknowledgements.
func (c *conn) serveShare(access *broker.Access, req *kmsg.ShareFetchRequest, fetch func(*shareRequest)) *kmsg.ShareFetchResponse {
	c.carriesData.Store(true)
	resp := req.ResponseKind().(*kmsg.ShareFetchResponse)
	r := &shareRequest{c: c, access: access, req: req, resp: resp, results: map[sharePartition]*sharePartitionResult{}}
	err := r.check()
	if err == nil {
		err = r.enterSession(fetch != nil)
	}
	if resp.ErrorCode, resp.ErrorMessage = describeError(err); err != nil {
		return resp
	}
	if r.submitAcknowledgements(); req.ShareSessionEpoch == epochClosesSession {
		c.g.shareSessions.close(r.session)
	} else if fetch != nil {
		fetch(r)
	}
	r.awaitCommits()
	r.completeResponse()
	return resp
}

func (r *shareRequest) check() error {
	req := r.req
	switch err := checkShareGroup(r.access, acl.Read, stringOf(req.GroupID)); {
	case err != nil:
		return err
	case stringOf(req.MemberID) == "" || len(*req.MemberID) > maxShareMemberID:
		return errorf(codeInvalidRequest, "a member id must have 1 to 1,024 bytes")
	case req.ShareAcquireMode != acquireWholeBatches && req.ShareAcquireMode != acquireUpToLimit:
		return errorf(codeInvalidRequest, "acquire mode %d is not supported", req.ShareAcquireMode)
	case req.IsRenewAck && req.MaxWaitMillis|req.MinBytes|req.MaxBytes|req.MaxRecords != 0:
		return errorf(codeInvalidRequest, "a fetch that renews locks cannot ask for records or wait")
	}
	return nil
}

// enterSession opens or continues the member's session. Only a fetch can open it or change its partitions.
func (r *shareRequest) enterSession(fetches bool) (err error) {
	sessions, epoch := r.c.g.shareSessions, r.req.ShareSessionEpoch
	member := shareMember{r.c.client.User(), *r.req.GroupID, *r.req.MemberID}
	var named, forgotten []sharePartition
	acknowledges := false
	for _, t := range r.req.Topics {
		for _, p := range t.Partitions {
			named, acknowledges = append(named, sharePartition{t.TopicID, p.Partition}), acknowledges || len(p.AcknowledgementBatches) > 0
		}
	}
	for _, t := range r.req.ForgottenTopicsData {
		for _, index := range t.Partitions {
			forgotten = append(forgotten, sharePartition{t.TopicID, index})
		}
	}
	switch {
	case epoch != epochOpensSession:
		r.session, err = sessions.resume(member, epoch)
	case !fetches:
		err = errShareSessionEpoch
	case acknowledges:
		err = errorf(codeInvalidRequest, "the first request of a share session cannot have acknowledgements")
	default:
		r.c.ownsShareSessions = true
		r.session, err = sessions.open(member, r.c)
	}
	if err == nil && fetches && epoch != epochClosesSession {
		if err = sessions.update(r.session, r.access.Catalog, named, forgotten); err != nil {
			sessions.close(r.session)
		}
	}
	return err
}

// partition authorizes reading a partition that this node must lead. If another node does, it names that one in the response.
func (r *shareRequest) partition(p sharePartition) (broker.KafkaPartition, error) {
	asked := kmsg.FetchRequestTopicPartition{Partition: p.index}
	part, err := r.c.fetchedPartition(r.access, fetchByIDSince, string(p.topic[:]), &asked)
	if !errors.Is(err, wire.ErrTransientNotAccepted) {
		return part, err
	}
	if node, epoch, ok := r.c.otherLeader(part); ok {
		r.result(p).CurrentLeader = kmsg.ShareFetchResponseTopicPartitionCurrentLeader{LeaderID: node.ID, LeaderEpoch: epoch}
		if !slices.ContainsFunc(r.resp.NodeEndpoints, func(e kmsg.ShareFetchResponseNodeEndpoint) bool { return e.NodeID == node.ID }) {
			r.resp.NodeEndpoints = append(r.resp.NodeEndpoints,
				kmsg.ShareFetchResponseNodeEndpoint{NodeID: node.ID, Host: node.Host, Port: node.Port, Rack: nullIfEmpty(node.Rack)})
		}
	}
	return part, err
}

// result returns the entry of a partition, and adds it to the response if necessary.
func (r *shareRequest) result(p sharePartition) *sharePartitionResult {
	result := r.results[p]
	if result == nil {
		result = &sharePartitionResult{Partition: p.index, Records: []byte{}}
		result.CurrentLeader.LeaderID, result.CurrentLeader.LeaderEpoch = -1, -1
		r.results[p], r.order = result, append(r.order, p)
	}
	return result
}

// lockMillis returns the lock duration of a queue, or the default for nil: a group has no queue before its first successful fetch.
func lockMillis(q *metadata.Queue) int32 {
	if q != nil {
		return int32(q.Settings.LockDuration.Milliseconds())
	}
	millis, _ := strconv.Atoi(q.EffectiveConfigs()[wire.QueueLockDuration])
	return int32(millis)
}

// completeResponse lists each topic once, because the Java client keys them by id.
func (r *shareRequest) completeResponse() {
	r.resp.AcquisitionLockTimeoutMillis = lockMillis(r.access.Catalog.Queue(r.session.group))
	positions := map[[16]byte]int{}
	for _, p := range r.order {
		if _, listed := positions[p.topic]; !listed {
			positions[p.topic], r.resp.Topics = len(r.resp.Topics), append(r.resp.Topics, kmsg.ShareFetchResponseTopic{TopicID: p.topic})
		}
		t := &r.resp.Topics[positions[p.topic]]
		t.Partitions = append(t.Partitions, *r.results[p])
	}
}
