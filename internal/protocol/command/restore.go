package command

import "github.com/whippetmq/whippet/wire"

// RestoredLogStart is the kind of a [wire.RestoredOffset] that is not a consumer's: the messages before it are deleted.
const RestoredLogStart wire.ConsumerKind = 129
