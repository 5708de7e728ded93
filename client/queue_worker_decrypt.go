package client

import (
	"fmt"
	"log/slog"
)

// A message that cannot be decrypted is either bad, or the worker has the wrong key and would fail every delivery of the whole backlog. So
// the worker keeps it locked until later messages show which is the case.

// maxUndecrypted is the number of consecutive failures at which a worker concludes that its key is wrong.
const maxUndecrypted = 10

// decryptJobs returns a job for each delivery, with an error if it cannot be decrypted.
func (q *Queue) decryptJobs(deliveries []Delivery) []job {
	jobs := make([]job, len(deliveries))
	for i := range jobs {
		j := &jobs[i]
		if j.Delivery = &deliveries[i]; q.c.sealer != nil {
			j.err = q.c.sealer.openMessage(&j.MessageView, j.Partition)
		}
	}
	return jobs
}

func (w *worker) holdUndecrypted(j *job) {
	w.reportOrLog(slog.LevelError, j.err)
	if w.keyWorks && j.Deliveries > 1 { // redeliveries come in a row, even if the bad messages were far apart
		w.finishJob(j, j.Release(0, j.err))
		return
	}
	w.undecrypted = append(w.undecrypted, j)
}

// confirmKey fails the deliveries of the messages that could not be decrypted.
func (w *worker) confirmKey() {
	for _, j := range w.undecrypted {
		w.finishJob(j, j.Release(0, j.err))
	}
	w.keyWorks, w.undecrypted = true, nil
}

// checkKey ends a worker whose key seems wrong. One delivery counts, so that restarts eventually get past a run of bad messages.
func (w *worker) checkKey() {
	if n := len(w.undecrypted); n >= maxUndecrypted {
		first := w.undecrypted[0]
		w.finishJob(first, first.Release(0, first.err))
		w.undecrypted = w.undecrypted[1:]
		w.err = fmt.Errorf("%d messages in a row cannot be decrypted; check the encryption key: %w", n, first.err)
	}
}
