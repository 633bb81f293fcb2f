package history

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/twothirds-bft/twothirds/internal/base/extension"
	"github.com/twothirds-bft/twothirds/internal/base/panics"
	"github.com/twothirds-bft/twothirds/internal/protocol/exec"
	"github.com/twothirds-bft/twothirds/internal/store/backup"
	"github.com/twothirds-bft/twothirds/internal/store/backup/replay"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
	"github.com/twothirds-bft/twothirds/pbft/snapshot"
)

// stateMemory is the budget of the temporary state, so that the memory does not grow with the history.
const stateMemory = 64 << 20

// run is one execution of a verified backup. It implements replay.Steps.
type run struct {
	*options

	ctx       context.Context
	summary   *backup.Summary
	certified []message.CheckpointBody // see backup.Summary.States
	receipts  *receipts
	filter    *filter
	out       printer

	executor *exec.Executor
	app      pbft.Application

	base     message.Seq // the block of the snapshot with which the history begins, or 0
	compared message.Seq // the last block whose digests a quorum has certified, and that match
	calls    map[Kind]uint64
	printed  uint64

	mismatch      error  // with a checkpoint up to the root
	mismatchAgain uint64 // the recovery generation of that checkpoint
}

// execute takes an empty application through the backup.
func (r *run) execute(cfg pbft.Config, in io.Reader) error {
	r.app = cfg.Application
	if r.store() == nil {
		return errors.New("the application is no *state.Store, and does not embed one")
	}
	if _, err := r.store().SetBudget(stateMemory); err != nil {
		return err
	}
	r.store().OnCall(r.onCall)
	s := r.summary
	r.executor = exec.New(exec.Config{
		App: following(exec.Bind(r.app)), Guard: guard, Cluster: s.Cluster, Members: s.Epochs.Through(0).Members(),
		InitialData: s.Genesis.InitialData, Interval: s.Genesis.Interval, Sessions: r.sessions(cfg),
	})
	if err := r.executor.AskVersions(); err != nil {
		return err
	}
	if applied, err := r.executor.Applied(); err != nil || applied > 0 { // the history would be written into it
		return errors.Join(err, errors.New("the program has opened an existing state, and not the empty directory that it was given"))
	}
	reader, err := backup.NewReader(in, s.Cluster)
	if err != nil {
		return err
	}
	return replay.Replay{Executor: r.executor, Sessions: cfg.Sessions, Steps: r}.Run(reader)
}

// store returns the store that the application now is or embeds, or nil.
func (r *run) store() Store {
	store, _ := extension.As[Store](r.app)
	return store
}

// following makes a store report its calls even if the application has only just reopened it.
func following(app exec.App) exec.App {
	execute := app.Execute
	app.Execute = func(b exec.Batch) [][]byte {
		b.OnStore = func(any, bool) { app.FollowStore() }
		return execute(b)
	}
	return app
}

// sessions returns the limits of the table that the replay replaces.
func (r *run) sessions(cfg pbft.Config) session.Config {
	limits, _ := cfg.Sessions.Agreed(&r.summary.Genesis) // the replay reports a conflict
	return limits
}

// guard turns a panic of the application into an error.
func guard(call func()) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the program has failed at %s: %+.1000q", panics.Site(), fmt.Sprint(p))
		}
	}()
	call()
	return nil
}

func (r *run) onCall(c *Call) {
	r.calls[c.Kind]++
	if !r.printsState() && r.filter.narrow(c) {
		r.out.call(c, c.Block <= r.lastCertified())
		r.printed++
	}
}

// lastCertified returns the last block whose state the run will compare.
func (r *run) lastCertified() (last message.Seq) {
	for _, c := range r.certified {
		if c.Seq <= r.summary.Last.Seq {
			last = max(last, c.Seq)
		}
	}
	return last
}

// Restore implements replay.Steps.
func (r *run) Restore(m *snapshot.Manifest, state io.Reader) error {
	r.base = m.Point.Seq
	if r.to < uint64(r.base) {
		return fmt.Errorf("--to %d is before the history, which begins with a snapshot of block %d", r.to, r.base)
	}
	if err := r.executor.CheckVersion(); err != nil {
		return err
	}
	digest, err := r.executor.Restore(state)
	if err != nil {
		return err
	}
	if digest != m.State || r.executor.Table().Digest() != m.Clients {
		return fmt.Errorf("the snapshot of block %d does not have the state that it names, so its signers %v are faulty", r.base, r.summary.Signers)
	}
	return r.reached(nil)
}

// Execute implements replay.Steps.
func (r *run) Execute(b *backup.Block) error {
	err := r.executor.Apply(&core.Decided{Block: b.Block, Point: b.Point, Old: true}, nil, r.receipts.observe)
	if err == nil && b.Point.Seq > 1 && r.executor.AtCheckpoint() {
		err = r.forget()
	}
	if err != nil {
		return fmt.Errorf("execute block %d: %w", b.Point.Seq, err)
	}
	return errors.Join(r.ctx.Err(), r.reached(b.Stable), r.out.Flush())
}

