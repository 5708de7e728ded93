package accesscmd

import (
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/internal/ops/spec"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// QuotaCmd groups the commands for client quotas.
type QuotaCmd struct {
	List   quotaListCmd   `cmd:"" name:"list" aliases:"l,ls" help:"List quotas."`
	Set    quotaSetCmd    `cmd:"" name:"set" help:"Limit the throughput, requests or connections of a user, client id or address."`
	Remove quotaRemoveCmd `cmd:"" name:"remove" aliases:"delete,rm" help:"Remove quotas."`
	Import quotaImportCmd `cmd:"" name:"import" help:"Set the quotas in the output of kafka-configs.sh --describe."`
}

// entityFlags name the entity of quotas, as the flags of kafka-configs.sh do.
type entityFlags struct {
	Users         []string `name:"user" sep:"none" placeholder:"NAME" help:"A user."`
	UserDefault   bool     `name:"user-defaults" help:"Each user without a quota of its own."`
	Clients       []string `name:"client" aliases:"client-id" sep:"none" placeholder:"ID" help:"A Kafka client.id, alone or with a user. Iggy and HTTP clients have the empty one."`
	ClientDefault bool     `name:"client-defaults" help:"Each client id without a quota of its own."`
	IPs           []string `name:"ip" sep:"none" placeholder:"IP" help:"An IP address."`
	IPDefault     bool     `name:"ip-defaults" help:"Each address without a quota of its own."`
}

// entity returns the zero entity if no flag is set.
func (f *entityFlags) entity() (quota.Entity, error) {
	var parts wire.QuotaEntity
	add := func(entityType string, names []string, isDefault bool) {
		for _, name := range names {
			parts = append(parts, wire.QuotaPart{Type: entityType, Name: name})
		}
		if isDefault {
			parts = append(parts, wire.QuotaPart{Type: entityType, Default: true})
		}
	}
	add(quota.TypeUser, f.Users, f.UserDefault)
	add(quota.TypeClientID, f.Clients, f.ClientDefault)
	add(quota.TypeIP, f.IPs, f.IPDefault)
	e, err := quota.ParseEntity(parts)
	if err == nil && parts != nil {
		err = e.Validate()
	}
	if err != nil {
		return e, core.BadUsage("%v", err)
	}
	return e, nil
}

func (f *entityFlags) requiredEntity() (quota.Entity, error) {
	e, err := f.entity()
	if err == nil && e == (quota.Entity{}) {
		err = core.BadUsage("name an entity with --user, --client or --ip, or with --user-defaults, --client-defaults or --ip-defaults")
	}
	return e, err
}

func findQuotas(inv *core.Invocation, e quota.Entity) ([]wire.Quota, error) {
	conn, err := inv.Connect()
	if err != nil {
		return nil, err
	}
	list, err := conn.Quotas(inv.Ctx, e.Wire()...)
	if err != nil {
		return nil, AccessFailed(err, "list quotas")
	}
	return list, nil
}

func alterQuotas(inv *core.Invocation, changes []quota.Change, dryRun bool) error {
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	if err := conn.AlterQuotas(inv.Ctx, QuotaRequest(changes, dryRun)); err != nil {
		return AccessFailed(err, "change the quotas")
	}
	return nil
}

func QuotaRequest(changes []quota.Change, dryRun bool) wire.AlterQuotas {
	req := wire.AlterQuotas{DryRun: dryRun}
	for _, c := range changes {
		req.Changes = append(req.Changes, c.Wire())
	}
	return req
}

// lowByteRate is the quota below which a unit was probably forgotten.
const lowByteRate = 1 << 10

func WarnOfLowQuotas(inv *core.Invocation, changes []quota.Change) {
	for _, c := range changes {
		if (c.Key == quota.ProducerByteRate || c.Key == quota.ConsumerByteRate) && c.Value < lowByteRate {
			inv.Warn("%s is only %g bytes per second, at which most clients time out; for more, add a unit such as KiB or MiB", c.Key, c.Value)
		}
	}
}

func setQuotas(inv *core.Invocation, changes []quota.Change, dryRun bool) error {
	if err := alterQuotas(inv, changes, dryRun); err != nil {
		return err
	}
	WarnOfLowQuotas(inv, changes)
	verb := "Set"
	if dryRun {
		verb = "Would set"
	}
	inv.Out.Done(struct {
		Set    int  `json:"set"`
		DryRun bool `json:"dry_run,omitempty"`
	}{len(changes), dryRun}, "%s %s", verb, render.Plural(uint32(len(changes)), "quota"))
	return nil
}

type quotaListCmd struct {
	entityFlags   `embed:""`
	core.ListMode `embed:""`
}

// Run lists the quotas of the entities that have the given parts.
func (c *quotaListCmd) Run(inv *core.Invocation) error {
	e, err := c.entity()
	if err != nil {
		return err
	}
	list, err := findQuotas(inv, e)
	if err != nil {
		return err
	}
	sheet := output.Sheet{Header: []string{"User", "Client ID", "IP", "Quota", "Value"}, Doc: apijson.QuotasOf(list), List: c.List()}
	for _, q := range list {
		for _, v := range q.Values {
			value := strconv.FormatFloat(v.Value, 'f', -1, 64)
			if inv.Out.Terse && strings.HasSuffix(v.Key, "_byte_rate") && v.Value >= 1000 && v.Value < 1<<63 {
				value += " (" + units.Size(uint64(v.Value)) + "/s)"
			}
			sheet.Rows = append(sheet.Rows, []string{
				partText(q.Entity, quota.TypeUser), partText(q.Entity, quota.TypeClientID), partText(q.Entity, quota.TypeIP), v.Key, value,
			})
		}
	}
	if inv.Out.Terse {
		sheet.None = "No quotas found."
	}
	inv.Out.Sheet(sheet)
	return nil
}

// partText quotes a name that could be taken for an absent part or for the default.
func partText(e wire.QuotaEntity, entityType string) string {
	const absent, byDefault = "-", "<default>"
	switch i := slices.IndexFunc(e, func(p wire.QuotaPart) bool { return p.Type == entityType }); {
	case i < 0:
		return absent
	case e[i].Default:
		return byDefault
	case e[i].Name == "", e[i].Name == absent, e[i].Name == byDefault:
		return strconv.Quote(e[i].Name)
	default:
		return render.IDText(e[i].Name)
	}
}

type quotaSetCmd struct {
	Settings    []string `arg:"" name:"key=value" help:"producer_byte_rate, consumer_byte_rate, request_percentage, controller_mutation_rate, connection_creation_rate or connections_max."`
	entityFlags `embed:""`
	DryRun      bool `name:"dry-run" help:"Check the quotas without setting them."`
}

// Help gives the scope and an example.
func (*quotaSetCmd) Help() string {
	return "A quota applies on each node. The root user is exempt."
}

// Run sets the quotas.
func (c *quotaSetCmd) Run(inv *core.Invocation) error {
	e, err := c.requiredEntity()
	if err != nil {
		return err
	}
	var changes []quota.Change
	for setting := range strings.SplitSeq(strings.Join(c.Settings, ","), ",") {
		key, value, _ := strings.Cut(setting, "=")
		change, err := spec.Quota(e, key, value)
		if err != nil {
			return core.BadUsage("%v", err)
		}
		if slices.ContainsFunc(changes, func(c quota.Change) bool { return c.Key == change.Key }) {
			return core.BadUsage("%v is given twice", change.Key)
		}
		changes = append(changes, change)
	}
	if strings.HasPrefix(e.User.Name, acl.UserPrefix) {
		inv.Warn("unlike ACLs, quotas name a user without %s, so this one is for a user named %q", acl.UserPrefix, e.User.Name)
	}
	if strings.HasPrefix(e.User.Name, acl.GroupPrefix) {
		inv.Warn("unlike ACLs, quotas do not apply to groups, so this one is for a user named %q", e.User.Name)
	}
	for _, part := range e.Wire() {
		if strings.Contains(part.Name, acl.Wildcard) {
			inv.Warn("quotas have no wildcards, so this one is only for the name %q; for all names use --user-defaults or --client-defaults",
				part.Name)
		}
	}
	return setQuotas(inv, changes, c.DryRun)
}

type quotaRemoveCmd struct {
	Keys               []string `arg:"" optional:"" name:"key" help:"The quotas to remove. Default: all of the entity."`
	entityFlags        `embed:""`
	review.ConfirmFlag `embed:""`
}

// Run removes quotas of exactly the given entity.
func (c *quotaRemoveCmd) Run(inv *core.Invocation) error {
	e, err := c.requiredEntity()
	if err != nil {
		return err
	}
	c.Keys = render.LowerCase(c.Keys)
	for _, name := range c.Keys {
		if _, err := quota.ParseKey(name); err != nil {
			return core.BadUsage("%v", err)
		}
	}
	list, err := findQuotas(inv, e)
	if err != nil {
		return err
	}
	var changes []quota.Change
	var names []string
	for _, q := range list {
		for _, v := range q.Values {
			key, err := quota.ParseKey(v.Key)
			if err == nil && slices.Equal(q.Entity, e.Wire()) && (len(c.Keys) == 0 || slices.Contains(c.Keys, v.Key)) {
				changes, names = append(changes, quota.Change{Entity: e, Key: key, Remove: true}), append(names, v.Key)
			}
		}
	}
	if len(changes) == 0 {
		inv.Out.NotFound("Quota of "+e.String(), "No such quota is set for %v", e)
		return nil
	}
	if err := c.Confirm(inv, "Remove %s of %v?", strings.Join(names, ", "), e); err != nil {
		return err
	}
	if err := alterQuotas(inv, changes, false); err != nil {
		return err
	}
	inv.Out.Done(map[string][]string{"deleted": names}, "Removed %s of %v", strings.Join(names, ", "), e)
	return nil
}
