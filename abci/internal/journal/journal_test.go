package journal_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/abci/internal/journal"
	"github.com/twothirds-bft/twothirds/storage"
)

// heightOf returns a height. A transaction with a leading "!" is the rest of it, and fails.
func heightOf(height int64, txs ...string) *journal.Height {
	h := &journal.Height{
		At: journal.Position{Seq: 300, Op: 2}, LastHash: []byte{0xA1}, LastAppHash: []byte{0xA2}, ValidatorsHash: []byte{0xA3}, ResultsHash: []byte{0xA4},
		Request: &abci.RequestFinalizeBlock{Height: height, Time: time.Unix(1, 2).UTC()}, Response: &abci.ResponseFinalizeBlock{AppHash: []byte{0xA5}},
	}
	for _, tx := range txs {
		result := new(abci.ExecTxResult)
		if rest, failed := strings.CutPrefix(tx, "!"); failed {
			tx, result.Code, result.Log = rest, 1, "no"
		}
		h.Request.Txs, h.Response.TxResults = append(h.Request.Txs, []byte(tx)), append(h.Response.TxResults, result)
	}
	h.TxHashes = journal.HashAll(h.Request.Txs)
	return h
}

func open(t *testing.T, store journal.Storage, heights ...*journal.Height) *journal.Journal {
	j, err := journal.Open(store)
	require.NoError(t, err)
	t.Cleanup(func() { _ = j.Close() })
	for _, h := range heights {
		require.NoError(t, j.Append(h))
	}
	return j
}

func reopen(t *testing.T, j *journal.Journal, store journal.Storage) *journal.Journal {
	require.NoError(t, j.Close())
	return open(t, store)
}

func stateOf(t *testing.T, j *journal.Journal) []byte {
	state, err := j.State()
	require.NoError(t, err)
	return state
}

func span(j *journal.Journal) [2]int64 {
	first, last := j.Range()
	return [2]int64{first, last}
}

// place returns the height and the index of a transaction, or zeros.
func place(t *testing.T, j *journal.Journal, tx string, through int64) [2]int64 {
	h, i, err := j.Tx(sha256.Sum256([]byte(tx)), through)
	if err != nil {
		require.ErrorIs(t, err, journal.ErrNoTx)
		return [2]int64{}
	}
	return [2]int64{h.Request.Height, int64(i)}
}

// storedHeight must stay readable in every later release.
const storedHeight = "01" + "ac02" + "02" + "01a1" + "01a2" + "01a3" + "01a4" +
	"10" + "0a0161" + "0a0162" + "1200" + "2807" + "320408011002" +
	"0d" + "1200" + "120608011a026e6f" + "2a01a5"

func TestHeightFormat(t *testing.T) {
	want := heightOf(7, "a", "!b")
	b, err := want.AppendTo(nil)
	require.NoError(t, err)
	require.Equal(t, storedHeight, hex.EncodeToString(b))
	got, err := journal.DecodeHeight(b)
	require.NoError(t, err)
	require.Equal(t, want, got)

	malformed := [][]byte{append(bytes.Clone(b), 0), append([]byte{2}, b[1:]...)}
	for size := range b {
		malformed = append(malformed, b[:size])
	}
	for _, b := range malformed {
		_, err := journal.DecodeHeight(b)
		require.ErrorContains(t, err, "malformed or was written by a later release")
	}
}

func FuzzDecodeHeight(f *testing.F) {
	seed, _ := hex.DecodeString(storedHeight)
	f.Add(seed)
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := journal.DecodeHeight(b)
		if err != nil {
			return
		}
		b, err = h.AppendTo(nil)
		require.NoError(t, err)
		h, err = journal.DecodeHeight(b)
		require.NoError(t, err)
		again, err := h.AppendTo(nil)
		require.NoError(t, err)
		require.Equal(t, b, again)
	})
}

