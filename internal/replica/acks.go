package replica

import "go.etcd.io/raft/v3/raftpb"

// sentAck is the newest acknowledgement that a follower has sent.
//
// The leader announces a new commit index with an empty append, to which raft replies with the previous acknowledgement again. At a
// moderate load those replies are a quarter of all messages, and each wakes the leader for nothing. A leader that has missed the
// original probes after the next heartbeat; a repeated probe does not advance the commit index, so it is answered.
type sentAck struct{ term, index uint64 }

// redundant reports whether a response to storage work only repeats the acknowledgement because the commit index moved. It must see
// every response to another node.
func (a *sentAck) redundant(work, response *raftpb.Message) bool {
	if response.GetType() != raftpb.MsgAppResp || response.GetReject() {
		return false
	}
	previous := *a
	*a = sentAck{response.GetTerm(), response.GetIndex()}
	return *a == previous && work.Commit != nil && len(work.Entries) == 0
}
