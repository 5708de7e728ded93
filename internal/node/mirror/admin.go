package mirror

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func notFound(name string) error {
	return command.Refusef(command.ErrMirrorNotFound, "mirror %.100q not found", name)
}

// currentCatalog returns a catalog with every acknowledged change.
func (s *Service) currentCatalog(ctx context.Context) (*metadata.Catalog, error) {
	ctx, cancel := context.WithTimeout(ctx, store.CommitWait)
	defer cancel()
	if !s.Store.SyncMetadata(ctx) {
		return nil, wire.ErrTransientNotAccepted
	}
	return s.Store.Catalog(), nil
}

func (s *Service) find(ctx context.Context, name string) (*metadata.Catalog, *metadata.Mirror, error) {
	cat, err := s.currentCatalog(ctx)
	if err != nil {
		return nil, nil, err
	} else if cat.Mirror(name) == nil {
		return nil, nil, notFound(name)
	}
	return cat, cat.Mirror(name), nil
}

// selectTopics returns a mirror's topics by their names; no names means all.
func selectTopics(cat *metadata.Catalog, m *metadata.Mirror, names []string) (topics []*metadata.Topic, err error) {
	if len(names) == 0 {
		return slices.Collect(cat.MirrorTopics(m.ID)), nil
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		t := cat.KafkaTopic(name)
		if t == nil || t.Mirror == nil || t.Mirror.Mirror != m.ID {
			return nil, command.Refusef(command.ErrInvalidMirror, "mirror %s has no topic %.300q", m.Name, name)
		}
		topics = append(topics, t)
	}
	return topics, nil
}

func validateSettings(settings wire.MirrorSettings) error {
	if err := cmp.Or(metadata.ValidateMirror(settings), validateOverrides(settings.Configs)); err != nil {
		return command.Refusef(command.ErrInvalidMirror, "%v", err)
	}
	return nil
}

// Create adds a mirror, once every running node has logged in to the source.
func (s *Service) Create(ctx context.Context, settings wire.MirrorSettings) error {
	cat, err := s.currentCatalog(ctx)
	switch err = cmp.Or(validateSettings(settings), err); {
	case err != nil:
		return err
	case cat.Mirror(settings.Name) != nil:
		return command.Refusef(command.ErrMirrorExists, "mirror %s already exists", settings.Name)
	case len(cat.Mirrors()) >= metadata.MaxMirrors:
		return command.Refusef(command.ErrTooManyMirrors, "a cluster can have at most %d mirrors", metadata.MaxMirrors)
	}
	m := metadata.Mirror{MirrorSettings: settings}
	if m.SourceCluster, err = s.checkSource(ctx, &m); err != nil {
		return err
	}
	if own := cat.KafkaClusterID(); m.SourceCluster == base64.RawURLEncoding.EncodeToString(own[:]) {
		return command.Refusef(command.ErrInvalidMirror, "the source is this cluster: both have the cluster id %s", m.SourceCluster)
	}
	return s.put(ctx, m)
}

// Update replaces the settings of a mirror. Another profile or address must lead to the same cluster.
func (s *Service) Update(ctx context.Context, settings wire.MirrorSettings) error {
	_, m, err := s.find(ctx, settings.Name)
	if err = cmp.Or(err, validateSettings(settings)); err != nil {
		return err
	}
	next := *m
	if next.MirrorSettings = settings; !sameSource(m.MirrorSettings, settings) {
		if _, err := s.checkSource(ctx, &next); err != nil {
			return err
		}
		if _, m, err = s.find(ctx, settings.Name); err != nil { // the check can take seconds
			return err
		}
		next.Paused = m.Paused
	}
	return s.put(ctx, next)
}

// Pause suspends the copying and forwarding of a mirror.
func (s *Service) Pause(ctx context.Context, name string) error {
	_, m, err := s.find(ctx, name)
	if err != nil {
		return err
	}
	return s.setPaused(ctx, *m, true)
}

// Resume ends a pause, and restarts the stopped topics among the named ones; no names means all. Those whose cause remains stop again.
// acceptGaps lets the topics catch up although they may have missed a tombstone.
func (s *Service) Resume(ctx context.Context, name string, names []string, acceptGaps bool) error {
	cat, m, err := s.find(ctx, name)
	if err != nil {
		return err
	}
	topics, err := selectTopics(cat, m, names)
	if err != nil {
		return err
	}
	err = s.changeTopics(ctx, topics, func(t *metadata.Topic, next *metadata.TopicMirror) {
		if next.State == wire.MirrorStopped {
			next.State, next.Reason = wire.MirrorMirroring, ""
		}
		if acceptGaps && t.ReadOnly() {
			next.GapsAccepted = max(s.Clock.Now(), next.Synced+1)
		}
	})
	if err != nil {
		return err
	}
	return s.setPaused(ctx, *m, false)
}