func TestOnDiskAcrossReset(t *testing.T) {
	parent := t.TempDir()
	dir := journal.Dir(filepath.Join(parent, "abci", "journal"))
	j := open(t, dir, heightOf(7, "a"), heightOf(8))
	require.NoError(t, j.PutMeta(3, []byte("first")))
	require.NoError(t, j.PutMeta(3, []byte("again")))
	require.NoError(t, j.SaveState([]byte("state")))
	_, err := journal.Open(dir)
	require.ErrorContains(t, err, string(dir), "a second replica must not share the journal")

	j = reopen(t, j, dir)
	require.Equal(t, [2]int64{7, 8}, span(j))
	require.Equal(t, "state", string(stateOf(t, j)))
	meta, err := j.Meta(3)
	require.NoError(t, err)
	require.Equal(t, "again", string(meta))
	for _, height := range []int64{-1, 0, 6, 9} {
		_, err = j.Height(height)
		require.ErrorIs(t, err, journal.ErrNoHeight)
		require.ErrorContains(t, err, "this replica has 7 to 8")
	}

	for range 2 {
		require.NoError(t, j.Reset())
		require.Zero(t, span(j))
		require.Nil(t, stateOf(t, j))
		require.NoError(t, j.Append(heightOf(2, "b")))
	}
	j = reopen(t, j, dir)
	require.Equal(t, [2]int64{2, 2}, span(j))
	require.Zero(t, place(t, j, "a", 9))
	meta, err = j.Meta(3)
	require.NoError(t, err)
	require.Nil(t, meta)

	require.NoError(t, j.Close())
	require.NoError(t, dir.Remove()) // a crash in the middle of Reset
	require.Zero(t, span(open(t, dir)))
	left, err := os.ReadDir(filepath.Join(parent, "abci"))
	require.NoError(t, err)
	require.Len(t, left, 1)
}

func TestCompactionOnDisk(t *testing.T) {
	dir := journal.Dir(filepath.Join(t.TempDir(), "journal"))
	j := open(t, dir)
	require.NoError(t, j.SaveState([]byte("state")))
	for height := range int64(4) { // the first two fill a segment
		h := heightOf(height+1, strconv.FormatInt(height+1, 10))
		if height < 2 {
			h.Response.TxResults[0].Data = make([]byte, 9<<20)
		}
		require.NoError(t, j.Append(h))
		require.NoError(t, j.Sync())
	}
	require.NoError(t, j.Compact(9, -1))
	require.Equal(t, [2]int64{1, 4}, span(j))
	require.NoError(t, j.Compact(9, 4))
	require.Zero(t, place(t, j, "1", 4))

	j = reopen(t, j, dir)
	require.Greater(t, span(j)[0], int64(1))
	_, err := j.Height(1)
	require.ErrorIs(t, err, journal.ErrNoHeight)
	require.Equal(t, [2]int64{4, 0}, place(t, j, "4", 4))
	require.Equal(t, "state", string(stateOf(t, j)))
}

func TestDamageIsReported(t *testing.T) {
	dir := journal.Dir(filepath.Join(t.TempDir(), "journal"))
	j := open(t, dir)
	for i, tx := range []string{"pay 100", "b", "c"} {
		require.NoError(t, j.Append(heightOf(int64(i+1), tx)))
		require.NoError(t, j.Sync())
	}
	require.NoError(t, j.Close())
	files, err := filepath.Glob(filepath.Join(string(dir), "heights", "*"))
	require.NoError(t, err)
	for _, file := range files {
		b, err := os.ReadFile(file)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(file, bytes.Replace(b, []byte("pay 100"), []byte("pay 900"), 1), 0o600))
	}
	for range 2 { // the failure leaves no lock behind
		_, err = journal.Open(dir)
		require.ErrorIs(t, err, storage.ErrCorrupt)
		require.ErrorContains(t, err, string(dir))
	}
}

func TestLargestHeightKeepsItsResults(t *testing.T) {
	h := heightOf(1, "a", string(make([]byte, 32<<20)))
	h.Response.TxResults[1].Data = h.Request.Txs[1]
	stored, _, err := open(t, new(journal.Memory), h).Tx(h.TxHashes[0], 1)
	require.NoError(t, err)
	require.True(t, reflect.DeepEqual(h, stored))
}

func TestLargeState(t *testing.T) {
	dir := journal.Dir(filepath.Join(t.TempDir(), "journal"))
	file := filepath.Join(string(dir), "blocks", "files", "state")
	j := open(t, dir)
	for i, size := range []int{48 << 20, storage.StateBytesMax + 1, storage.StateBytesMax, storage.StateBytesMax + 1} {
		state := bytes.Repeat([]byte{byte(i)}, size)
		require.NoError(t, j.SaveState(state))
		j = reopen(t, j, dir)
		require.True(t, bytes.Equal(state, stateOf(t, j)), size)
		_, err := os.Stat(file)
		require.Equal(t, size > storage.StateBytesMax, err == nil)
	}
	for _, size := range []int64{100, 1} {
		require.NoError(t, os.Truncate(file, size))
		_, err := j.State()
		require.ErrorIs(t, err, storage.ErrCorrupt)
	}
}

