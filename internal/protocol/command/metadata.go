package command

import "github.com/whippetmq/whippet/wire"

// Bind attaches a connection to an existing session.
type Bind struct {
	Client  wire.U128
	Session uint64 // 0 = the session of a login whose reply was lost
	// MetadataPosition is the position that the node must have applied first.
	MetadataPosition uint64
	Secret           [32]byte
}

// UpdateResource sets and resets options of a topic, a stream or a user. Options that it does not name keep their values.
type UpdateResource struct {
	Scope wire.OptionScope
	// Scope says which identifiers are set: Stream and Topic, Stream, or User.
	Stream, Topic, User wire.Identifier
	Reset               []string
	Set                 wire.Options
}

// OptionFlags say what clients may do with an option.
type OptionFlags uint8

// Flags of options.
const (
	OptionUpdatable OptionFlags = 1 << iota
	OptionResettable
	OptionSecret
	OptionReadOnly
	OptionCritical
)

// OptionSpec describes an option of topics, streams or users.
type OptionSpec struct {
	wire.OptionSpec

	Flags OptionFlags
}
