package main

import (
	"context"
	"errors"
	"os"
	"syscall"
	"time"
)

// startLimit is how long a new cluster may take to acknowledge its first messages.
const startLimit = 6 * time.Second

// takeTurn runs a load on a new cluster. It subtracts the CPU time of a run with hardly any messages, which is that of the logins and the
// creation of the topics.
func (r *iggyRun) takeTurn(ctx context.Context, c iggyContestant, nodes int, l iggyLoad) (result iggyResult, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.timeout+r.duration)
	defer cancel()
	dir, err := os.MkdirTemp(r.dir, "turn-")
	if err != nil {
		return result, err
	}
	defer syscall.Sync()
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	s, err := c.configure(ctx, dir, nodes)
	if err != nil {
		return result, err
	}
	defer s.stop(r.profiles != "")
	empty := iggyLoad{batch: 1, size: 1, producers: l.producers, batches: 10, rate: 200 * l.producers} // a shorter run crashes the client
	runEmpty := func(ctx context.Context) error {
		_, err := runIggyBench(ctx, r.client, dir, s.addresses[0], c.durability, empty)
		return err
	}
	starting, started := context.WithTimeout(ctx, startLimit)
	defer started()
	err = s.launch(starting, func() error { return runEmpty(starting) })
	if err != nil {
		return result, err
	}
	ready := s.cpu()
	err = runEmpty(ctx)
	if err != nil {
		return result, err
	}
	setup := s.cpu() - ready
	withWarmUp := 1 + l.warmUp.Seconds()/r.duration.Seconds()
	err = touchMemory(nodes * (heapBytes + int(withWarmUp*float64(l.messages()*(l.size+storedOverhead)))))
	if err != nil {
		return result, err
	}
	began := s.cpu()
	result, err = runIggyBench(ctx, r.client, dir, s.addresses[0], c.durability, l)
	warmUpMessages := int(result.Rate * l.warmUp.Seconds()) // an estimate, since the client does not report them
	result.CPU = each(s.cpu()-began-setup, l.messages()+warmUpMessages)
	return result, err
}

const (
	heapBytes      = 200 << 20 // what a node allocates under load, roughly
	storedOverhead = 64        // per message, roughly
)
