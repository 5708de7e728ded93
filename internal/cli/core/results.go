package core

import (
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/client"
)

// Deleted is the document of a command that deletes something.
type Deleted struct {
	Deleted    bool    `json:"deleted"`
	Stream     string  `json:"stream,omitempty"`
	Topic      string  `json:"topic,omitempty"`
	Group      string  `json:"group,omitempty"`
	User       string  `json:"user,omitempty"`
	Name       string  `json:"name,omitempty"`
	Partition  *uint32 `json:"partition_id,omitempty"`
	Partitions uint32  `json:"partitions_count,omitempty"`
}

// Updated is the document of a command that only confirms a change.
type Updated struct {
	Updated bool   `json:"updated"`
	Stream  string `json:"stream,omitempty"`
	Topic   string `json:"topic,omitempty"`
	User    string `json:"user,omitempty"`
	Name    string `json:"name,omitempty"`
	Status  string `json:"status,omitempty"`
}

// Purged is the document of a purge.
type Purged struct {
	Purged bool   `json:"purged"`
	Stream string `json:"stream"`
	Topic  string `json:"topic,omitempty"`
}

// Failed says which action an error ended.
func Failed(err error, format string, args ...any) error {
	if errors.Is(err, client.ErrOutcomeUnknown) {
		return fmt.Errorf("the request to %s was not confirmed: %w", fmt.Sprintf(format, args...), err)
	}
	return fmt.Errorf("could not %s: %w", fmt.Sprintf(format, args...), err)
}
