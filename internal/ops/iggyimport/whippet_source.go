package iggyimport

import (
	"context"
	"errors"
	"fmt"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/ops/iggyimport/source"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// maxListedItems limits the notes on each kind of item that only Whippet has.
const maxListedItems = 20

// extensions is what a source that is itself a Whippet has beyond Iggy's data. The import copies none of it.
type extensions struct {
	catalog *metadata.Catalog
	groups  wire.KafkaGroups
}

// readExtensions returns nil if the source is Iggy, or may not be asked before the final pass. It completes the inventory.
func (r *run) readExtensions(ctx context.Context) (*extensions, error) {
	e, err := fetchExtensions(ctx, r.readers[0])
	switch {
	case errors.Is(err, wire.ErrUnauthorized) && !r.Final:
		r.inventory.notes.add(Warning, "the source's ACLs, quotas, queues and Kafka groups", "only its root user can list them")
		return nil, nil
	case errors.Is(err, wire.ErrUnauthorized):
		return nil, fmt.Errorf("the source is a Whippet, and may have deny ACLs: log in as its root user: %w", err)
	case err != nil:
		return nil, fmt.Errorf("source: %w", err)
	case e == nil:
		return nil, nil
	}
	for _, t := range r.inventory.topics {
		original := t.in(e.catalog)
		t.ignoresLimits = original != nil && original.IgnoresLimits() != ""
	}
	return e, nil
}

func fetchExtensions(ctx context.Context, from *source.Reader) (*extensions, error) {
	exported, err := from.WhippetCatalog(ctx)
	if err != nil || exported == nil {
		return nil, err
	}
	e := new(extensions)
	e.catalog, err = metadata.ReadBackup(exported)
	if err != nil {
		return nil, err
	}
	if e.catalog.Coordinators() != nil {
		e.groups, err = from.KafkaGroups(ctx)
	}
	return e, err
}

// checkExtensions notes what the import leaves out. The pass that creates the users fails if they would escape a deny ACL.
func (r *run) checkExtensions(e *extensions, target *metadata.Catalog) error {
	r.plan.notes = append(r.plan.notes, e.omissions(target)...)
	if !r.Final || r.plan.nextUser == finished {
		return nil
	}
	const remedy = "so its users would gain access: add the deny ACLs with `whippet acl add`"
	for _, b := range e.missingACLs(target) {
		if b.Permission == acl.Deny {
			return fmt.Errorf("the target lacks the source's ACL %v, %s", b, remedy)
		}
	}
	for _, t := range r.inventory.topics {
		name := metadata.NaturalKafkaName(t.stream.Name, t.Name)
		if there := t.in(target); there != nil {
			name = there.Kafka.Name
		}
		if original := t.in(e.catalog); original != nil && !target.ACLs().KeepsDenies(acl.Topic, original.Kafka.Name, name) {
			return fmt.Errorf("%v has the Kafka name %s on the target, not %s, %s", t, name, original.Kafka.Name, remedy)
		}
	}
	return nil
}

func (e *extensions) missingACLs(target *metadata.Catalog) (missing []acl.Binding) {
	for b := range e.catalog.ACLs().All() {
		if !target.ACLs().Contains(b) {
			missing = append(missing, b)
		}
	}
	return missing
}

func (e *extensions) omissions(target *metadata.Catalog) (n notes) {
	var acls, quotas, queues, groups []string
	for _, b := range e.missingACLs(target) {
		acls = append(acls, b.String())
	}
	for entry := range e.catalog.Quotas().All {
		quotas = append(quotas, "of "+entry.Entity.String())
	}
	for _, q := range e.catalog.Queues() {
		queues = append(queues, fmt.Sprintf("%q", q.Name))
	}
	for _, g := range e.groups.Groups {
		groups = append(groups, fmt.Sprintf("%q", g.Name))
	}
	n.addOmitted("ACL", acls, "add it with `whippet acl add`; the final pass requires the deny ACLs")
	n.addOmitted("quota", quotas, "set it again")
	n.addOmitted("queue", queues, "neither its settings nor its progress are copied")
	n.addOmitted("Kafka group", groups, "its offsets are not copied; `whippet group seek --to-file` sets them")
	if e.groups.Incomplete {
		n.add(NotExportable, "further Kafka groups", "a coordinator of the source is unavailable")
	}
	n.add(NotExportable, "mirrors, external groups and transactional ids",
		"the source is a Whippet; `whippet backup` and `whippet mirror` copy more of it")
	return n
}

func (n *notes) addOmitted(kind string, names []string, detail string) {
	for _, name := range names[:min(len(names), maxListedItems)] {
		n.add(NotExportable, kind+" "+name, "%s", detail)
	}
	if more := len(names) - maxListedItems; more > 0 {
		n.add(NotExportable, fmt.Sprintf("%d more %ss", more, kind), "")
	}
}
