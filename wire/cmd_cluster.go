package wire

// GetClusterMetadata requests the roster, the list of the cluster's nodes (12). Reply: Roster.
type GetClusterMetadata struct{}

// Code is CodeGetClusterMetadata.
func (*GetClusterMetadata) Code() Code { return CodeGetClusterMetadata }

// Append encodes the body.
func (*GetClusterMetadata) Append(dst []byte) []byte { return dst }

// Decode reads the body.
func (*GetClusterMetadata) Decode([]byte) error { return nil }

// NodeRole is a node's role in the metadata group.
type NodeRole uint8

// Roles.
const (
	RoleLeader   NodeRole = 0
	RoleFollower NodeRole = 1
)

// String returns the name of the role.
func (r NodeRole) String() string {
	switch r {
	case RoleLeader:
		return "leader"
	case RoleFollower:
		return "follower"
	}
	return "role(" + utoa(uint64(r)) + ")"
}

// NodeStatus is the health of a node. Iggy's clients reject a reply that contains any other value.
type NodeStatus uint8

// Statuses.
const (
	StatusHealthy     NodeStatus = 0
	StatusStarting    NodeStatus = 1
	StatusStopping    NodeStatus = 2
	StatusUnreachable NodeStatus = 3
	StatusMaintenance NodeStatus = 4
)

// String returns the name of the status.
func (s NodeStatus) String() string {
	switch s {
	case StatusHealthy:
		return "healthy"
	case StatusStarting:
		return "starting"
	case StatusStopping:
		return "stopping"
	case StatusUnreachable:
		return "unreachable"
	case StatusMaintenance:
		return "maintenance"
	}
	return "status(" + utoa(uint64(s)) + ")"
}

// Node is an entry of the roster. Port 0 means that the node
// does not offer the transport.
type Node struct {
	Name, IP                   string
	TCP, QUIC, HTTP, WebSocket uint16
	Role                       NodeRole
	Status                     NodeStatus
}

// Append encodes the node.
func (n *Node) Append(dst []byte) []byte { return n.layout(encoder(dst)).out }

func (n *Node) layout(c *coder) *coder {
	c.str32(&n.Name, "node name").str32(&n.IP, "node ip").u16(&n.TCP, &n.QUIC, &n.HTTP, &n.WebSocket)
	at := c.in.off
	c.u8(&n.Role).u8(&n.Status)
	return c.inRange(&n.Role, "node role", RoleLeader, RoleFollower, at).
		inRange(&n.Status, "node status", StatusHealthy, StatusMaintenance, at+1)
}

// nodeMinSize is the size of a node with empty texts.
const nodeMinSize = 18

// Roster is the reply to GetClusterMetadata.
type Roster struct {
	Name  string // of the cluster
	Nodes []Node // at least one
}

// Leader returns the healthy node that has the leader role, or nil.
func (p *Roster) Leader() *Node {
	for i := range p.Nodes {
		if p.Nodes[i].Role == RoleLeader && p.Nodes[i].Status == StatusHealthy {
			return &p.Nodes[i]
		}
	}
	return nil
}

// Append encodes the payload.
func (p *Roster) Append(dst []byte) []byte { return p.layout(encoder(dst)).out }

// Decode reads the payload.
func (p *Roster) Decode(src []byte) error { return p.layout(decoder(p, src)).err() }

func (p *Roster) layout(c *coder) *coder {
	return c.str32(&p.Name, "cluster name").list(&p.Nodes, "nodes", nodeMinSize, func(n *Node) { n.layout(c) })
}

// AttachmentSize is the size of an Attachment on the wire.
const AttachmentSize = 32

// Attachment identifies the session on whose behalf a data connection acts.
type Attachment struct {
	ClientID  U128
	Session   uint64
	Watermark uint64 // the metadata position that must have been applied
}

// Append encodes the 32 bytes.
func (a Attachment) Append(dst []byte) []byte { return a.layout(encoder(dst)).out }

func (a *Attachment) layout(c *coder) *coder {
	return c.u128(&a.ClientID).u64(&a.Session, &a.Watermark)
}

// AttachConsumerSession lets a data connection act for a session (14). Reply: Empty.
type AttachConsumerSession struct {
	Attachment
}

// Code is CodeAttachConsumerSession.
func (*AttachConsumerSession) Code() Code { return CodeAttachConsumerSession }

// Decode reads the body.
func (a *AttachConsumerSession) Decode(src []byte) error { return a.layout(decoder(a, src)).err() }

// Route is the reply to GetPollRouting and GetConsumerOffsetRouting.
type Route struct {
	Session Attachment // of the requesting connection
	Primary Node
}

// Append encodes the payload.
func (t *Route) Append(dst []byte) []byte { return t.layout(encoder(dst)).out }

// Decode reads the payload.
func (t *Route) Decode(src []byte) error { return t.layout(decoder(t, src)).err() }

func (t *Route) layout(c *coder) *coder {
	t.Session.layout(c)
	return t.Primary.layout(c)
}
