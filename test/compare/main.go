package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"
)

func main() {
	debug.SetGCPercent(400)        // the clients share the machine with the servers
	signal.Ignore(syscall.SIGPIPE) // a closed output pipe must not leave servers running
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	var err error
	switch {
	case len(os.Args) > 1 && os.Args[1] == "gateway":
		err = runGateway(ctx, os.Args[2:])
	case len(os.Args) > 1 && os.Args[1] == "tools":
		err = runTools(ctx, os.Args[2:])
	case len(os.Args) > 1 && os.Args[1] == "production":
		err = runProduction(ctx, os.Args[2:])
	case len(os.Args) > 1 && os.Args[1] == "capacity":
		err = runCapacity(ctx, os.Args[2:])
	case len(os.Args) > 1 && os.Args[1] == "ordinary":
		err = runOrdinary(ctx, os.Args[2:])
	case len(os.Args) > 1 && os.Args[1] == "operations":
		err = runOperations(ctx, os.Args[2:])
	case len(os.Args) > 1 && os.Args[1] == "iggy":
		err = runIggy(ctx, os.Args[2:])
	case len(os.Args) > 1 && os.Args[1] == "floor-node":
		err = runFloorNode(ctx, os.Args[2:])
	case len(os.Args) > 1 && os.Args[1] == "volume-server":
		err = runVolumeServer(os.Args[2:])
	default:
		err = runSystems(ctx, os.Args[1:])
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		os.Exit(1)
	}
}
