package message_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	. "github.com/twothirds-bft/twothirds/pbft/message"
)

// sealedPieces returns one piece for each backup, after alter has changed it.
func (w *fixture) sealedPieces(alter func(*Piece)) (list []*Piece) {
	for i := range w.members.Len() - 1 {
		list = append(list, &Piece{Epoch: w.epoch, Seq: 1, Size: 10, Data: []byte{byte(i)}})
	}
	SealPieces(list)
	for _, p := range list {
		alter(p)
	}
	return list
}

// A piece is valid only if its root covers its data at its index, and its fields are within their bounds (spec P3).
func TestCorruptPiece(t *testing.T) {
	w := newFixture(t, slices.Repeat([]uint64{1}, 7)...)
	for name, row := range map[string]struct {
		alter func(*Piece)
		want  error
	}{
		"unchanged":              {func(*Piece) {}, nil},
		"other data":             {func(p *Piece) { p.Data[0]++ }, ErrForm},
		"another root":           {func(p *Piece) { p.Root[0]++ }, ErrForm},
		"another sibling":        {func(p *Piece) { p.Path[1][0]++ }, ErrForm},
		"the neighbor's index":   {func(p *Piece) { p.Index ^= 1 }, ErrForm},
		"an index of no backup":  {func(p *Piece) { p.Index += 8 }, ErrForm},
		"a tree of only itself":  {func(p *Piece) { SealPieces([]*Piece{p}) }, ErrForm},
		"another epoch":          {func(p *Piece) { p.Epoch++ }, ErrEpoch},
		"genesis":                {func(p *Piece) { p.Seq = 0 }, ErrForm},
		"an empty body":          {func(p *Piece) { p.Size = 0 }, ErrForm},
		"a body above the limit": {func(p *Piece) { p.Size = 2 << 20 }, ErrForm},
	} {
		for i, p := range w.sealedPieces(row.alter) {
			_, err := w.validator.Verify(memberID(0), p)

			require.ErrorIs(t, err, row.want, "%s, piece %d", name, i)
		}
	}
}
