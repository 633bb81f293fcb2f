package history

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/cert"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/base/configfile"
	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/base/genesis"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/server/cli"
	"github.com/twothirds-bft/twothirds/internal/server/setup"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	bt "github.com/twothirds-bft/twothirds/internal/store/backup/backuptest"
	"github.com/twothirds-bft/twothirds/internal/store/backup/replay"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// counter is an application in memory. Each operation returns its own number.
type counter struct {
	extension.Point

	count   byte
	report  func(*Call)
	version uint32
	failsAt message.Seq
}

func (c *counter) Execute(b *pbft.Block) (results [][]byte) {
	if b.Seq == c.failsAt {
		panic("a bug")
	}
	for _, op := range b.Ops {
		c.count++
		results = append(results, fmt.Append(nil, "+", c.count))
		if c.report != nil {
			c.report(&Call{Kind: Operation, Block: b.Seq, Data: op.Data, Result: results[len(results)-1]})
		}
	}
	return results
}

func (c *counter) Snapshot(w io.Writer) error {
	_, err := w.Write([]byte{c.count})
	return err
}

func (c *counter) Restore(r io.Reader) error {
	var b [1]byte
	_, err := io.ReadFull(r, b[:])
	c.count = b[0]
	return err
}

func (c *counter) Walk(visit func(string, []byte) bool) error {
	visit("count", fmt.Append(nil, c.count))
	return nil
}

func (c *counter) Digest() pbft.Digest               { return sha256.Sum256([]byte{c.count}) }
func (c *counter) Versions() (oldest, newest uint32) { return c.version, c.version }
func (c *counter) OnCall(report func(*Call))         { c.report = report }
func (*counter) SetBudget(int64) (bool, error)       { return false, nil }
func (*counter) Applied() (message.Seq, error)       { return 0, nil }
func (*counter) Meta(message.Seq) ([]byte, error)    { return nil, nil }
func (*counter) CopyTo(string) error                 { return errors.ErrUnsupported }
func (*counter) Forget(message.Seq) error            { return nil }

// cluster is a chain, and the true states after its blocks. It implements replay.Steps.
type cluster struct {
	*bt.Chain

	executor *exec.Executor
	digests  map[message.Seq]core.Executed
	streams  map[message.Seq][]byte
}

func clusterOf(t *testing.T, chain *bt.Chain) *cluster {
	c := &cluster{Chain: chain, digests: make(map[message.Seq]core.Executed), streams: make(map[message.Seq][]byte)}
	c.executor = exec.New(exec.Config{App: exec.Bind(new(counter)), Cluster: c.Cluster, Members: c.Epochs.Members(), Interval: bt.Interval})
	require.NoError(t, c.executor.AskVersions())
	return c
}

// learn executes a backup.
func (c *cluster) learn(t *testing.T, file []byte) {
	require.NoError(t, replay.Replay{Executor: c.executor, Steps: c}.Run(bt.Must(backup.NewReader(bytes.NewReader(file), c.Cluster))))
}

func (*cluster) Restore(*snapshot.Manifest, io.Reader) error { return errors.ErrUnsupported }

func (c *cluster) Execute(b *backup.Block) error {
	var stream bytes.Buffer
	err := c.executor.Apply(&core.Decided{Block: b.Block, Point: b.Point, Old: true}, nil, nil)
	bt.Must(c.executor.Snapshot(&stream))
	c.digests[b.Point.Seq], c.streams[b.Point.Seq] = bt.Must(c.executor.Digests()), stream.Bytes()
	return err
}

// increment returns a request of the session that block 1 opens.
func increment(number uint64) message.Request {
	return message.Request{Session: message.SessionID{Seq: 1}, Number: number, Awaited: 1, Op: []byte("increment")}
}

