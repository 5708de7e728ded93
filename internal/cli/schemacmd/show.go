package schemacmd

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/serde"
	"github.com/whippetmq/whippet/internal/clients/registryclient"
)

type schemaListCmd struct {
	Subject       string `arg:"" optional:"" name:"subject" help:"List this subject's versions, including deleted ones. Default: the latest version of each subject."`
	core.ListMode `embed:""`
}

// Run prints a row for each version.
func (c *schemaListCmd) Run(inv *core.Invocation) error {
	registry, err := serde.OpenRegistry(inv)
	if err != nil {
		return err
	}
	defer registry.Close()
	var versions []*registryclient.Version
	if c.Subject == "" {
		versions, err = latestSchemas(inv, registry)
	} else {
		versions, err = registry.History(inv.Ctx, c.Subject)
	}
	if err != nil {
		return serde.SchemaFailed(err, "list the schemas")
	}
	sheet, doc := output.Sheet{Header: []string{"Subject", "Version", "ID", "Type", "State"}, List: c.List()}, []schemaView{}
	for _, v := range versions {
		state := "active"
		if v.Deleted {
			state = "deleted"
		}
		sheet.Rows = append(sheet.Rows, []string{v.Subject, fmt.Sprint(v.Version), fmt.Sprint(v.ID), v.Type, state})
		doc = append(doc, summarizeSchema(v))
	}
	if sheet.Doc = doc; !sheet.List {
		sheet.None = "No subjects."
	}
	inv.Out.Sheet(sheet)
	return nil
}

func latestSchemas(inv *core.Invocation, registry *registryclient.Client) ([]*registryclient.Version, error) {
	subjects, err := registry.Subjects(inv.Ctx)
	if err != nil {
		return nil, err
	}
	versions := make([]*registryclient.Version, len(subjects))
	readers, ctx := errgroup.WithContext(inv.Ctx)
	readers.SetLimit(registryclient.MaxRequests)
	for i, subject := range subjects {
		readers.Go(func() (err error) {
			if versions[i], err = registry.Version(ctx, subject, registryclient.Latest); errors.Is(err, registryclient.ErrNotFound) {
				return nil // deleted in the meantime
			}
			return err
		})
	}
	err = readers.Wait()
	return slices.DeleteFunc(versions, func(v *registryclient.Version) bool { return v == nil }), err
}

type schemaGetCmd struct {
	Subject string  `arg:"" optional:"" name:"subject" help:"Subject, such as orders-value."`
	Number  *string `arg:"" optional:"" name:"version" help:"Version number. Default: latest."`
	ID      *int32  `name:"id" placeholder:"ID" help:"Print the schema with this id, in place of a subject's."`
}

// Run prints only the schema's text to a pipe, so that it can be saved and registered again.
func (c *schemaGetCmd) Run(inv *core.Invocation) error {
	if (c.Subject == "") == (c.ID == nil) {
		return core.BadUsage("expected either a subject or --id")
	}
	number, err := serde.ParseSchemaVersion(c.Number, registryclient.Latest)
	if err != nil {
		return err
	}
	registry, err := serde.OpenRegistry(inv)
	if err != nil {
		return err
	}
	defer registry.Close()
	var v *registryclient.Version
	if c.ID != nil {
		v, err = registry.ByID(inv.Ctx, *c.ID)
	} else {
		v, err = registry.Version(inv.Ctx, c.Subject, number)
	}
	switch {
	case err != nil:
		return serde.SchemaFailed(err, "get the schema")
	case inv.Out.JSON:
		doc := summarizeSchema(v)
		doc.Schema, doc.References, doc.Metadata, doc.RuleSet = v.Schema, v.References, v.Metadata, v.RuleSet
		inv.Out.Document(doc)
	case core.Interactive(inv.Stdout):
		inv.Out.Line("%s", describeSchema(v))
	case !inv.Out.Quiet:
		inv.Out.Always(strings.TrimRight(v.Schema, "\n"))
	}
	return nil
}

func describeSchema(v *registryclient.Version) string {
	head := fmt.Sprintf("Schema %d (%s)", v.ID, v.Type)
	if v.Subject != "" {
		head += ", " + serde.VersionTitle(v.Subject, v.Version)
	}
	for _, ref := range v.References {
		head += fmt.Sprintf("\nReference %s: %s", ref.Name, serde.VersionTitle(ref.Subject, ref.Version))
	}
	text := strings.NewReplacer("\r\n", "\n", "\t", "  ").Replace(v.Schema)
	var indented bytes.Buffer
	if json.Indent(&indented, []byte(text), "", "  ") == nil {
		text = indented.String()
	}
	return head + "\n\n" + strings.TrimSpace(text)
}

type schemaStatusCmd struct{}

// Run prints the status.
func (c *schemaStatusCmd) Run(inv *core.Invocation) error {
	registry, err := serde.OpenRegistry(inv)
	if err != nil {
		return err
	}
	defer registry.Close()
	s, err := registry.Status(inv.Ctx)
	if errors.Is(err, registryclient.ErrNotFound) {
		return errors.New("only Whippet's built-in schema registry has a status, and the URL is that of another server")
	} else if err != nil {
		return serde.SchemaFailed(err, "get the registry's status")
	}
	writable := "yes"
	if !s.Writable {
		writable = "no"
	}
	inv.Out.Details("Property", "Value", [][]string{
		{"Subjects", fmt.Sprint(s.Subjects)}, {"Schemas", fmt.Sprint(s.Schemas)}, {"Highest ID", fmt.Sprint(s.HighestID)},
		{"Log size", units.Size(s.LogBytes)}, {"Writable", writable},
	}, s)
	if !s.Writable {
		inv.Out.Line("Not writable: %s", s.Reason)
	}
	for _, warning := range s.Warnings {
		inv.Out.Line("Warning: %s", warning)
	}
	return nil
}
