package record

// SetNonceStart makes the nonces predictable.
func (k *Keys) SetNonceStart(start uint64) { k.start = start }