// newCluster returns a cluster with 8 blocks. Each after the first has two operations.
func newCluster(t *testing.T) *cluster {
	chain := bt.Begin(message.Genesis{})
	chain.Append(bt.BlockOf(message.Request{Type: message.RequestOpen, Number: 1}))
	for i := range uint64(7) {
		chain.Append(bt.BlockOf(increment(2*i+1), increment(2*i+2)))
	}
	c := clusterOf(t, chain)
	c.learn(t, c.backup(t, c.upTo(c.Commit(8))))
	return c
}

// right returns the true checkpoint after a block.
func (c *cluster) right(seq message.Seq, again uint64) *message.CheckpointCert {
	return c.Checkpoint(seq, c.digests[seq].State, c.digests[seq].Clients, again)
}

// wrong returns a checkpoint of a program with other rules.
func (c *cluster) wrong(seq message.Seq, again uint64) *message.CheckpointCert {
	return c.Checkpoint(seq, message.Digest{1}, c.digests[seq].Clients, again)
}

// part is a part of a backup.
type part func(*backup.Writer) error

func (c *cluster) backup(t *testing.T, parts ...part) []byte {
	var file bytes.Buffer
	w := bt.Must(backup.NewWriter(&file, &c.Genesis))
	for _, write := range parts {
		require.NoError(t, write(w))
	}
	require.NoError(t, w.Close())
	return file.Bytes()
}

// upTo adds the blocks up to a certificate.
func (c *cluster) upTo(proof message.Message) part {
	last := proof.(interface{ Point() message.Point }).Point().Seq
	return func(w *backup.Writer) error { return w.Blocks(c.Blocks[w.Summary().Last.Seq+1:last+1], nil, proof) }
}

// endsWith adds the end of epoch 0.
func (c *cluster) endsWith(end *message.CheckpointCert) part {
	return func(w *backup.Writer) error { return w.Epochs(c.ReplaceAt(end.CheckpointBody).Epochs) }
}

// snapshot adds a certified snapshot of block 4, which names some digests.
func (c *cluster) snapshot(stream []byte, state, clients message.Digest) part {
	_, m := c.Snapshot(4, stream, 0)
	m.State, m.Clients = state, clients
	return func(w *backup.Writer) error { return errors.Join(w.Snapshot(c.Certify(m), m), w.Chunk(stream)) }
}

// enter changes into a new directory with the cluster's genesis.toml.
func (c *cluster) enter(t *testing.T) {
	t.Chdir(t.TempDir())
	g := &c.Genesis
	file := genesis.File{Name: g.Name, Interval: uint64(g.Interval), Unsigned: g.Unsigned, OpBytes: g.OpBytes}
	for _, m := range g.Members {
		address := configfile.Address(fmt.Sprintf("replica%d.example:7600", m.ID))
		file.Members = append(file.Members, genesis.Member{ID: uint32(m.ID), Key: crypto.FormatPublic(m.Key), Power: m.Power, Address: address})
	}
	if g.Origin != nil {
		file.Origin = genesis.OriginOf(g.Origin)
	}
	require.NoError(t, setup.Write("genesis.toml", file))
}

// verdict is what the subcommand must say.
type verdict struct {
	status  int
	pattern string // of both outputs together
}

func passes(pattern string) verdict { return verdict{0, pattern} }
func fails(pattern string) verdict  { return verdict{cli.ExitFailed, pattern} }

// check runs the subcommand on a backup.
func (v verdict) check(t *testing.T, name string, app *counter, file []byte, flags ...string) {
	t.Helper()
	require.NoError(t, os.WriteFile("backup", file, 0o600))
	v.checkArgs(t, name, app, append([]string{"backup"}, flags...))
}

