package wire

import (
	"bytes"
	"testing"
)

func TestClusterInfoEndsWithAnOptionalRegistry(t *testing.T) {
	for url, suffix := range map[string]string{"": "", "u": "\x01\x00\x00\x00u"} {
		want, decoded := append(make([]byte, 20), suffix...), ClusterInfo{SchemaRegistry: "old"}
		if got := (&ClusterInfo{SchemaRegistry: url}).Append(nil); !bytes.Equal(got, want) {
			t.Errorf("%q is encoded as %x", url, got)
		}
		if err := decoded.Decode(want); err != nil || decoded.SchemaRegistry != url {
			t.Errorf("%q is decoded as %q, %v", url, decoded.SchemaRegistry, err)
		}
		if decoded.Decode(want[:len(want)-1]) == nil {
			t.Errorf("%q: a truncated reply is accepted", url)
		}
	}
}
