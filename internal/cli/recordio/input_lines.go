package recordio

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"time"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/wire"
)

// CSVFlag is embedded in the commands that send lines. It is not the default, because a stray quote in other text would join its lines.
type CSVFlag struct {
	CSV bool `name:"csv" help:"The input is CSV: a line break or separator in a quoted cell is part of the cell."`
}

// LineScanner reads one record per line, or per CSV row.
type LineScanner struct {
	*bufio.Scanner
	Line int // where the current record begins

	inv    *core.Invocation
	Next   int  // the number of the next line
	warned bool // of a quoted line break

	// The unfinished row, so that a long one is scanned only once.
	quotes  csvQuotes
	scanned int
}

func (f CSVFlag) NewLineScanner(inv *core.Invocation, r io.Reader) *LineScanner {
	s := &LineScanner{Scanner: bufio.NewScanner(r), inv: inv, Next: 1}
	s.Buffer(make([]byte, 64<<10), LongestLine+2)
	if s.Split(s.splitLine); f.CSV {
		s.Split(s.splitRow)
	}
	return s
}

func (s *LineScanner) splitLine(data []byte, atEOF bool) (int, []byte, error) {
	advance, line, err := bufio.ScanLines(data, atEOF)
	if advance == 0 {
		return 0, nil, err
	}
	if s.Line, s.Next = s.Next, s.Next+1; !s.warned && endsInQuotedCell(line) {
		s.warned = true
		s.inv.Warn("line %d ends inside a quoted cell, but each line is sent on its own; if the input is CSV, add --csv", s.Line)
	}
	return advance, line, err
}

func (s *LineScanner) splitRow(data []byte, atEOF bool) (int, []byte, error) {
	for ; s.scanned < len(data) && (data[s.scanned] != '\n' && data[s.scanned] != '\r' || s.quotes == inQuotes); s.scanned++ {
		s.quotes = s.quotes.after(data[s.scanned])
	}
	row, rest := data[:s.scanned], data[s.scanned:]
	switch {
	case len(data) == 0, !atEOF && (len(rest) == 0 || string(rest) == "\r"): // a line feed may follow
		return 0, nil, nil
	case s.quotes == inQuotes:
		return 0, nil, fmt.Errorf("the row at line %d has a quote that is never closed", s.Next)
	}
	s.Line, s.Next, s.quotes, s.scanned = s.Next, s.Next+1+bytes.Count(row, []byte("\n")), cellStart, 0
	end := min(1, len(rest))
	if bytes.HasPrefix(rest, []byte("\r\n")) {
		end++
	}
	if len(bytes.TrimSpace(row)) == 0 {
		return len(row) + end, row[:0], nil
	}
	return len(row) + end, row, nil
}

// csvQuotes is a position in a row whose cells are separated by commas, semicolons, tabs or bars.
type csvQuotes uint8

const (
	cellStart csvQuotes = iota
	inBareCell
	inQuotes
	afterQuote // which has ended the cell, unless another follows
)

func (q csvQuotes) after(c byte) csvQuotes {
	switch {
	case q == inQuotes && c == '"':
		return afterQuote
	case q == inQuotes, c == '"' && q != inBareCell:
		return inQuotes
	case c == ',', c == ';', c == '\t', c == '|', c == ' ' && q == cellStart:
		return cellStart
	}
	return inBareCell
}

// endsInQuotedCell reports whether a line is the first part of a well-formed CSV row.
func endsInQuotedCell(line []byte) bool {
	if bytes.Count(line, []byte(`"`))%2 == 0 {
		return false
	}
	q := cellStart
	for _, c := range line {
		if q = q.after(c); c == '"' && q == inBareCell {
			return false
		}
	}
	return q == inQuotes
}

// quotedCellLength returns the length of the quoted cell with which text begins, or 0.
func quotedCellLength(text []byte) int {
	q := cellStart
	for i, c := range text {
		if q = q.after(c); q < inQuotes {
			return i
		}
	}
	if q == afterQuote {
		return len(text)
	}
	return 0
}

// unquoteCell removes the quotes from text that is exactly one quoted cell.
func unquoteCell(text []byte) []byte {
	if len(text) == 0 || quotedCellLength(text) != len(text) {
		return text
	}
	return append([]byte{}, bytes.ReplaceAll(text[1:len(text)-1], []byte(`""`), []byte(`"`))...) // empty is not null
}

// Limits of one batch of lines, and of the input that is read ahead. See messagecmd.readAhead for a slow server.
const (
	SendBatchMessages = 1000
	SendBatchBytes    = 1 << 20
	SendBufferBytes   = 2 * SendBatchBytes
	SendLinger        = 5 * time.Millisecond
	LongestLine       = wire.MaxPayloadSize
)