func (v verdict) checkArgs(t *testing.T, name string, app *counter, args []string) {
	t.Helper()
	var out strings.Builder
	app.Point = extension.New(app)
	cmd := Command(&cli.Program{
		Open:    func(string) (pbft.Config, error) { return pbft.Config{Application: app}, nil },
		Prepare: []func(*setup.Node) error{func(*setup.Node) error { return nil }},
	}, new(flag.FlagSet))
	cmd.SilenceUsage = true
	cmd.SetOut(&out)
	cmd.SetErr(&out)

	status := cli.Run(t.Context(), cmd, args)

	require.Equal(t, v.status, status, "%s: %s", name, &out)
	require.Regexp(t, v.pattern, out.String(), name)
	require.NotContains(t, out.String(), "setup has failed", name)
}

const otherRules, unchecked = "other rules than the cluster", "WHETHER THIS PROGRAM HAS THE CLUSTER'S RULES"

// The state is compared with each checkpoint of the newest recovery generation, and nothing else counts as confirmed
// (spec K7, K11).
func TestComparedStates(t *testing.T) {
	c := newCluster(t)
	c.enter(t)
	stream, at4 := c.streams[4], c.digests[4]
	for name, test := range map[string]struct {
		parts []part
		want  verdict
	}{
		"true checkpoints":       {[]part{c.upTo(c.right(4, 0)), c.upTo(c.right(8, 0))}, passes("cached results after block 8")},
		"a false one first":      {[]part{c.upTo(c.wrong(4, 0)), c.upTo(c.right(8, 0))}, fails(otherRules)},
		"a fixed program":        {[]part{c.upTo(c.wrong(4, 0)), c.upTo(c.right(8, 1))}, passes("cached results after block 8")},
		"a true end of an epoch": {[]part{c.endsWith(c.right(8, 0)), c.upTo(c.Commit(8))}, passes("cached results after block 8")},
		"a false end":            {[]part{c.endsWith(c.wrong(8, 0)), c.upTo(c.Commit(8))}, fails(otherRules)},
		"an end after a fix":     {[]part{c.endsWith(c.wrong(8, 1)), c.upTo(c.right(8, 0))}, fails(otherRules)},
		"an end after the last":  {[]part{c.endsWith(c.right(8, 0)), c.upTo(c.Commit(7))}, passes("UNCONFIRMED")},
		"only a snapshot":        {[]part{c.snapshot(stream, at4.State, at4.Clients)}, passes(unchecked)},
		"a false state":          {[]part{c.snapshot(stream, message.Digest{1}, at4.Clients)}, fails("are faulty")},
		"a false session table":  {[]part{c.snapshot(stream, at4.State, message.Digest{1})}, fails("are faulty")},
		"an incomplete snapshot": {[]part{c.snapshot(stream[:len(stream)-1], at4.State, at4.Clients)}, fails("restore of snapshot 4")},
	} {
		test.want.check(t, name, new(counter), c.backup(t, test.parts...))
	}
}

// restoredFrom founds a cluster on a backup, and returns it with the first part of its own backup.
func restoredFrom(t *testing.T, origin []byte) (*cluster, part) {
	f := bt.Must(backup.Found(bytes.NewReader(origin), message.Digest{}))
	c := clusterOf(t, bt.Begin(message.Genesis{Origin: f.Origin}).Grow(4, 1))
	_, m := c.Snapshot(0, origin, 0)
	m.Point, m.State = f.Last, f.States()[0].State
	return c, func(w *backup.Writer) error { return errors.Join(w.Origin(m), w.Chunk(origin)) }
}

// A false checkpoint in the backup on which a cluster was founded is excused only by a later recovery generation (spec
// K11).
func TestCheckpointsOfTheOrigin(t *testing.T) {
	old := newCluster(t)
	for name, test := range map[string]struct {
		secondAgain, restoredAgain uint64
		want                       verdict
	}{
		"no fix":                   {0, 0, fails(otherRules)},
		"a fix before the restore": {1, 0, passes("cached results after block 16")},
		"a fix after it":           {0, 1, passes("cached results after block 16")},
	} {
		c, origin := restoredFrom(t, old.backup(t, old.upTo(old.wrong(4, 0)), old.upTo(old.right(8, test.secondAgain))))
		c.learn(t, c.backup(t, origin, c.upTo(c.Commit(16))))
		c.enter(t)

		test.want.check(t, name, new(counter), c.backup(t, origin, c.upTo(c.right(16, test.restoredAgain))))
	}
}

