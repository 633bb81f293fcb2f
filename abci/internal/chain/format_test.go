package chain_test

import (
	"bytes"
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/chain"
	"github.com/twothirds-bft/twothirds/pbft"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the golden files; replicas of different releases then disagree")

func golden(t *testing.T, name string, got []byte) {
	file := filepath.Join("testdata", name)
	if *rewrite {
		require.NoError(t, os.WriteFile(file, got, 0o644))
	}
	want, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, string(want), string(got))
}

// sample returns a machine in which every field of the state is in use.
func sample(t testing.TB) *rig {
	r := newRig(t).open().heights("a")
	r.agree(90 * time.Minute)
	r.update(power(4, 7))
	r.update(power(1, 0))
	return r
}

// Replicas compare digests, results and snapshots, and later releases read the state. None of them may change.
func TestFormatsAreStable(t *testing.T) {
	r := sample(t)
	r.seq++
	results := r.Execute(&pbft.Block{Seq: r.seq, Ops: []pbft.Op{proposal(2, "b", "c"), proposal(2, "reject"), proposal(5), {Client: keys[0]}}})
	r.checkpoint()
	digest := r.Digest()
	golden(t, "replicated.txt", fmt.Appendf(nil, "genesis %x\ndigest %x\nresults %x\n", r.cfg.Genesis.Hash, digest[:], results))
	golden(t, "state.json", r.savedState())
	golden(t, "snapshot.bin", r.snapshot())

	restored := newRig(t).open()
	require.NoError(t, restored.restore(r.snapshot()))
	require.Equal(t, digest, restored.Digest())

	require.Equal(t, "50ac0201610002"+"6263", hex.EncodeToString(chain.Proposal{Only: 300, Txs: txsOf("a", "", "bc")}.Encode()))
	require.Equal(t, "Ssig", string(chain.Signature([]byte("sig"))))
	require.Equal(t, []chain.Verdict{1, 2, 3, 4, 5, 6}, []chain.Verdict{chain.Accepted, chain.Rejected, chain.Malformed, chain.NotValidator, chain.TooLarge, chain.Superseded})
}

func TestStateOfALaterReleaseIsRefused(t *testing.T) {
	r := sample(t)
	require.NoError(t, r.cfg.Journal.SaveState(bytes.Replace(r.savedState(), []byte(`"Format":1`), []byte(`"Format":2`), 1)))
	says(t, r.refuses((*rig).CatchUp), "written by a later release")
}

func TestMalformedProposals(t *testing.T) {
	_, ok := chain.ParseProposal(chain.Proposal{Txs: make([][]byte, chain.TxsMax)}.Encode())
	require.True(t, ok)
	for _, op := range [][]byte{
		nil, []byte("P"), []byte("Q\x00"), []byte("P\x80"), []byte("P\x00\x02a"), []byte("P\x00\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01a"),
		chain.Proposal{Only: -1}.Encode(), chain.Proposal{Txs: make([][]byte, chain.TxsMax+1)}.Encode(),
	} {
		_, ok := chain.ParseProposal(op)
		require.False(t, ok, "%.20q", op)
	}
}

func FuzzParseProposal(f *testing.F) {
	f.Add(chain.Proposal{Only: 300, Txs: txsOf("a", "", "bc")}.Encode())
	f.Add([]byte("P\x80\x00"))
	f.Fuzz(func(t *testing.T, op []byte) {
		chain.ParseOutcome(op)
		if p, ok := chain.ParseProposal(op); ok {
			again, ok := chain.ParseProposal(p.Encode())
			require.True(t, ok)
			require.Equal(t, p, again)
		}
	})
}

// Restore either fails, or leaves a machine that can restart with the same digest.
func FuzzRestore(f *testing.F) {
	f.Add(newRig(f).open().snapshot())
	f.Add(newRig(f).open().heights("a").snapshot())
	f.Add(sample(f).heights("b").snapshot())
	f.Fuzz(func(t *testing.T, snapshot []byte) {
		if r := newRig(t).open(); r.restore(snapshot) == nil {
			digest := r.Digest()
			require.Equal(t, digest, r.open().Digest())
			_, _ = r.try(proposal(0, "c")) // must not panic
		}
	})
}
