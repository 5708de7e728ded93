package schema

import "github.com/whippetmq/whippet/internal/command"

// Context identifies the state of a partition. Clients take it from a reply and send it back with later requests.
type Context struct {
	Incarnation     uint64 `json:"incarnation"`
	OwnerGeneration uint64 `json:"owner_generation"`
	MetadataOp      uint64 `json:"metadata_op"`
}

// ContextOf returns the JSON form of a context.
func ContextOf(c command.Context) Context {
	return Context{c.Incarnation, c.OwnerGeneration, c.MetadataPosition}
}

// Command is the inverse of ContextOf. It returns the zero value for nil.
func (c *Context) Command() command.Context {
	if c == nil {
		return command.Context{}
	}
	return command.Context{Incarnation: c.Incarnation, OwnerGeneration: c.OwnerGeneration, MetadataPosition: c.MetadataOp}
}

// Place sets the context and the replicas of a partition.
func (p *Partition) Place(at command.Placement) {
	widen := func(id *uint8) uint32 { return uint32(*id) } // a []uint8 would be encoded as base64
	p.Context, p.Members, p.InSyncMembers = ContextOf(at.Context), each(at.Members, widen), each(at.InSync, widen)
}
