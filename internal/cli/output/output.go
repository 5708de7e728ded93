package output

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"charm.land/lipgloss/v2"
)

// Printer writes results. The zero value with W set prints tables. It is used by one goroutine at a time.
type Printer struct {
	W     io.Writer // where results go
	Quiet bool      // print no result, unless a method says otherwise
	JSON  bool      // one JSON document per result, nothing else; wins over Quiet
	Terse bool      // a person reads the output: no announcements, and short results
	// Unannounced omits the announcements and shortens the results like Terse, but keeps the tables of scripts.
	Unannounced bool
	KafkaTerms  bool // see Terms

	err     error
	missing bool
}

// Err is the first error of writing, nil when every result reached the writer.
func (p *Printer) Err() error { return p.err }

// Executing announces what a command is about to do; only in the long text form, which is that of Iggy's CLI.
func (p *Printer) Executing(format string, args ...any) {
	if p.JSON || p.Terse || p.Unannounced {
		return
	}
	p.Line("Executing "+format, args...)
}

// Line prints one line of text for people.
func (p *Printer) Line(format string, args ...any) {
	if p.Quiet || p.JSON {
		return
	}
	p.write(Escape(fmt.Sprintf(format, args...)) + "\n")
}

// Always prints one line whatever the modes say: for results that quiet mode keeps, such as a raw token.
func (p *Printer) Always(line string) { p.write(line + "\n") }

// Done prints a confirmation, or doc as JSON.
func (p *Printer) Done(doc any, format string, args ...any) {
	if p.JSON {
		p.Document(doc)
		return
	}
	p.Line(format, args...)
}

// Text returns short in terse mode, and otherwise the long form that scripts may match.
func (p *Printer) Text(short, format string, args ...any) string {
	if p.Terse || p.Unannounced {
		return short
	}
	return fmt.Sprintf(format, args...)
}

// Result is like Done, but prints short in terse mode.
func (p *Printer) Result(doc any, short, format string, args ...any) {
	p.Done(doc, "%s", p.Text(short, format, args...))
}

// Document prints v as one line of JSON, in JSON mode only.
func (p *Printer) Document(v any) {
	if !p.JSON {
		return
	}
	// An encoder would escape <, > and & for HTML, which no reader of a command's output wants.
	var b strings.Builder
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		if p.err == nil {
			p.err = fmt.Errorf("encode the result: %w", err)
		}
		return
	}
	p.write(escapeControls(b.String()))
}

