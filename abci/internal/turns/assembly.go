package turns

import "bytes"

// Assembly collects the parts of one proposal.
type Assembly struct {
	Label Label
	Count uint16
	Size  int
	Parts map[uint16][]byte
}

// add returns the proposal once it is complete. A part of another proposal discards the earlier ones.
func (a *Assembly) add(p Part) []byte {
	if a.Parts == nil || p.Label != a.Label || p.Count != a.Count {
		*a = Assembly{Label: p.Label, Count: p.Count, Parts: make(map[uint16][]byte)}
	}
	if a.Parts[p.Index] != nil || a.Size+len(p.Bytes) > bytesMax {
		return nil
	}
	a.Parts[p.Index], a.Size = bytes.Clone(p.Bytes), a.Size+len(p.Bytes)
	if len(a.Parts) < int(a.Count) {
		return nil
	}
	ordered := make([][]byte, a.Count)
	for i := range a.Count {
		ordered[i] = a.Parts[i]
	}
	return bytes.Join(ordered, nil)
}
