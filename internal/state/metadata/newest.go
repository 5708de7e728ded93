package metadata

import "github.com/whippetmq/whippet/wire"

// posesAs is empty in a release. Upgrade tests set it with the linker's -X flag, which unlike a build tag recompiles nothing.
var posesAs string

func init() {
	if posesAs == "next" { // a future release, in which purging a stream is a new operation
		Newest++
		operations[wire.OpPurgeStream].since = Feature(Newest)
	}
}
