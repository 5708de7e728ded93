package schemacmd

import (
	"fmt"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/review"
	"github.com/whippetmq/whippet/internal/cli/serde"
	"github.com/whippetmq/whippet/internal/clients/registryclient"
)

type schemaDeleteCmd struct {
	Subject            string  `arg:"" name:"subject" help:"Subject, such as orders-value."`
	Number             *string `arg:"" optional:"" name:"version" help:"Version number, or latest. Default: all versions."`
	Permanent          bool    `name:"permanent" help:"Also delete the ids that no other version has. Records with those ids can no longer be decoded."`
	review.ConfirmFlag `embed:""`
}

// Run deletes a subject or a version.
func (c *schemaDeleteCmd) Run(inv *core.Invocation) error {
	if c.Subject == "" {
		return serde.ErrEmptySubject
	}
	number, err := serde.ParseSchemaVersion(c.Number, registryclient.AllVersions)
	if err != nil {
		return err
	}
	registry, err := serde.OpenRegistry(inv)
	if err != nil {
		return err
	}
	defer registry.Close()
	config, _ := registry.Config(inv.Ctx, c.Subject) // a user may be allowed to delete a subject without reading its config
	target, _ := config["alias"].(string)
	if target != "" {
		return fmt.Errorf("%s is an alias, so this would delete the schemas of %s: name that subject if you mean it, "+
			"or remove the alias with DELETE /config/SUBJECT", c.Subject, target)
	}
	if number == registryclient.Latest { // the question and the deletion must mean the same version
		v, err := registry.Version(inv.Ctx, c.Subject, number)
		if err == nil && v.Version <= 0 {
			err = registryclient.ErrNotFound
		}
		if err != nil {
			return serde.SchemaFailed(err, "find the latest version of %s", c.Subject)
		}
		number = v.Version
	}
	title, remove, effect := serde.VersionTitle(c.Subject, number), registry.Delete, "Its records can still be decoded."
	if c.Permanent {
		title, remove, effect = title+" permanently", registry.DeletePermanently, "Its records may become undecodable."
	}
	if err := c.Confirm(inv, "Delete %s? %s", title, effect); err != nil {
		return err
	}
	if err := remove(inv.Ctx, c.Subject, number); err != nil {
		return serde.SchemaFailed(err, "delete %s", title)
	}
	inv.Out.Done(struct {
		Deleted   bool   `json:"deleted"`
		Subject   string `json:"subject"`
		Version   int    `json:"version,omitempty"`
		Permanent bool   `json:"permanent"`
	}{true, c.Subject, number, c.Permanent}, "Deleted %s", title)
	return nil
}
