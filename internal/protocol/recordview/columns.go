package recordview

import (
	"errors"
	"fmt"
	"strings"
)

// Limits of columns, which bound the work and the output per record.
const (
	maxColumns    = 8
	maxColumnSize = 256 // bytes
)

// Columns selects fields of a value's JSON. The zero value selects none.
type Columns struct{ paths [][]string }

// Add selects the field at a path, which has the syntax of [Filter.AddField].
func (c *Columns) Add(spec string) error {
	if len(c.paths) == maxColumns {
		return fmt.Errorf("a search can have at most %d columns", maxColumns)
	}
	path, rest, err := parsePath(spec)
	if rest != "" {
		err = errors.New("a column takes no value")
	}
	if err != nil {
		return fmt.Errorf("expected a path such as items[0].sku, got %q: %w", spec, err)
	}
	c.paths = append(c.paths, path)
	return nil
}

// Of returns the JSON of each selected field, or "" if the record lacks it. A long one is cut off, and ends with an ellipsis.
func (c *Columns) Of(r *Record) (cells []string) {
	for _, path := range c.paths {
		cells = append(cells, abbreviate(r.ValueField.at(path)))
	}
	return cells
}

func abbreviate(value []byte) string {
	if len(value) > maxColumnSize {
		return strings.ToValidUTF8(string(value[:maxColumnSize]), "") + "…"
	}
	return string(value)
}