func TestHugeResultsAreLeftOut(t *testing.T) {
	h := heightOf(1, "a")
	h.Response.TxResults[0].Data = make([]byte, storage.EntryBytesMax)
	h.Response.ValidatorUpdates = []abci.ValidatorUpdate{abci.Ed25519ValidatorUpdate(make([]byte, 32), 1)}
	j := open(t, new(journal.Memory), h)
	stored, err := j.Height(1)
	require.NoError(t, err)
	require.False(t, stored.HasResults())
	require.Equal(t, &abci.ResponseFinalizeBlock{AppHash: h.Response.AppHash, ValidatorUpdates: h.Response.ValidatorUpdates}, stored.Response)
	require.True(t, h.HasResults(), "the sender still gets the result")
	require.Zero(t, place(t, j, "a", 1))
}

// The index gives the same answers whether it has seen the heights or was loaded from them.
func TestTxIndex(t *testing.T) {
	store := new(journal.Memory)
	j := open(t, store, heightOf(1, "ok first", "!ok later", "!never"), heightOf(2, "!ok first", "ok later", "!never", "twice", "!twice"), heightOf(3, "new"))
	for range 2 {
		for tx, want := range map[string][2]int64{"ok first": {1, 0}, "ok later": {2, 1}, "never": {2, 2}, "twice": {2, 3}, "new": {}, "unknown": {}} {
			require.Equal(t, want, place(t, j, tx, 2), tx)
		}
		require.Equal(t, [2]int64{3, 0}, place(t, j, "new", 3))
		j = reopen(t, j, store)
	}
	similar := sha256.Sum256([]byte("new"))
	similar[31]++
	_, _, err := j.Tx(similar, 3)
	require.ErrorIs(t, err, journal.ErrNoTx)
}

func lastExecution(j *journal.Journal, tx string) [2]int64 {
	height, after := j.LastExecution(sha256.Sum256([]byte(tx)))
	return [2]int64{height, after}
}

func TestLastExecution(t *testing.T) {
	store, lean := new(journal.Memory), heightOf(7, "without result")
	lean.Response.TxResults = nil
	j := open(t, store, heightOf(5, "again", "!failed"), heightOf(6, "!again"))
	for range 2 {
		for tx, want := range map[string]int64{"again": 6, "failed": 5, "unknown": 0} {
			require.Equal(t, [2]int64{want, 4}, lastExecution(j, tx), tx)
		}
		j = reopen(t, j, store)
	}
	require.NoError(t, j.Append(lean))
	require.NoError(t, j.Append(heightOf(8)))
	for range 2 {
		require.Equal(t, [2]int64{0, 7}, lastExecution(j, "without result"))
		j = reopen(t, j, store)
	}
	require.NoError(t, j.Reset())
	require.NoError(t, j.Append(heightOf(20)))
	require.Equal(t, [2]int64{0, 19}, lastExecution(j, "again"))
}

func TestSucceededCoversTheLastTenThousand(t *testing.T) {
	store := new(journal.Memory)
	j := open(t, store, heightOf(1, "too old", "oldest"), heightOf(2, make([]string, 9997)...), heightOf(3, "!failed", "newest"))
	for range 2 {
		for tx, want := range map[string]bool{"too old": false, "oldest": true, "failed": false, "newest": true, "unknown": false} {
			require.Equal(t, want, j.Succeeded(sha256.Sum256([]byte(tx))), tx)
		}
		j = reopen(t, j, store)
	}
	require.NoError(t, j.Append(heightOf(4, "next")))
	require.False(t, j.Succeeded(sha256.Sum256([]byte("oldest"))))
}

func TestTxIndexIsBounded(t *testing.T) {
	j, height := open(t, new(journal.Memory), heightOf(1, "old")), int64(1)
	const each = journal.TxsIndexed / 10
	h := heightOf(0, make([]string, each)...)
	fill := func(heights int) {
		for range heights {
			height++
			h.Request.Height = height
			for i := range h.TxHashes {
				h.TxHashes[i] = journal.Hash{byte(height), byte(i), byte(i >> 8)}
			}
			require.NoError(t, j.Append(h))
		}
	}
	fill(11)
	require.Equal(t, [2]int64{1, 0}, place(t, j, "old", height))
	fill(10)
	require.Zero(t, place(t, j, "old", height))
	require.Equal(t, [2]int64{0, 11}, lastExecution(j, "old"))
}
