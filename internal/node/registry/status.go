package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/state/diagnosis"
	"github.com/whippetmq/whippet/internal/state/schemas"
)

// validationTime is how long a status compiles stored schemas. The next one continues.
const validationTime = 2 * time.Second

// Status describes the registry for an operator.
type Status struct {
	Subjects  int      `json:"subjects"`
	Schemas   int      `json:"schemas"`
	HighestID int32    `json:"highest_id"`
	LogBytes  int64    `json:"log_bytes"`
	Writable  bool     `json:"writable"`
	Reason    string   `json:"reason,omitempty"` // why it is not writable
	Warnings  []string `json:"warnings"`
}

// Status returns the current status.
func (s *Service) Status(ctx context.Context) (*Status, error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	v, err := s.catchUp(ctx)
	if err != nil {
		return nil, err
	}
	conn, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	status := &Status{
		Subjects: len(v.Subjects("", schemas.Live)), Schemas: len(slices.Collect(v.Schemas())), HighestID: v.HighestID(),
		LogBytes: v.LogBytes(), Writable: true, Warnings: append(v.topicWarnings(), v.Warnings()...),
	}
	refusal := cmp.Or(v.checkRegistrations(s.cfg.Broker.Now()), v.checkAlone(conn), v.checkTakenOver())
	if t := v.topic; refusal == nil && t != nil && s.cfg.Admin.NodeWatch.HasFullReplica(t, t.Partitions[0]) {
		const full = "a disk with topic " + Topic + " is full: see whippet cluster health"
		if len(t.Partitions[0].Members) > 2 { // the others may be a quorum
			status.Warnings = append(status.Warnings, full)
		} else {
			refusal = errors.New(full)
		}
	}
	if refusal != nil {
		status.Writable, status.Reason = false, refusal.Error()
	}
	status.Warnings = append(status.Warnings, s.schemaWarnings(ctx, v)...)
	return status, nil
}

func (s *Service) schemaWarnings(ctx context.Context, v *view) (warnings []string) {
	ctx, cancel := context.WithTimeout(ctx, validationTime)
	defer cancel()
	if s.Compile(ctx, func(ctx context.Context) error {
		warnings = v.InvalidSchemas(ctx)
		return ctx.Err()
	}) != nil {
		warnings = append(warnings, "not all schemas have been validated yet: request the status again to continue")
	}
	return warnings
}

// checkRegistrations returns the reason why the topic or its state keeps applications from registering schemas.
func (v *view) checkRegistrations(now time.Time) error {
	var ofMode error
	if mode := v.Mode(schemas.Global); mode != schemas.ReadWrite {
		ofMode = fmt.Errorf(`the registry is in %s mode: to end it, send {"mode":"READWRITE"} to PUT /mode`, mode)
	}
	return cmp.Or(v.checkWritable(), ofMode, v.CheckNewIDs(v.log(now)))
}

// diagnose uses the last view, since a health check must not wait for the topic.
func (s *Service) diagnose() (r diagnosis.Registry) {
	v := s.view.Load()
	if r.Trimmed = v.mayLackSchemas(); v.topic != nil && v.mirror() == "" {
		r.Refusal = v.checkRegistrations(s.cfg.Broker.Now())
	}
	return r
}
