package metadata

// DecodeAddNode reads what [AddNode.Append] wrote. The error is a *CorruptError.
func DecodeAddNode(b []byte) (*AddNode, error) {
	r, o := newReader(b), new(AddNode)
	o.decode(r)
	if r.End(); !r.OK() {
		return nil, r.err(0)
	}
	return o, nil
}
