package dispersal

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// cluster has the members 0 to n-1 in epoch 1.
type cluster struct {
	*message.Members
	door *message.Door
}

func equal(n int) []uint64 { return slices.Repeat([]uint64{1}, n) }

func newCluster(t testing.TB, powers ...uint64) cluster {
	var list []message.Member
	for i, p := range powers {
		list = append(list, message.Member{ID: message.ReplicaID(i), Key: message.PublicKey{byte(i), byte(i >> 8)}, Power: p})
	}
	m, err := message.NewMembers(1, list)
	require.NoError(t, err)
	return cluster{m, message.NewDoor(message.Digest{}, m, nil, false, message.Limits{})}
}

func (c cluster) validate(from message.ReplicaID, frame []byte) (message.Verified, error) {
	m, err := wire.Decode(frame)
	if err != nil {
		return message.Verified{}, err
	}
	return c.door.Verify(from, m)
}

func (c cluster) window(self int) Window {
	return Window{Members: c.Members, Self: self, High: 8, Ahead: 12, Bytes: 1 << 20}
}

func (c cluster) pieces(b *message.Body) (list []*message.Piece) {
	for _, s := range Split(c.Members, b) {
		list = append(list, s.Piece)
	}
	return list
}

func body(v message.View, s message.Seq, size int) *message.Body {
	b := &message.Body{Header: message.Header{Epoch: 1, View: v, Seq: s, PayloadKind: message.PayloadBatch}, Raw: make([]byte, size)}
	_, _ = rand.NewChaCha8([32]byte{}).Read(b.Raw)
	b.Header.SetPayload(b.Raw)
	return b
}

func everybody(int, message.Seq) bool { return true }

// Spec P1 and the size limit of spec P2.
func TestCodeOf(t *testing.T) {
	for _, tc := range []struct {
		powers []uint64
		view   message.View
		needed int
		usable bool
	}{
		{equal(1), 0, 0, false},
		{equal(3), 0, 2, false},
		{equal(4), 0, 2, true},
		{equal(7), 9, 4, true},
		{equal(100), 0, 66, true},
		{[]uint64{9, 1, 1, 1}, 0, 0, false},
		{[]uint64{9, 1, 1, 1}, 1, 1, false},
		{[]uint64{1, 1, 1, 1, 3, 3}, 0, 2, true},
		{[]uint64{0, 1, 0, 1, 1, 1}, 0, 2, true},
	} {
		members := newCluster(t, tc.powers...).Members
		c := CodeOf(members, tc.view)
		require.Equal(t, tc.needed, c.Needed, "%+v", tc)
		require.Equal(t, tc.usable, c.Saves(4096), "%+v", tc)
		require.Equal(t, tc.usable, Split(members, body(tc.view, 1, 1)) != nil, "%+v", tc)
		require.False(t, c.Saves(256), "%+v", tc)
	}
}

// Each code is tested at both ends of its range, also with far more parity than data (spec P1, P3, P4).
func TestAnyNeededPiecesGiveTheBody(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for _, n := range []int{4, 7, 21, 22, 100, 129, 130, 300, 1024} {
		for _, voters := range []int{n, max(n/2, 4), 4} {
			t.Run(fmt.Sprintf("%d of %d", voters, n), func(t *testing.T) {
				c, b := newCluster(t, append(equal(voters), make([]uint64, n-voters)...)...), body(2, 1, 1+random.IntN(50000))
				sends := Split(c.Members, b)
				random.Shuffle(len(sends), func(i, j int) { sends[i], sends[j] = sends[j], sends[i] })
				var table Table
				w := c.window(int(sends[0].To[0]))
				w.View, sends[0].To[0] = 2, 2
				table.Move(w)
				for _, s := range sends[:CodeOf(c.Members, 2).Needed] {
					require.Empty(t, table.Take(everybody).Decode)
					_, err := c.door.Verify(s.To[0], s.Piece)
					require.NoError(t, err)
					table.Add(s.To[0], s.Piece)
				}
				jobs := table.Take(everybody).Decode
				require.Len(t, jobs, 1)
				v, err := jobs[0].Run(c.validate)
				require.NoError(t, err)
				require.Equal(t, b, v.Message())
				require.EqualValues(t, 2, v.From())
				require.Zero(t, table.Bytes())
			})
		}
	}
}

// The root covers every byte of every piece, so these vectors pin the three codes and the tree (spec P1).
func TestGoldenRoots(t *testing.T) {
	var got []string
	for _, n := range []int{4, 7, 21, 22, 129, 130} {
		got = append(got, newCluster(t, equal(n)...).pieces(body(0, 1, 10000))[0].Root.String())
	}
	require.Equal(t, []string{"369041bb40b04d42", "e492c6e75270fbef", "cf1f362f2dfe33de", "ec6b3266d3861e1d", "40b7e9940d80559c", "3286b159a0a4a3bd"}, got)
}

func TestBodyOfAnotherEpochIsSentWhole(t *testing.T) {
	b := body(0, 1, 1000)
	b.Header.Epoch--
	require.Nil(t, Split(newCluster(t, equal(4)...).Members, b))
}

func TestBodyWithoutAFrameHasNoPieces(t *testing.T) {
	b := body(0, 1, 0)
	b.Raw = make([]byte, wire.FrameMax)

	require.Nil(t, Split(newCluster(t, equal(4)...).Members, b))
}

// Only what the primary has done makes a job invalid (spec P3).
func TestInvalidPieces(t *testing.T) {
	c := newCluster(t, equal(4)...)
	for name, spoil := range map[string]func(*message.Piece){
		"payload":     func(p *message.Piece) { p.Data[400]++ },
		"kind":        func(p *message.Piece) { p.Data[0] = byte(message.KindRequests) },
		"size":        func(p *message.Piece) { p.Size-- },
		"another seq": func(p *message.Piece) { p.Seq++ },
	} {
		r, list := c.backup(1), c.pieces(body(0, 1, 1000))
		for _, p := range list {
			spoil(p)
		}
		message.SealPieces(list)
		_, err := r.from(list, 0, 2).Decode[0].Run(c.validate)
		require.ErrorIs(t, err, ErrInvalid, name)
	}
	job := c.backup(1).from(c.pieces(body(0, 1, 1000)), 0, 2).Decode[0]
	_, err := job.Run(func(message.ReplicaID, []byte) (message.Verified, error) { return message.Verified{}, message.ErrEpoch })
	require.Equal(t, message.ErrEpoch, err)
}

func TestValidation(t *testing.T) {
	c := newCluster(t, equal(4)...)
	for name, spoil := range map[string]func(*message.Piece){
		"data":         func(p *message.Piece) { p.Data[0]++ },
		"index":        func(p *message.Piece) { p.Index = 1 },
		"index beyond": func(p *message.Piece) { p.Index = 4 },
		"long path":    func(p *message.Piece) { p.Path, p.Root = append(p.Path, p.Root), p.Root.Extend(p.Root) },
		"no size":      func(p *message.Piece) { p.Size = 0 },
		"oversize":     func(p *message.Piece) { p.Size = 1 << 31 },
		"seq":          func(p *message.Piece) { p.Seq = 1 << 63 },
		"epoch":        func(p *message.Piece) { p.Epoch++ },
	} {
		p := c.pieces(body(0, 1, 1000))[0]
		spoil(p)
		_, err := c.door.Verify(0, p)
		require.Error(t, err, name)
	}
}
