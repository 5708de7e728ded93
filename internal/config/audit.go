package config

import (
	"slices"

	"github.com/whippetmq/whippet/internal/auth/audit"
)

// Audit configures the audit log.
type Audit struct {
	// File is relative to Path unless it is absolute; empty = no audit log.
	File         string
	Events       []string
	MaxFileSize  ByteSize
	MaxTotalSize ByteSize
}

func auditKeys() []key {
	known := rule[[]string]{"a list of login, denied, admin and access, not empty", func(names []string) bool {
		return len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(audit.Kinds(), audit.Kind(name)) })
	}}
	return []key{
		str("audit.file", "a file, relative to path", func(c *Config) *string { return &c.Audit.File }),
		row("audit.events", known.takes, toList, same, func(c *Config) *[]string { return &c.Audit.Events }, known),
		size("audit.max_file_size", func(c *Config) *ByteSize { return &c.Audit.MaxFileSize }, 0, unlimited),
		size("audit.max_total_size", func(c *Config) *ByteSize { return &c.Audit.MaxTotalSize }, 0, unlimited),
	}
}
