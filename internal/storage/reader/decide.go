package reader

import (
	"bytes"

	"github.com/whippetmq/whippet/internal/storage/record"
)

// action is what a batch contributes to a result.
type action uint8

const (
	actionStop     action = iota // nothing, and the read ends before it
	actionSkip                   // nothing: it precedes the query, or is hidden
	actionGap                    // a gap record in its place: it is hidden, and the read is an export
	actionVerbatim               // the whole record, in its stored format
	actionConvert                // its messages, after conversion to a plain Iggy batch
	actionMessages               // its messages, all or a slice
	actionRuns                   // the messages of a sparse record, each run as a batch of its own
	actionOutline                // a slice of its messages, read block by block
)

// location says where the bytes of a batch are. Exactly one field is set.
type location struct {
	cached  *Cached
	scanner *record.Scanner // has peeked at the record
	run     *record.Run     // of the image or of a sparse record
}

// header returns the bytes of the record's header, or nil for a run.
func (at location) header(h *record.Header) []byte {
	switch {
	case at.cached != nil:
		return at.cached.Data[:record.HeaderSize]
	case at.scanner != nil:
		return at.scanner.Buf[at.scanner.BufferIndex(h):][:record.HeaderSize]
	}
	return nil
}

// addRecord adds what a batch contributes to the result, and reports whether more can follow. It requires wantsMore.
func (rd *read) addRecord(h *record.Header, at location) (act action, more bool, err error) {
	switch act, err = rd.decide(h, at); {
	case err != nil, act == actionStop:
	case act == actionSkip:
		more = rd.wantsMore()
	case act == actionGap:
		more = rd.addGap(h, at.header(h))
	case act == actionRuns:
		more, err = rd.addSparse(h, at)
	case act == actionConvert:
		more, err = rd.addConverted(h, at)
	case act == actionOutline && at.cached != nil:
		more, err = rd.addByOutline(h, bytes.NewReader(at.cached.Data))
	case act == actionOutline:
		more, err = rd.addByOutline(h, at.scanner.File)
	default:
		var b batch
		if err = rd.load(&b, h, at); err == nil {
			err = rd.decrypt(&b)
		}
		if err == nil && h.Marker {
			more = rd.addMarker(h, &b)
		} else if err == nil && h.Sparse {
			more = rd.exportSparse(h, &b)
		} else if err == nil && act == actionVerbatim {
			more = rd.addVerbatim(h, &b, b.data)
		} else if err == nil {
			more, err = rd.addMessages(h, &b)
		}
	}
	return act, more, err
}

// decide chooses the action for a batch from its header alone, so that no body is read in vain. It moves the read past a hidden batch.
//
// The order of the rules matters. The filter comes before any limit, or a hidden batch that is too large would fail the read. The test
// for a full result comes before that of the memory budget, which concerns only a batch that is going to be read.
func (rd *read) decide(h *record.Header, at location) (action, error) {
	q := &rd.query
	switch {
	case h.NextOffset() <= rd.next:
		return actionSkip, nil
	case h.Offset > rd.next:
		return actionStop, errMissing // offsets are dense; addRuns passes over the gaps of compaction itself
	case h.Sparse && q.Form != AsExport:
		return actionRuns, nil // each run is decided on its own
	case q.Filter != nil && !q.Filter(batchOf(h, at)), h.Marker && q.Form != AsStored:
		if q.Form == AsExport {
			return actionGap, nil
		}
		rd.next, rd.Hidden = min(h.NextOffset(), rd.view.End), rd.Hidden+h.Length
		return actionSkip, nil
	case at.run != nil:
		return actionMessages, nil // what is left of a batch need not stay together
	}

	skip, want := rd.wanted(h)
	all := want == uint64(h.Count)
	verbatim := q.Form == AsStored && (!h.Compressed || q.KeepCompressed) || q.Form == AsExport && (h.Packed || h.Compressed || h.Sparse) ||
		q.Form == AsCompressed && h.Compressed && all && int(h.UnpackedLength) <= rd.bytesLeft
	convert := !verbatim && (h.Packed || h.Compressed)
	indivisible := verbatim || q.Form == AsStored
	size := int(h.Length)
	if convert {
		size = int(h.UnpackedLength)
	}

	switch {
	case indivisible && h.NextOffset() > rd.view.End:
		return actionStop, nil
	case (indivisible || all) && rd.Count > 0 && size > rd.bytesLeft+rd.exemption(h.Packed):
		return actionStop, nil // the next read can take it in one piece
	case convert && q.Aligned && h.Compressed && rd.Count > 0:
		return actionStop, nil
	case convert:
		return actionConvert, nil // the budget depends on whether the cache has it
	case verbatim:
		return actionVerbatim, rd.checkBudget(size)
	case (skip > 0 || !all || size > rd.bytesLeft) && rd.prefersOutline(h, at):
		return actionOutline, nil
	}
	return actionMessages, rd.checkBudget(size)
}

func batchOf(h *record.Header, at location) Batch {
	if at.run != nil {
		return Batch{BaseOffset: at.run.Base, Timestamp: at.run.Time, First: at.run.First(), Next: at.run.Next()}
	}
	return Batch{BaseOffset: h.Offset, Timestamp: h.Timestamp, First: h.Offset, Next: h.NextOffset(), Header: at.header(h)}
}

// prefersOutline reports whether a slice of a plain batch costs less by its outline than from the whole batch.
func (rd *read) prefersOutline(h *record.Header, at location) bool {
	switch {
	case h.Length < outlineBytes || h.Count < 2 || rd.query.WholeBatches:
		return false
	case at.cached == nil || h.Length >= outlineCachedBytes:
		return true
	}
	_, encrypted := record.KeyOf(at.cached.Data)
	return encrypted || rd.query.MaxBatch > 0 && h.Length > int64(rd.query.MaxBatch)
}
