package command

import (
	"fmt"

	"github.com/whippetmq/whippet/wire"
)

// Refusef returns a [*wire.Refusal], the only kind of error whose text is sent to other nodes and to clients as the reason.
func Refusef(code wire.ErrorCode, format string, args ...any) error {
	return &wire.Refusal{Code: code, Reason: fmt.Sprintf(format, args...)}
}
