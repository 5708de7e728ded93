package v012

import (
	"slices"

	"github.com/whippetmq/whippet/internal/protocol/command"
)

// SplitLogin separates the bind secret from a login body. The rest is a copy, in the layout of protocol 0.11.
func SplitLogin(body []byte) (secret [32]byte, login []byte, err error) {
	r := newReader(body)
	r.skipVersion()
	version := body[:r.Offset()]
	copy(secret[:], r.Take(len(secret)))
	return secret, slices.Concat(version, r.Rest()), r.Err()
}

// DecodeBind decodes the body of CodeBindSession.
func DecodeBind(body []byte) (command.Bind, error) {
	r := newReader(body)
	r.skipVersion()
	q := command.Bind{Client: r.U128(), Session: r.U64(), MetadataPosition: r.U64()}
	copy(q.Secret[:], r.Take(len(q.Secret)))
	return q, r.Err()
}
