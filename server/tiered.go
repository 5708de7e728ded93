package server

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/whippetmq/whippet/internal/node/keeper"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/storage/tier"
	"github.com/whippetmq/whippet/objstore"
)

// WithObjectStore sets the store of tiered topics, in place of tiered.location. All nodes of a cluster must reach the same objects through
// it. A location in S3 requires this option, with a store from package objstore/s3.
func WithObjectStore(s objstore.Store) Option { return func(o *options) { o.objects = s } }

// openBucket sets s.bucket if the node has an object store. It makes no request.
func (s *Server) openBucket(objects objstore.Store) error {
	switch t := s.cfg.Tiered; {
	case objects != nil:
	case t.InS3():
		return fmt.Errorf("tiered.location: %s requires the option server.WithObjectStore, with a store from package objstore/s3", t.Location)
	case t.Location != "":
		objects = objstore.Directory(inDataDir(s.cfg, t.Location))
	default:
		return nil
	}
	s.cfg.Tiered = cmp.Or(s.cfg.Tiered, defaults().Tiered)
	s.bucket = tier.NewBucket(objects, func() tier.Identity { return s.machine.Catalog().StoreIdentity() })
	return nil
}

func (s *Server) tierConfig() store.TierConfig {
	t := s.cfg.Tiered
	return store.TierConfig{Bucket: s.bucket, Requests: int(t.Requests), ReadTimeout: t.ReadTimeout, PointKeys: s.secrets}
}

func (s *Server) pointConfig() keeper.PointConfig {
	t := s.cfg.Tiered
	return keeper.PointConfig{Interval: t.RecoveryInterval, Keys: s.secrets, Encrypt: s.cfg.Crypt.Enabled, Credentials: t.RecoveryCredentials}
}

// checkStore runs before the node joins a cluster with tiered topics.
func (s *Server) checkStore(ctx context.Context, id tier.Identity) error {
	return keeper.CheckNode(ctx, s.bucket, id)
}

// requireStore fails if a topic is tiered and this node has no object store.
func (s *Server) requireStore() error {
	if s.bucket != nil || !s.machine.Catalog().UsesObjectStore() {
		return nil
	}
	return fmt.Errorf("%w, but there are tiered topics: set it to their bucket or directory", keeper.ErrNoLocation)
}

// stopWithoutStore applies requireStore to a cluster member once its catalog is current. An older one may have a deleted topic.
func (s *Server) stopWithoutStore(ctx context.Context) {
	for s.bucket == nil && !s.store.AwaitFirstSync(ctx, time.Minute) {
		if ctx.Err() != nil {
			return
		}
	}
	if err := s.requireStore(); err != nil {
		s.log.Error("this node stops", "error", err)
		s.stopItself(ctx, err)
	}
}
