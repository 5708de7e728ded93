// Package side encodes the messages that replicas exchange outside raft's protocol, for recovery and snapshot transfer. They travel as
// raft messages of type MsgAppResp with a 16-byte context (magic, kind, flags, two zero bytes, nonce), and are never stepped into raft.
package side

import (
	"encoding/binary"

	"go.etcd.io/raft/v3/raftpb"
)

// Kind is the type of a message.
type Kind uint8

// The values are part of the peer protocol.
const (
	Suspect      Kind = iota + 1 // suspect replica to the leader of Term: requests a Goal
	Goal                         // the reply: the suspicion ends when the log matches up to Index
	Confirm                      // leader to voters: requests confirmation that no term above Term exists
	Confirmed                    // the reply, sent only if none is known
	Inquire                      // requests a Report
	Report                       // the reply: the sender's suspicion, and its last entry in Index and LogTerm
	CopyProgress                 // follower to leader: a snapshot download is still running; for a learner, Index is the bytes left
	CopyFailed                   // the download failed; a nonzero Index is the first index of the segment that could not be fetched
	Committed                    // voter without a leader to the other voters: the entry at Index and LogTerm is committed
	Overtaken                    // recovery election to a learner whose log is ahead of the best voter's, which ends at Index and LogTerm
)

// LogStart goes from a leader to a follower that reports a full disk. Its log starts at offset Index of purge generation Nonce.
const LogStart Kind = 32

// Reading goes from a follower to the leader of Term, and requests the commit notice that the leader may have withheld.
const Reading Kind = 33

// The verification of logs before a demotion.
const (
	Verify   Kind = iota + 20 // leader to a voter that stays: requests a scrub for the assignment whose epoch is Nonce
	Verified                  // the reply: the verdict so far in Flags, and the bytes left in Index
)

const (
	contextMagic  = "WPS1"
	contextLength = 16
)

// Message is a decoded side message.
type Message struct {
	Kind                 Kind
	Flags                uint8
	Nonce                uint64 // ties a reply to its request
	From, To             uint64
	Term, Index, LogTerm uint64
}

// Decode reports whether a raft message is a side message, and decodes it.
func Decode(m *raftpb.Message) (Message, bool) {
	c := m.GetContext()
	if m.GetType() != raftpb.MsgAppResp || len(c) != contextLength || string(c[:4]) != contextMagic {
		return Message{}, false
	}
	nonce := binary.LittleEndian.Uint64(c[8:])
	return Message{Kind(c[4]), c[5], nonce, m.GetFrom(), m.GetTo(), m.GetTerm(), m.GetIndex(), m.GetLogTerm()}, true
}

// Encode returns the raft message that carries m.
func (m Message) Encode() *raftpb.Message {
	c := append(make([]byte, 0, contextLength), contextMagic...)
	c = binary.LittleEndian.AppendUint64(append(c, byte(m.Kind), m.Flags, 0, 0), m.Nonce)
	m.Term = max(m.Term, 1) // the receiver drops messages of term 0
	return &raftpb.Message{
		Type: raftpb.MsgAppResp.Enum(), To: &m.To, From: &m.From, Term: &m.Term, Index: &m.Index, LogTerm: &m.LogTerm, Context: c,
	}
}
