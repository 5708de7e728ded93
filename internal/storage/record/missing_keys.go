package record

import "fmt"

// A replica can store encrypted batches without their key, but cannot serve them. The methods in this file let a node notice that when
// the batches arrive from another node, and not when a consumer asks for them.

// WatchMissing enables AdmitEntry and AdmitKey. stored is called before a batch is stored whose key is not here. WatchMissing must be
// called before the keys are shared.
func (k *Keys) WatchMissing(stored func(KeyID)) { k.missing = stored }

// Watches reports whether WatchMissing was called.
func (k *Keys) Watches() bool { return k != nil && k.missing != nil }

// AdmitEntry is AdmitKey for the data of an entry that another node has sent. It accepts any input.
func (k *Keys) AdmitEntry(data []byte, refuse bool) error {
	if kind, body, control := ParseControl(data); control {
		if data = body; kind != KindKept {
			return nil
		}
	}
	if len(data) < HeaderSize {
		return nil
	}
	if id, encrypted := KeyOf(data); encrypted {
		return k.AdmitKey(id, refuse)
	}
	return nil
}

// AdmitKey checks the key of a batch that is about to be stored. If the key is missing, it fails if refuse is set, and otherwise reports
// the key. It requires Watches.
func (k *Keys) AdmitKey(id KeyID, refuse bool) error {
	switch {
	case k.Has(id):
	case refuse:
		return fmt.Errorf("the messages are encrypted with key %s: add it to encryption.key on this node, or cancel the move", id)
	default:
		k.missing(id)
	}
	return nil
}
