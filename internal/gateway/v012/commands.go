package v012

import "github.com/whippetmq/whippet/wire"

// The protocol versions that this package implements. 0.12.2 extends the partition entries of a topic, and 0.12.3 has paged lists.
const (
	Version0 wire.Version = 12 << 10
	Version2 wire.Version = 12<<10 | 2
	Version3 wire.Version = 12<<10 | 3
)

// Commands that protocol 0.12 adds.
const (
	CodeBindSession           wire.Code = 15
	CodeUpdateResource        wire.Code = 16
	CodeGetMetadataChanges    wire.Code = 17
	CodeGetPartitionRoute     wire.Code = 105
	CodePollMessagesDeferred  wire.Code = 106
	CodeCancelDeferredRequest wire.Code = 108
	CodeFetchMessages         wire.Code = 109
	CodeGetPartitions         wire.Code = 404 // since 0.12.3
)

// OpUpdateResource is the operation of CodeUpdateResource. Its reply starts with a result section.
const OpUpdateResource wire.Operation = 150

// Retired reports whether protocol 0.12 lacks a command of package wire. That includes Whippet's extensions, which are defined for 0.11.
func Retired(code wire.Code) bool {
	switch code {
	case wire.CodeAttachConsumerSession, wire.CodeUpdateUser, wire.CodeFlushUnsavedBuffer, wire.CodeGetPollRouting,
		wire.CodePollMessagesOnPrimary, wire.CodeGetConsumerOffsetRouting, wire.CodeUpdateStream, wire.CodePurgeStream,
		wire.CodeUpdateTopic, wire.CodePurgeTopic:
		return true
	}
	return code.Extension()
}
