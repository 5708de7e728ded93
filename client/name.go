package client

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/wire"
)

// idMark starts the spelling of a numeric id. Names are UTF-8, so none has it, and a
// server that gets it alone refuses it.
const idMark = "\xff"

// ID encodes a numeric ID for a parameter that takes a name: c.DeleteStream(ctx, client.ID(7)). The plain string "7" is a name.
func ID(id uint32) string { return idMark + strconv.FormatUint(uint64(id), 10) }

// ident reads a name or what ID gave.
func ident(name string) wire.Identifier {
	if digits, ok := strings.CutPrefix(name, idMark); ok {
		if id, err := strconv.ParseUint(digits, 10, 32); err == nil {
			return wire.ID(uint32(id))
		}
	}
	if wire.ValidateName(name) != nil { // to the protocol the empty name is the number 0
		name = badName
	}
	return wire.Name(name)
}

// badName stands for what cannot be a name. Servers refuse it.
const badName = "(no name)" + idMark

// explain adds what is wrong with a request that the server could not read.
func explain(code wire.Code, body []byte, err error) error {
	if !errors.Is(err, wire.ErrInvalidCommand) {
		return err
	}
	why := requestDefect(code, body)
	if why != nil {
		return fmt.Errorf("%w: %w", why, err)
	}
	return err
}

// requestDefect returns why no server can read a request, or nil.
func requestDefect(code wire.Code, body []byte) error {
	if bytes.Contains(body, []byte(badName)) {
		return errors.New("name must be 1-255 bytes of UTF-8")
	}
	req, known := wire.NewRequest(code)
	if !known {
		return nil
	}
	return req.Decode(body)
}
