// Package actioncheck tells a user interface which actions a user may perform.
package actioncheck

import (
	"github.com/whippetmq/whippet/internal/node/admin/groupadmin"
	"github.com/whippetmq/whippet/internal/node/admin/transactionadmin"
)

// Config has the dependencies of a [Service].
type Config struct {
	Groups           *groupadmin.Service
	TransactionAdmin *transactionadmin.Service
}

// Service has the operations. Its methods may be called from any goroutine.
type Service struct {
	cfg Config
}

// New registers no command and starts no goroutine.
func New(cfg Config) *Service { return &Service{cfg: cfg} }
