package store

import (
	"time"

	"github.com/whippetmq/whippet/internal/base/loglimit"
	"github.com/whippetmq/whippet/internal/state/coordinator"
)

const moreTransactionalIDs = "reuse ids (in Flink, the naming strategy POOLING), give each application its own user, or add memory"

var noticeTexts = [...]struct{ message, remedy string }{
	coordinator.IDEvicted: {"idle transactional id evicted: its owner's ids are at their memory limit (account groups)", moreTransactionalIDs},
	coordinator.IDRefused: {"transactional id refused: its owner's ids are at their memory limit (account groups)", moreTransactionalIDs},
	coordinator.IDForeign: {"transactional id refused: it belongs to another user", "whippet transaction delete ID, or an ACL for the id"},
}

// noticeLogger returns a function that logs the notices of one coordinator. Each kind has its own rate limit.
func (s *Store) noticeLogger() func(coordinator.Notice) {
	var limits [len(noticeTexts)]*loglimit.Limit
	for kind := range limits {
		limits[kind] = loglimit.New(1, time.Minute)
	}
	return func(n coordinator.Notice) {
		text, owner := noticeTexts[n.Kind], ""
		if u := s.Catalog().UserByID(n.Owner.ID); u != nil && u.CreatedAt == n.Owner.CreatedAt {
			owner = u.Name
		}
		limits[n.Kind].Log(s.cfg.Logger.Warn, text.message, "transactional_id", n.ID, "owner", owner, "remedy", text.remedy)
	}
}
