package mirror

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/auth/audit"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// auditLine describes a change that a mirror makes on its own, without a user.
type auditLine struct {
	operation string
	resource  acl.Resource
	key       string // of value in the event's details
	value     any
}

func topicLine(operation, topic, key string, value any) auditLine {
	return auditLine{operation, acl.Resource{Type: acl.Topic, Name: topic}, key, value}
}

func aclLines(operation string, bindings []acl.Binding) (lines []auditLine) {
	for _, texts := range audit.SplitLines(bindings) {
		lines = append(lines, auditLine{operation, metadata.ClusterResource().Resource, "acls", texts})
	}
	return lines
}

// commitAudited is commit for a change that is recorded in the audit log, unless it is known to have failed.
func (l *link) commitAudited(ctx context.Context, op wire.Operation, body []byte, lines ...auditLine) error {
	index, err := l.commitIndexed(ctx, op, body)
	result := audit.Success
	if errors.Is(err, wire.ErrTransientNotCommitted) {
		result = audit.Unknown
	} else if err != nil {
		return err
	}
	for _, line := range lines {
		details, _ := json.Marshal(map[string]any{"mirror": l.name, line.key: line.value}) // texts and numbers cannot fail
		l.Audit.Record(audit.Event{
			Kind: audit.Admin, Operation: line.operation, Resource: line.resource.String(), Result: result, Index: index, Details: string(details),
		})
	}
	return err
}
