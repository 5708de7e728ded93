package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/charmbracelet/x/term"
)

// readHidden reads a line from a terminal without showing it. After Ctrl-C it restores the echo; the read ends with the process.
func (inv *invocation) readHidden(terminal *os.File) ([]byte, error) {
	state, err := term.GetState(terminal.Fd())
	if err != nil {
		return nil, err
	}
	var line []byte
	done := make(chan error, 1)
	go func() {
		var err error
		line, err = term.ReadPassword(terminal.Fd())
		done <- err
	}()
	select {
	case err := <-done:
		return line, err
	case <-inv.ctx.Done():
		return nil, errors.Join(inv.ctx.Err(), term.Restore(terminal.Fd(), state))
	}
}

// newPassword asks twice on a terminal, and otherwise takes the rest of standard input, which must be one line.
func (inv *invocation) newPassword(user string) (string, error) {
	password, err := inv.secret(fmt.Sprintf("New password for %q: ", user))
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return "", failed(err, "read the password")
	case password == "":
		return "", errNoPassword
	case interactive(inv.Stdin):
		again, err := inv.secret("Repeat it: ")
		if err == nil && again != password {
			err = errors.New("the passwords differ")
		}
		return password, err
	}
	if rest, _ := inv.stdin.Peek(inv.stdin.Buffered()); strings.TrimSpace(string(rest)) != "" { // such as the input of a script's loop
		return "", badUsage("standard input has several lines, but must have only the password")
	}
	return password, nil
}

var errNoPassword = badUsage(`expected "<password>"`)
