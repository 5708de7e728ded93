package v012

import (
	"slices"

	"github.com/whippetmq/whippet/internal/command"
)

// SplitLogin separates the bind secret from a login body. The rest is a copy, in the layout of protocol 0.11.
func SplitLogin(body []byte) (secret [32]byte, login []byte, err error) {
	r := reader{rest: body}
	r.skipVersion()
	version := body[:len(body)-len(r.rest)]
	secret = [32]byte(r.take(len(secret)))
	return secret, slices.Concat(version, r.rest), r.err
}

// DecodeBind decodes the body of CodeBindSession.
func DecodeBind(body []byte) (command.Bind, error) {
	r := reader{rest: body}
	r.skipVersion()
	q := command.Bind{Client: r.u128(), Session: r.u64(), MetadataPosition: r.u64(), Secret: [32]byte(r.take(32))}
	return q, r.err
}
