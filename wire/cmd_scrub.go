package wire

// NodeScrub is the state of the scrub on one node, which verifies and repairs the node's segments.
type NodeScrub struct {
	Node string
	// Error says why the node has not answered. The other fields are then zero.
	Error string
	// Running reports whether a pass has begun and not ended.
	Running bool
	// Rate limits the running pass, in bytes per second.
	Rate uint64
	// VerifiedBytes and TotalBytes are the progress of the running pass, or the size of the last one.
	VerifiedBytes, TotalBytes uint64
	// LastCompleted is when the last pass ended, in microseconds since 1970; 0 = never.
	LastCompleted uint64
	// Repaired counts the corrupt ranges and index files that were repaired since the node started.
	Repaired uint64
	// DamagedSegments counts the segments that could not be repaired. The cluster's health lists them.
	DamagedSegments uint64
}

// GetScrub asks for the state of the scrub (9095). It needs the permission read_servers. Reply: ScrubStatus.
//
//	node str32
type GetScrub struct {
	Node string // empty = all nodes
}

// Code is CodeGetScrub.
func (*GetScrub) Code() Code { return CodeGetScrub }

// Append encodes the body.
func (q *GetScrub) Append(dst []byte) []byte { return appendStr32(dst, q.Node) }

// Decode decodes the body.
func (q *GetScrub) Decode(b []byte) error {
	r := reader{b: b}
	q.Node = r.str32("node")
	return r.err()
}

// StartScrub begins a pass, in place of one that is running (9096). It needs the permission manage_servers. Reply: ScrubStatus.
//
//	node str32, rate u64
type StartScrub struct {
	Node string // empty = all nodes
	Rate uint64 // bytes per second on each node, from 64 KiB to 1 TiB; 0 = 64 MiB
}

// Code is CodeStartScrub.
func (*StartScrub) Code() Code { return CodeStartScrub }

// Append encodes the body.
func (q *StartScrub) Append(dst []byte) []byte { return appendU64s(appendStr32(dst, q.Node), q.Rate) }

// Decode decodes the body.
func (q *StartScrub) Decode(b []byte) error {
	r := reader{b: b}
	*q = StartScrub{r.str32("node"), r.u64()}
	return r.err()
}

// ScrubStatus is the reply to GetScrub and StartScrub.
//
//	refusal, nodes: records of (node and error str32, running u8, rate, verified, total, last completed, repaired and damaged u64)
type ScrubStatus struct {
	Refusal Refusal
	Nodes   []NodeScrub
}

// Append encodes the payload.
func (s *ScrubStatus) Append(dst []byte) []byte {
	return appendRecords(s.Refusal.append(dst), s.Nodes, func(dst []byte, n *NodeScrub) []byte {
		dst = appendBool(appendStr32(appendStr32(dst, n.Node), n.Error), n.Running)
		return appendU64s(dst, n.Rate, n.VerifiedBytes, n.TotalBytes, n.LastCompleted, n.Repaired, n.DamagedSegments)
	})
}

// Decode reads the payload.
func (s *ScrubStatus) Decode(src []byte) error {
	r := reader{b: src}
	*s = ScrubStatus{r.refusal(), readRecords(&r, "nodes", func(r *reader) NodeScrub {
		return NodeScrub{r.str32("node"), r.str32("error"), r.bool(), r.u64(), r.u64(), r.u64(), r.u64(), r.u64(), r.u64()}
	})}
	return r.err()
}
