package core

import (
	"os"
	"os/signal"
	"syscall"
)

// StopSignals are the signals that end the context of a command. They omit SIGHUP if the process was started with it ignored, as by nohup,
// because signal.Notify would enable it again. That can only be detected before the first such call.
var StopSignals = func() []os.Signal {
	if signal.Ignored(syscall.SIGHUP) {
		return []os.Signal{os.Interrupt, syscall.SIGTERM}
	}
	return []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP}
}()