func TestUnusableSourcesAndPrograms(t *testing.T) {
	c := newCluster(t)
	c.enter(t)
	whole := c.backup(t, c.upTo(c.Commit(8)))
	fromSnapshot := c.backup(t, c.snapshot(c.streams[4], c.digests[4].State, c.digests[4].Clients))
	require.NoError(t, c.WriteLog(nil, "empty"))

	fails("invalid backup").check(t, "a truncated file", new(counter), whole[:len(whole)-1])
	fails("no replica has written").checkArgs(t, "an empty log", new(counter), []string{"empty"})
	fails("--temp-dir").check(t, "no temporary directory", new(counter), whole, "--temp-dir", filepath.Join("missing", "dir"))
	fails("execute block 5").check(t, "a panic", &counter{failsAt: 5}, whole)
	fails("version").check(t, "another version", &counter{version: 1}, fromSnapshot)
	fails("is before the history").check(t, "an early state", new(counter), fromSnapshot, "--to", "3")
	fails("is after the history").check(t, "a late state", new(counter), whole, "--entries", "--to", "9")

	passes("^block 2").check(t, "late operations", new(counter), whole, "--to", "9")
	passes(`^key "count" = "4"\nThe history`).check(t, "a state", new(counter), whole, "--entries", "--to", "3")
	passes(`^key "count" = "14"\nThe history`).check(t, "the last state", new(counter), whole, "--entries")

	epochs := fmt.Appendf(nil, "certificates = %q", genesis.FormatHistory(c.Replace(4).Epochs))
	require.NoError(t, os.WriteFile("epochs.toml", epochs, 0o600))
	fails("contradicts the known changes").check(t, "retired keys", new(counter), whole)
}

// receipt returns a proof in which three members say that a block has executed a request.
func (c *cluster) receipt(t *testing.T, block message.Seq, request message.Request, result string) []byte {
	collector := cert.NewCollector(bt.Must(cert.NewMembers(c.Genesis)), request, block, []byte(result))
	m := message.Result{Seq: block, Request: collector.Request(), Value: message.ResultDigest([]byte(result))}
	for _, vote := range c.Votes(block, &m) {
		m.Signer, m.Sig = vote.Signer, vote.Sig
		require.NoError(t, collector.Add(&m))
	}
	return collector.Proof().Bytes()
}

// A receipt is confirmed only if its very request has that result in its block (spec K11).
func TestReceipts(t *testing.T) {
	c := newCluster(t)
	c.enter(t)
	whole, genuine := c.backup(t, c.upTo(c.Commit(8))), c.receipt(t, 2, increment(2), "+2")
	for name, test := range map[string]struct {
		receipt []byte
		want    verdict
	}{
		"genuine":                 {genuine, passes("the receipt receipt matches block 2")},
		"altered":                 {bytes.Replace(genuine, []byte("increment"), []byte("decrement"), 1), fails("is invalid")},
		"its neighbour's result":  {c.receipt(t, 2, increment(2), "+1"), fails("it has the result")},
		"another block's request": {c.receipt(t, 2, increment(3), "+1"), fails("does not execute its operation")},
		"a later block":           {c.receipt(t, 9, increment(2), "+2"), fails("outside the history")},
	} {
		require.NoError(t, os.WriteFile("receipt", test.receipt, 0o600))

		test.want.check(t, name, new(counter), whole, "--receipt", "receipt")
	}
	verdict{cli.ExitUsage, "--receipt: open"}.check(t, "no receipt", new(counter), whole, "--receipt", "missing")
	_, err := readReceipts("missing.toml", nil, nil)
	require.Error(t, err)
}
