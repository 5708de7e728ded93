package server

import (
	"github.com/whippetmq/whippet/internal/node/scrub"
	"github.com/whippetmq/whippet/internal/state/metadata"
)

func (s *Server) newScrubber() *scrub.Scrubber {
	c := s.cfg.Scrub
	return scrub.New(scrub.Config{
		Host: s.host, Started: s.store.StartsEnded, FS: s.fs, Dir: s.cfg.Path, Clock: s.clock, Logger: s.log,
		Scheduled: c.Enabled, Interval: c.Interval, Rate: int64(c.Rate),
	})
}

// verifiesCopies reports whether the replicas that stay are scrubbed before one is removed.
func (s *Server) verifiesCopies() bool {
	return s.cfg.Scrub.BeforeRemoval && s.machine.Catalog().Supports(metadata.Scrub)
}
