package core

import (
	"errors"
	"os"

	"github.com/charmbracelet/x/term"
)

// readHidden reads a line from a terminal without showing it. After Ctrl-C it restores the echo; the read ends with the process.
func (inv *Invocation) readHidden(terminal *os.File) ([]byte, error) {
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
	case <-inv.Ctx.Done():
		return nil, errors.Join(inv.Ctx.Err(), term.Restore(terminal.Fd(), state))
	}
}
