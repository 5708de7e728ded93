package accesscmd

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/whippetmq/whippet/internal/cli/core"
)

// newPassword asks twice on a terminal, and otherwise takes the rest of standard input, which must be one line.
func newPassword(inv *core.Invocation, user string) (string, error) {
	password, err := inv.Secret(fmt.Sprintf("New password for %q: ", user))
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return "", core.Failed(err, "read the password")
	case password == "":
		return "", errNoPassword
	case core.Interactive(inv.Stdin):
		again, err := inv.Secret("Repeat it: ")
		if err == nil && again != password {
			err = errors.New("the passwords differ")
		}
		return password, err
	}
	if rest, _ := inv.In.Peek(inv.In.Buffered()); strings.TrimSpace(string(rest)) != "" { // such as the input of a script's loop
		return "", core.BadUsage("standard input has several lines, but must have only the password")
	}
	return password, nil
}

var errNoPassword = core.BadUsage(`expected "<password>"`)
