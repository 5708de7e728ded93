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
func (q *GetScrub) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode decodes the body.
func (q *GetScrub) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *GetScrub) layout(c *coder) *coder { return c.str32(&q.Node, "node") }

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
func (q *StartScrub) Append(dst []byte) []byte { return q.layout(encoder(dst)).out }

// Decode decodes the body.
func (q *StartScrub) Decode(src []byte) error { return q.layout(decoder(q, src)).err() }

func (q *StartScrub) layout(c *coder) *coder { return c.str32(&q.Node, "node").u64(&q.Rate) }

// ScrubStatus is the reply to GetScrub and StartScrub.
//
//	refusal, nodes: records of (node and error str32, running u8, rate, verified, total, last completed, repaired and damaged u64)
type ScrubStatus struct {
	Refusal Refusal
	Nodes   []NodeScrub
}

// Append encodes the payload.
func (s *ScrubStatus) Append(dst []byte) []byte { return s.layout(encoder(dst)).out }

// Decode reads the payload.
func (s *ScrubStatus) Decode(src []byte) error { return s.layout(decoder(s, src)).err() }

func (s *ScrubStatus) layout(c *coder) *coder {
	return c.refusal(&s.Refusal).records(&s.Nodes, "nodes", func(n *NodeScrub) {
		c.str32(&n.Node, "node").str32(&n.Error, "error").bool(&n.Running)
		c.u64(&n.Rate, &n.VerifiedBytes, &n.TotalBytes, &n.LastCompleted, &n.Repaired, &n.DamagedSegments)
	})
}