// escapeControls escapes the control characters U+007F to U+009F, which JSON allows in a string and some terminals act on.
func escapeControls(document string) string {
	if !strings.ContainsFunc(document, unprintable) {
		return document
	}
	var b strings.Builder
	for _, r := range document {
		if unprintable(r) {
			fmt.Fprintf(&b, `\u%04x`, r)
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// Missing reports whether what a command was to show does not exist.
func (p *Printer) Missing() bool { return p.missing }

// NotFound prints that what a command was to show does not exist: a line for people, null for programs.
// Terse mode prints "<subject> not found".
func (p *Printer) NotFound(subject, format string, args ...any) {
	p.missing = true
	p.None("%s", p.Text(subject+" not found", format, args...))
}

// None prints that there is nothing: a line for people, null for programs.
func (p *Printer) None(format string, args ...any) {
	if p.JSON {
		p.write("null\n")
		return
	}
	p.Line(format, args...)
}

// Sheet is a result with columns.
type Sheet struct {
	Header []string
	Rows   [][]string
	// Doc is the same result for programs.
	Doc any
	// List prints one record a line, fields separated by "|", without the header.
	List bool
	// None, when set, is printed instead of a table without rows.
	None string
}

// Sheet prints a result with columns.
func (p *Printer) Sheet(s Sheet) {
	switch {
	case p.JSON:
		p.Document(s.Doc)
	case p.Quiet:
	case len(s.Rows) == 0 && s.None != "":
		p.Line("%s", s.None)
	case s.List:
		p.write(List(s.Rows))
	default:
		p.write(Table(s.Header, s.Rows))
	}
}

// Details prints a result of one thing: rows of a property and its value, under the given titles.
func (p *Printer) Details(property, value string, rows [][]string, doc any) {
	p.Sheet(Sheet{Header: []string{property, value}, Rows: rows, Doc: doc})
}

func (p *Printer) write(s string) {
	if p.err != nil {
		return
	}
	if _, err := io.WriteString(p.W, s); err != nil {
		p.err = fmt.Errorf("write the result: %w", err)
	}
}

// Table draws a bordered table, ending in a line feed. Cells, those of the header too, may have several lines.
func Table(header []string, rows [][]string) string { return draw(header, rows, "+", "|") + "\n" }

// draw puts corner and side at both ends of the lines.
func draw(header []string, rows [][]string, corner, side string) string {
	all := make([][]string, 0, 1+len(rows))
	widths := make([]int, len(header))
	for _, r := range append([][]string{header}, rows...) {
		r = escapeAll(r)
		all = append(all, r)
		for i, c := range r {
			widths[i] = max(widths[i], lipgloss.Width(c))
		}
	}
	dashes := make([]string, len(header))
	for i, w := range widths {
		dashes[i] = strings.Repeat("-", w+2)
	}
	rule := corner + strings.Join(dashes, "+") + corner
	var lines []string
	if corner != "" {
		lines = append(lines, rule)
	}
	for n, r := range all {
		texts, height := make([][]string, len(r)), 1
		for i, c := range r {
			texts[i] = strings.Split(c, "\n")
			height = max(height, len(texts[i]))
		}
		for at := range height {
			cells := make([]string, len(r))
			for i, text := range texts {
				if at < len(text) {
					cells[i] = text[at]
				}
				cells[i] = " " + cells[i] + strings.Repeat(" ", 1+widths[i]-lipgloss.Width(cells[i]))
			}
			lines = append(lines, side+strings.Join(cells, "|")+side)
		}
		if n == 0 {
			lines = append(lines, rule)
		}
	}
	if corner != "" {
		lines = append(lines, rule)
	}
	return strings.Join(lines, "\n")
}

// Nested draws a table without borders around it, to stand in a cell of another one.
func Nested(header []string, rows [][]string) string {
	return draw(header, rows, "", "")
}

// Columns aligns the cells of rows, without any border: those of the columns from, from+1, ... to-1 to the right, as numbers are.
func Columns(header []string, rows [][]string, from, to int) string {
	widths := make([]int, len(header))
	all := append([][]string{header}, rows...)
	for _, r := range all {
		for i, c := range r {
			widths[i] = max(widths[i], lipgloss.Width(c))
		}
	}
	var b strings.Builder
	for i, r := range all {
		if i > 0 {
			b.WriteByte('\n')
		}
		for j, c := range r {
			if j > 0 {
				b.WriteString("  ")
			}
			fill := strings.Repeat(" ", widths[j]-lipgloss.Width(c))
			switch {
			case from <= j && j < to:
				b.WriteString(fill + c)
			case j < len(r)-1:
				b.WriteString(c + fill)
			default:
				b.WriteString(c)
			}
		}
	}
	return b.String()
}

// List writes one record a line, fields separated by "|".
func List(rows [][]string) string {
	var b strings.Builder
	for _, r := range rows {
		for i, c := range r {
			if i > 0 {
				b.WriteByte('|')
			}
			b.WriteString(strings.ReplaceAll(Escape(c), "\n", " "))
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// Escape replaces what a terminal would act on (control characters, bytes that are no UTF-8) by visible text. Line
// feeds stay, so that a cell may have several lines.
func Escape(s string) string {
	clean := true
	for _, r := range s {
		if unprintable(r) {
			clean = false
			break
		}
	}
	if clean {
		return s
	}
	var b strings.Builder
	for _, r := range s {
		switch {
		case r == '\t':
			b.WriteString(`\t`)
		case r == '\r':
			b.WriteString(`\r`)
		case altersLayout(r):
			fmt.Fprintf(&b, `\u%04x`, r)
		case unprintable(r):
			fmt.Fprintf(&b, `\x%02x`, r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

func unprintable(r rune) bool {
	return r < 0x20 && r != '\n' || r >= 0x7f && r < 0xa0 || altersLayout(r)
}

// altersLayout reports whether r breaks the line or changes the direction of the following text, and so could disguise a row.
func altersLayout(r rune) bool { return r >= 0x2028 && r <= 0x202e || r >= 0x2066 && r <= 0x2069 }

func escapeAll(cells []string) []string {
	out := make([]string, len(cells))
	for i, c := range cells {
		out[i] = Escape(c)
	}
	return out
}
