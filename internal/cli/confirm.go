package cli

import (
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/client"
)

// The documents of commands that only confirm.

type deleted struct {
	Deleted    bool    `json:"deleted"`
	Stream     string  `json:"stream,omitempty"`
	Topic      string  `json:"topic,omitempty"`
	Group      string  `json:"group,omitempty"`
	User       string  `json:"user,omitempty"`
	Name       string  `json:"name,omitempty"`
	Partition  *uint32 `json:"partition_id,omitempty"`
	Partitions uint32  `json:"partitions_count,omitempty"`
}

type updated struct {
	Updated bool   `json:"updated"`
	Stream  string `json:"stream,omitempty"`
	Topic   string `json:"topic,omitempty"`
	User    string `json:"user,omitempty"`
	Name    string `json:"name,omitempty"`
	Status  string `json:"status,omitempty"`
}

type purged struct {
	Purged bool   `json:"purged"`
	Stream string `json:"stream"`
	Topic  string `json:"topic,omitempty"`
}

// failed says which action an error ended.
func failed(err error, format string, args ...any) error {
	if errors.Is(err, client.ErrOutcomeUnknown) {
		return fmt.Errorf("the request to %s was not confirmed: %w", fmt.Sprintf(format, args...), err)
	}
	return fmt.Errorf("could not %s: %w", fmt.Sprintf(format, args...), err)
}