func (s *Service) setPaused(ctx context.Context, m metadata.Mirror, paused bool) error {
	m.Paused = paused
	return s.put(ctx, m)
}

func (s *Service) put(ctx context.Context, m metadata.Mirror) error {
	return s.commitEverywhere(ctx, metadata.OpPutMirror, (&metadata.PutMirror{Mirror: m}).Append(nil))
}

// Delete removes a mirror whose topics are all promoted or deleted.
func (s *Service) Delete(ctx context.Context, name string) error {
	_, m, err := s.find(ctx, name)
	if err == nil {
		err = s.commitEverywhere(ctx, metadata.OpDeleteMirror, (&metadata.DeleteMirror{ID: m.ID}).Append(nil))
	}
	if errors.Is(err, command.ErrMirrorConflict) {
		return refuseDeletion(s.Store.Catalog(), m)
	}
	return err
}

// refuseDeletion names the unpromoted topics. The operator may not know them, since they can appear at the source after a promotion.
func refuseDeletion(cat *metadata.Catalog, m *metadata.Mirror) error {
	var names []string
	for t := range cat.MirrorTopics(m.ID) {
		if t.ReadOnly() {
			names = append(names, t.Kafka.Name)
		}
	}
	if len(names) > maxFindings {
		names = append(names[:maxFindings], fmt.Sprintf("and %d more", len(names)-maxFindings))
	}
	return command.Refusef(command.ErrMirrorConflict, `mirror %[1]s has topics that are not promoted: %[2]s. Keep them with `+
		`"whippet mirror promote %[1]s", or without the source "whippet mirror failover %[1]s"; or pause the mirror and delete them`,
		m.Name, strings.Join(names, ", "))
}

func (s *Service) commitEverywhere(ctx context.Context, op wire.Operation, body []byte) error {
	err := s.commit(ctx, op, body)
	if err == nil {
		s.Router.AwaitAppliedEverywhere(ctx, s.Store.Catalog().Index())
	}
	return err
}

// sourceCheck is the request of cluster.CodeCheckSource.
type sourceCheck struct {
	Profile   string
	Bootstrap []string
	ClusterID string
}

// checkSource has every running node log in to the source, and returns its cluster id.
func (s *Service) checkSource(ctx context.Context, m *metadata.Mirror) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout+time.Second)
	defer cancel()
	nodes, check := s.liveNodes(), sourceCheck{m.Profile, m.Bootstrap, m.SourceCluster}
	slices.Sort(nodes) // so that every node gives the same reason
	ids, errs := make([]string, len(nodes)), make([]error, len(nodes))
	var calls sync.WaitGroup
	for i, node := range nodes {
		calls.Go(func() {
			ids[i], errs[i] = checkSourceCall.Call(ctx, s.Router, node, check)
		})
	}
	calls.Wait()
	var failed []string
	for i, node := range nodes {
		if errs[i] == nil && errs[0] == nil && ids[i] != ids[0] {
			errs[i] = fmt.Errorf("it reaches cluster %.64q, and %s reaches %.64q", ids[i], s.Peers.Name(nodes[0]), ids[0])
		}
		if errs[i] != nil {
			failed = append(failed, s.Peers.Name(node))
		}
	}
	if len(failed) > 0 {
		return "", command.Refusef(command.ErrMirrorSource, "%s cannot use the source: %v", strings.Join(failed, ", "), cmp.Or(errs...))
	}
	return ids[0], nil
}

var checkSourceCall = route.NodeCall[sourceCheck, string]{Code: cluster.CodeCheckSource, Effect: command.Read}

func (s *Service) serveCheck(ctx context.Context, check sourceCheck) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	client := s.connect(&metadata.Mirror{
		MirrorSettings: wire.MirrorSettings{Profile: check.Profile, Bootstrap: check.Bootstrap}, SourceCluster: check.ClusterID,
	}, nil)
	defer client.Close()
	id, err := client.Check(ctx)
	if err != nil {
		return "", command.Refusef(command.ErrMirrorSource, "%.1000v", err)
	}
	return id, nil
}
