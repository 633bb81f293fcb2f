package solo

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft"
)

type pooled struct {
	work chan chan []byte
}

func (p pooled) Execute(b *pbft.Block) (out [][]byte) {
	for range b.Ops {
		answer := make(chan []byte)
		p.work <- answer
		out = append(out, <-answer)
	}
	return out
}

func (pooled) Digest() pbft.Digest { return pbft.Digest{} }

type plain struct{ pooled }

func (plain) Execute(b *pbft.Block) [][]byte { return make([][]byte, len(b.Ops)) }

func TestWaitsForAPool(t *testing.T) {
	work := make(chan chan []byte)
	defer close(work)
	go func() {
		for answer := range work {
			answer <- []byte("ok")
		}
	}()
	blocks := [][]Op{{{Data: []byte("a")}}, {{Data: []byte("b")}}, {{Data: []byte("c")}}}
	require.True(t, (&Tester{Open: func(string) (pbft.Application, error) { return pooled{work}, nil }}).waits(blocks))
	require.False(t, (&Tester{Open: func(string) (pbft.Application, error) { return plain{}, nil }}).waits(blocks))
}

// founded panics unless its blocks have initial data.
type founded struct{ plain }

func (f founded) Execute(b *pbft.Block) [][]byte {
	if b.InitialData == "" {
		panic("no initial data")
	}
	return f.plain.Execute(b)
}

func TestProbesPassTheInitialDataOrAssumeTheWorst(t *testing.T) {
	blocks := [][]Op{{{Data: []byte("a")}}}
	x := &Tester{Open: func(string) (pbft.Application, error) { return founded{}, nil }}
	require.True(t, x.lasting(blocks))
	require.True(t, x.waits(blocks))

	x.InitialData = "alice"
	require.False(t, x.lasting(blocks))
	require.False(t, x.waits(blocks))
}