// forget deletes the results that the store keeps for a restart.
func (r *run) forget() error {
	applied, err := r.executor.Applied()
	if err != nil || applied <= 1 {
		return err
	}
	return r.executor.Forget(applied - 1)
}

// reached compares the state after a block with what the backup certifies, and prints it if that is wanted.
func (r *run) reached(stable *message.CheckpointBody) error {
	at := r.executor.Point()
	if err := r.checkCheckpoint(at.Seq, stable); err != nil {
		return err
	}
	// A checkpoint that has just matched excuses none of these, because it may be of an earlier generation (spec K7).
	for i := range r.certified {
		if c := &r.certified[i]; c.Point() == at && at.Seq > r.base {
			if err := r.compare(c); err != nil {
				return err
			}
		}
	}
	if uint64(at.Seq) == min(r.to, uint64(r.summary.Last.Seq)) {
		return r.showState()
	}
	return nil
}

// checkCheckpoint compares the state with a checkpoint, which may be nil, unless the program was fixed since (spec C6). In
// the backup on which the cluster was founded, only a later checkpoint shows such a fix, so the verdict waits for the root.
func (r *run) checkCheckpoint(seq message.Seq, stable *message.CheckpointBody) error {
	root, again := r.summary.Epochs.Through(0).Root().Seq, r.summary.Again
	switch {
	case stable == nil:
	case seq > root && stable.Again() == again:
		return r.compare(stable)
	case seq <= root && again == 0 && (r.mismatch == nil || stable.Again() > r.mismatchAgain):
		r.mismatch, r.mismatchAgain = r.compare(stable), stable.Again()
	}
	if seq == root {
		return r.mismatch
	}
	return nil
}

func (r *run) compare(c *message.CheckpointBody) error {
	own, err := r.executor.Digests()
	switch {
	case err != nil:
		return err
	case own.State != c.State:
		return fmt.Errorf("this program has other rules than the cluster: its state after block %d is %v, and a quorum has certified %v; "+
			"do not rely on the output after block %d, and use the program that the cluster runs", c.Seq, own.State, c.State, max(r.base, r.compared))
	case own.Clients != c.Clients:
		return fmt.Errorf("this program has other rules than the cluster, or other limits of sessions: its results up to block %d are not those that a quorum has certified; "+
			"do not rely on the output after block %d, and use the program that the cluster runs", c.Seq, max(r.base, r.compared))
	}
	r.compared = c.Seq
	return nil
}

func (r *run) showState() error {
	if r.outDir != "" {
		if err := r.store().CopyTo(r.outDir); err != nil {
			return fmt.Errorf("--out: %w", err)
		}
	}
	if !r.entries {
		return nil
	}
	return r.store().Walk(func(key string, value []byte) bool {
		if r.filter.hasKey(key, true) {
			r.out.entry(key, value)
			r.printed++
		}
		return r.ctx.Err() == nil
	})
}

// report says what the history covers, and what has not been checked.
func (r *run) report(w io.Writer, a backup.Authority) {
	s := r.summary
	if r.base == 0 {
		fmt.Fprintf(w, "The history begins at block 1 and ends at block %d.\n", s.Last.Seq)
	} else {
		fmt.Fprintf(w, "The history begins with a snapshot of block %d and ends at block %d. It lacks the earlier operations.\n", r.base, s.Last.Seq)
	}
	fmt.Fprintf(w, "Executed: %d operations, %d deadlines and %d migrations. Printed: %d.\n", r.calls[Operation], r.calls[Deadline], r.calls[Migration], r.printed)
	fmt.Fprintln(w, "Checked: the certificates of all blocks.")
	if r.compared > 0 {
		fmt.Fprintf(w, "Checked: a quorum has certified the state and the cached results after block %d.\n", r.compared)
	}
	for _, receipt := range r.receipts.list {
		if receipt.verdict == nil {
			fmt.Fprintf(w, "Checked: the receipt %s matches block %d.\n", receipt.file, receipt.Block())
		}
	}
	for _, gap := range []struct {
		applies bool
		text    string
	}{
		{r.compared == 0, "WHETHER THIS PROGRAM HAS THE CLUSTER'S RULES, because the history has no checkpoint to compare; pass a later backup"},
		{r.compared > 0 && r.compared < s.Last.Seq, fmt.Sprintf("the results and writes after block %d, which only this program has computed; pass a later backup to confirm them", r.compared)},
		{r.compared == 0 && r.base > 0, "the state in the snapshot, for which only f+1 members vouch"},
		{s.Decided < s.Last.Seq, fmt.Sprintf("whether the blocks after %d were decided; they are only prepared", s.Decided)},
		{s.Again > 0 || s.Inherited, "what clients were told before the cluster was fixed or restored; the output shows what this program computes"},
		{a.Outdated(), fmt.Sprintf("whether retired keys have forged the history; it rests on epoch %d, although epoch %d has begun", a.Trusted, a.Newest)},
		{s.Genesis.Unsigned, "the clients, because they do not sign in this cluster"},
		{true, "whether the cluster has later blocks, and whether the genesis and the epochs.toml beside it are authentic and current"},
	} {
		if gap.applies {
			fmt.Fprintf(w, "Not checked: %s.\n", gap.text)
		}
	}
}
