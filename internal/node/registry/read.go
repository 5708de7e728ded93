package registry

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/state/schemas"
	"github.com/whippetmq/whippet/wire"
)

const (
	maxPause    = 100 * time.Millisecond // between two rounds of one request
	mirrorPause = 250 * time.Millisecond
)

// await returns the first view that satisfies a condition, among those that have every change that was acknowledged before the call.
func (s *Service) await(ctx context.Context, condition func(*view) error) (*view, error) {
	cause := errors.New("it has not been read in time")
	for pause := time.Millisecond; ; pause = min(2*pause, maxPause) {
		r := s.nextRound.Load()
		select {
		case s.wake <- struct{}{}:
		default:
		}
		select {
		case <-ctx.Done():
		case <-r.done:
			if cause = r.err; cause == nil {
				cause = condition(r.view)
			}
			if cause == nil {
				return r.view, nil
			}
		}
		if !clock.Sleep(ctx, pause) {
			return nil, fmt.Errorf("cannot catch up with topic %s: %w", Topic, cause)
		}
	}
}

func (s *Service) catchUp(ctx context.Context) (*view, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	return s.await(ctx, func(*view) error { return nil })
}

// Current returns a state with every change that was acknowledged before the call.
func (s *Service) Current(ctx context.Context) (*schemas.State, error) {
	v, err := s.catchUp(ctx)
	if err != nil {
		return nil, err
	}
	return v.State, nil
}

// Find looks a schema up by its id or GUID. One that this node knows needs no quorum. Before it reports any other as unknown, it catches
// up with the topic, and with the source of a mirror.
func (s *Service) Find(ctx context.Context, find func(*schemas.State) (*schemas.Schema, error)) (*schemas.State, *schemas.Schema, error) {
	v := s.view.Load()
	if schema, err := find(v.State); err == nil && v.topicID == topicID(s.cfg.Broker.KafkaCatalog()) {
		return v.State, schema, nil
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	for asked, synced := s.cfg.Broker.Now(), false; ; {
		v, err := s.catchUp(ctx)
		if err != nil {
			return nil, nil, err
		}
		schema, err := find(v.State)
		mirror := v.mirror()
		if err == nil || mirror == "" || synced {
			return v.State, schema, err
		}
		if synced = s.mirrorSynced(ctx, mirror, asked); !synced && !clock.Sleep(ctx, mirrorPause) {
			if v.topic == nil {
				return nil, nil, fmt.Errorf("mirror %s selects topic %s, but has no copy: exclude the topic if the source lacks it", mirror, Topic)
			}
			return nil, nil, fmt.Errorf("the schema may exist at the source: mirror %s has not caught up with topic %s", mirror, Topic)
		}
	}
}

// mirrorSynced reports whether the topic is known to have all that its source had at a time.
func (s *Service) mirrorSynced(ctx context.Context, mirror string, at time.Time) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	conn, err := s.connect(ctx)
	if err != nil {
		return false
	}
	status, err := ask[*wire.Mirrors](conn, &wire.GetMirrors{Name: mirror})
	return err == nil && len(status.Mirrors) == 1 && slices.ContainsFunc(status.Mirrors[0].Topics, func(t wire.MirrorTopic) bool {
		return t.Name == Topic && t.Synced >= uint64(at.UnixMicro())
	})
}
