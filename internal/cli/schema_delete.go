package cli

import (
	"fmt"

	"github.com/whippetmq/whippet/internal/clients/registryclient"
)

type schemaDeleteCmd struct {
	Subject     string  `arg:"" name:"subject" help:"Subject, such as orders-value."`
	Number      *string `arg:"" optional:"" name:"version" help:"Version number, or latest. Default: all versions."`
	Permanent   bool    `name:"permanent" help:"Also delete the ids that no other version has. Records with those ids can no longer be decoded."`
	confirmFlag `embed:""`
}

// Run deletes a subject or a version.
func (c *schemaDeleteCmd) Run(inv *invocation) error {
	if c.Subject == "" {
		return errEmptySubject
	}
	number, err := parseSchemaVersion(c.Number, registryclient.AllVersions)
	if err != nil {
		return err
	}
	registry, err := inv.openRegistry()
	if err != nil {
		return err
	}
	defer registry.Close()
	config, _ := registry.Config(inv.ctx, c.Subject) // a user may be allowed to delete a subject without reading its config
	target, _ := config["alias"].(string)
	if target != "" {
		return fmt.Errorf("%s is an alias, so this would delete the schemas of %s: name that subject if you mean it, "+
			"or remove the alias with DELETE /config/SUBJECT", c.Subject, target)
	}
	if number == registryclient.Latest { // the question and the deletion must mean the same version
		v, err := registry.Version(inv.ctx, c.Subject, number)
		if err == nil && v.Version <= 0 {
			err = registryclient.ErrNotFound
		}
		if err != nil {
			return schemaFailed(err, "find the latest version of %s", c.Subject)
		}
		number = v.Version
	}
	title, remove, effect := versionTitle(c.Subject, number), registry.Delete, "Its records can still be decoded."
	if c.Permanent {
		title, remove, effect = title+" permanently", registry.DeletePermanently, "Its records may become undecodable."
	}
	if err := c.confirm(inv, "Delete %s? %s", title, effect); err != nil {
		return err
	}
	if err := remove(inv.ctx, c.Subject, number); err != nil {
		return schemaFailed(err, "delete %s", title)
	}
	inv.out.Done(struct {
		Deleted   bool   `json:"deleted"`
		Subject   string `json:"subject"`
		Version   int    `json:"version,omitempty"`
		Permanent bool   `json:"permanent"`
	}{true, c.Subject, number, c.Permanent}, "Deleted %s", title)
	return nil
}
