package twothirds_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/internal/base/loopback"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/storage"
	"github.com/twothirds-bft/twothirds/storage/memory"
)

var errDisk = errors.New("the disk has failed")

// An instance counts operations, and fails its test if it is used after Close. The operation "abort" stops its replica.
type instance struct {
	t       *testing.T
	dir     string
	sum     int
	closed  atomic.Int32
	closing error
}

func (a *instance) use() { assert.Zero(a.t, a.closed.Load(), "an instance is used after Close") }

func (a *instance) Execute(b *pbft.Block) (results [][]byte) {
	a.use()
	for _, op := range b.Ops {
		if string(op.Data) == "abort" {
			b.Abort(errDisk)
		}
		a.sum++
		results = append(results, fmt.Append(nil, a.sum))
	}
	return results
}

func (a *instance) Digest() pbft.Digest { return sha256.Sum256(fmt.Append(nil, a.sum)) }

func (a *instance) Query(pbft.Query) ([]byte, error) {
	a.use()
	return fmt.Append(nil, a.sum), nil
}

func (a *instance) Admit(op []byte) error {
	if string(op) == "late" { // other calls may race with Close
		a.use()
	}
	return nil
}

func (a *instance) Snapshot(w io.Writer) error {
	a.use()
	_, err := fmt.Fprint(w, a.sum)
	return err
}

func (a *instance) Restore(r io.Reader) error {
	_, err := fmt.Fscan(r, &a.sum)
	return err
}

func (a *instance) Close() error {
	a.closed.Add(1)
	return a.closing
}

// A site is a cluster's files. At the end of its test, each instance must have been closed exactly once.
type site struct {
	t   *testing.T
	ctx context.Context
	dir string
	net twothirds.Testnet

	mu        sync.Mutex
	instances []*instance
}

func newSite(t *testing.T, members, spares int) *site {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // shorter than the wait for scrapes
	t.Cleanup(cancel)
	s := &site{t: t, ctx: ctx, dir: filepath.Join(t.TempDir(), "net")}
	s.net = twothirds.Testnet{Spares: spares, Interval: 2, KeepBytes: 64 << 10}
	n := members + spares
	ports, err := loopback.Listen(2 * n)
	require.NoError(t, err)
	for i := range n {
		s.net.Addresses = append(s.net.Addresses, ports[i].Addr().String())
		s.net.Admin = append(s.net.Admin, ports[n+i].Addr().String())
	}
	ports.Close()
	require.NoError(t, s.net.Write(s.dir))
	t.Cleanup(func() {
		for _, a := range s.instances {
			assert.EqualValues(t, 1, a.closed.Load(), "calls of Close in %s", a.dir)
		}
	})
	return s
}

func (s *site) file(i int) string { return filepath.Join(s.dir, fmt.Sprint("replica", i), "node.toml") }

func (s *site) config(dir string) (pbft.Config, error) {
	assert.DirExists(s.t, dir)
	a := &instance{t: s.t, dir: dir}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.instances = append(s.instances, a)
	return pbft.Config{Application: a, Logger: slog.New(slog.DiscardHandler)}, nil
}

// with returns config with a change.
func (s *site) with(change func(*pbft.Config)) func(string) (pbft.Config, error) {
	return func(dir string) (pbft.Config, error) {
		cfg, err := s.config(dir)
		change(&cfg)
		return cfg, err
	}
}

func (s *site) open(i int, open func(string) (pbft.Config, error)) *twothirds.Member {
	m, err := twothirds.Open(s.ctx, s.file(i), open)
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = m.Close() })
	return m
}

// requireCallsFail checks the error of both calls.
func (s *site) requireCallsFail(m *twothirds.Member, want error) {
	s.t.Helper()
	_, err := m.Submit(s.ctx, []byte("late"))
	require.ErrorIs(s.t, err, want)
	require.NotErrorAs(s.t, err, new(*pbft.UnknownOutcomeError))
	_, err = m.Read(s.ctx, nil)
	require.ErrorIs(s.t, err, want)
}

func TestMemberOutlivesTheContextOfOpen(t *testing.T) {
	s := newSite(t, 1, 0)
	ctx, cancel := context.WithCancel(s.ctx)
	m, err := twothirds.Open(ctx, s.file(0), s.config)
	cancel()
	require.NoError(t, err)
	defer m.Close()

	result, err := m.Submit(s.ctx, []byte("add"))
	require.NoError(t, err)
	require.Equal(t, "1", string(result))
	answer, err := m.Read(s.ctx, nil)
	require.NoError(t, err)
	require.Equal(t, "1", string(answer))
	require.NoError(t, twothirds.Reload(m.Replica()))
	require.Equal(t, filepath.Join(s.dir, "replica0", "log.app"), s.instances[0].dir)

	require.NoError(t, m.Close())
	<-m.Done()
	s.requireCallsFail(m, pbft.ErrClosed)
}

func TestMemberIsClosedDuringCalls(t *testing.T) {
	s := newSite(t, 1, 0)
	m := s.open(0, s.config)
	var calling, all sync.WaitGroup
	for i := range 8 {
		call := m.Submit
		if i%2 == 0 {
			call = m.Read
		}
		calling.Add(1)
		all.Go(func() {
			_, err := call(s.ctx, []byte("add"))
			calling.Done()
			for err == nil {
				_, err = call(s.ctx, []byte("add"))
			}
			assert.ErrorIs(t, err, pbft.ErrClosed)
		})
	}
	calling.Wait()
	for range 3 {
		all.Go(func() { assert.NoError(t, m.Close()) })
	}
	all.Wait()
}

func TestMemberReportsAFailedClose(t *testing.T) {
	s := newSite(t, 1, 0)
	m := s.open(0, s.with(func(cfg *pbft.Config) { cfg.Application.(*instance).closing = errDisk }))
	require.ErrorIs(t, m.Close(), errDisk)
	require.ErrorIs(t, m.Close(), errDisk)
}

// Each failure leaves the addresses and the directory free for the next attempt.
func TestOpenErrors(t *testing.T) {
	s := newSite(t, 1, 0)
	genesis, _, err := twothirds.ReadGenesis(filepath.Join(s.dir, "genesis.toml"))
	require.NoError(t, err)
	for _, c := range []struct {
		open func(string) (pbft.Config, error)
		is   error
		says string
	}{
		{func(string) (pbft.Config, error) { return pbft.Config{}, errDisk }, errDisk, "log.app"},
		{func(string) (pbft.Config, error) { panic("no database") }, pbft.ErrApplication, "no database"},
		{func(string) (_ pbft.Config, _ error) { runtime.Goexit(); return }, pbft.ErrApplication, "Goexit"},
		{func(string) (pbft.Config, error) { return pbft.Config{}, nil }, pbft.ErrConfig, "Application is required"},
		{s.with(func(cfg *pbft.Config) { cfg.Log = memory.New() }), pbft.ErrConfig, "leave them empty"},
		{s.with(func(cfg *pbft.Config) { cfg.Genesis = genesis }), pbft.ErrConfig, "leave them empty"},
	} {
		m, err := twothirds.Open(s.ctx, s.file(0), c.open)
		require.ErrorIs(t, err, c.is)
		require.ErrorContains(t, err, c.says)
		require.Nil(t, m)
	}
	require.NoError(t, s.open(0, s.config).Close())
}

func TestOpenLocksTheDirectory(t *testing.T) {
	s := newSite(t, 1, 0)
	s.open(0, s.config)
	text, err := os.ReadFile(s.file(0))
	require.NoError(t, err)
	withoutAdmin := strings.ReplaceAll(string(text), s.net.Admin[0], "")
	require.NoError(t, os.WriteFile(s.file(0), []byte(withoutAdmin), 0o600))

	_, err = twothirds.Open(s.ctx, s.file(0), func(string) (pbft.Config, error) { return pbft.Config{}, errDisk })
	require.ErrorIs(t, err, storage.ErrLocked)
}

func TestOpenWaitsToJoinUntilItsContextEnds(t *testing.T) {
	s := newSite(t, 1, 1)
	ctx, cancel := context.WithCancelCause(s.ctx)
	defer cancel(nil)
	impatient := errors.New("the caller has given up")
	log := &cancelAt{text: "waiting until this key is a member", cancel: func() { cancel(impatient) }}
	_, err := twothirds.Open(ctx, s.file(1), s.with(func(cfg *pbft.Config) {
		cfg.Bootstrap = true
		cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
	}))
	require.EqualError(t, err, impatient.Error())
	require.Len(t, s.instances, 1)
}

// scrape makes a member wait for further scrapes after a fault.
func (s *site) scrape(i int) {
	scraper := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := scraper.Get("http://" + s.net.Admin[i] + "/metrics")
	require.NoError(s.t, err)
	require.NoError(s.t, resp.Body.Close())
}

func TestMemberFailsCallsWhileItWaitsForScrapes(t *testing.T) {
	s := newSite(t, 1, 0)
	m := s.open(0, s.config)
	s.scrape(0)

	_, err := m.Submit(s.ctx, []byte("abort"))
	require.ErrorIs(t, err, errDisk)
	require.ErrorAs(t, err, new(*pbft.UnknownOutcomeError))
	s.requireCallsFail(m, errDisk)
	select {
	case <-m.Done():
		t.Fatal("the member has not waited for scrapes")
	default:
	}
	require.ErrorIs(t, m.Close(), errDisk)
	s.requireCallsFail(m, errDisk)
}

// A restart is a member that is held between a state transfer and its next start.
type restart struct {
	*site
	member  *twothirds.Member
	other   *twothirds.Member
	proceed chan error // what open then returns
}

// backlog is how many operations the member of a restart has missed.
const backlog = 48

// openThree opens all members but the last.
func (s *site) openThree() []*twothirds.Member {
	return []*twothirds.Member{s.open(0, s.config), s.open(1, s.config), s.open(2, s.config)}
}

// compact submits the backlog, and waits until the members have compacted their logs. That needs scratch copies.
func (s *site) compact(members []*twothirds.Member) {
	for range backlog {
		_, err := members[0].Submit(s.ctx, make([]byte, 60_000))
		require.NoError(s.t, err)
	}
	for _, m := range members {
		require.Eventually(s.t, func() bool { return m.Replica().Status().Room.First > 1 }, time.Minute, time.Millisecond)
	}
}

// newRestart starts the last member with Bootstrap, which its second start would refuse.
func newRestart(t *testing.T) *restart {
	longtest.Slow(t)
	r := &restart{site: newSite(t, 4, 0), proceed: make(chan error, 1)}
	others := r.openThree()
	r.compact(others)
	r.other = others[0]

	require.NoError(t, os.RemoveAll(filepath.Join(r.dir, "replica3", "log")))
	starts := 0
	held := make(chan struct{})
	r.member = r.open(3, func(dir string) (pbft.Config, error) {
		if !strings.HasSuffix(dir, ".app") {
			return r.config(dir)
		}
		starts++
		if starts == 2 {
			close(held)
			if err := r.await(r.proceed); err != nil {
				return pbft.Config{}, err
			}
		}
		return r.with(func(cfg *pbft.Config) { cfg.Bootstrap = true })(dir)
	})
	select {
	case <-held:
	case <-r.ctx.Done():
		t.Fatal("the member has not restarted")
	}
	require.ErrorIs(t, r.member.Replica().Err(), pbft.ErrStateFetched)
	return r
}

func (s *site) await(c <-chan error) error {
	select {
	case err := <-c:
		return err
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
}

// watchedContext tells when a call begins to wait.
type watchedContext struct {
	context.Context
	waits func()
}

func (c watchedContext) Done() <-chan struct{} {
	c.waits()
	return c.Context.Done()
}

// begin returns once a call waits, and passes its answer to check.
func (s *site) begin(call func(context.Context, []byte) ([]byte, error), check func(sum int)) <-chan error {
	waiting := make(chan struct{}, 2)
	ended := make(chan error, 1)
	go func() {
		answer, err := call(watchedContext{s.ctx, sync.OnceFunc(func() { waiting <- struct{}{} })}, []byte("late"))
		if err == nil {
			sum, _ := strconv.Atoi(string(answer))
			check(sum)
		}
		waiting <- struct{}{}
		ended <- err
	}()
	<-waiting
	return ended
}

func TestMemberOutlivesAStateTransfer(t *testing.T) {
	r := newRestart(t)
	stopped := r.member.Replica()
	gone, cancel := context.WithCancel(r.ctx)
	cancel()
	_, err := r.member.Submit(gone, []byte("late"))
	require.ErrorIs(t, err, context.Canceled)

	read := r.begin(r.member.Read, func(sum int) { assert.GreaterOrEqual(t, sum, backlog) })
	submit := r.begin(r.member.Submit, func(sum int) { assert.Equal(t, backlog+1, sum) })
	r.proceed <- nil
	require.NoError(t, r.await(read))
	require.NoError(t, r.await(submit))

	require.NotSame(t, stopped, r.member.Replica())
	require.NoError(t, twothirds.Reload(r.member.Replica()))
	sum, err := r.other.Read(r.ctx, nil)
	require.NoError(t, err)
	require.Equal(t, strconv.Itoa(backlog+1), string(sum))
}

func TestMemberWhoseRestartFails(t *testing.T) {
	r := newRestart(t)
	submit := r.begin(r.member.Submit, func(int) {})
	r.proceed <- errDisk
	require.ErrorIs(t, r.await(submit), errDisk)
	r.requireCallsFail(r.member, errDisk)
	require.ErrorIs(t, r.member.Close(), errDisk)
}

// A replica that has lost its log is not restarted, even though it has stopped for a state transfer.
func TestMemberThatLosesItsLogBeforeARestart(t *testing.T) {
	longtest.Slow(t)
	s := newSite(t, 4, 0)
	others := s.openThree()
	s.compact(others)
	for _, m := range others {
		require.NoError(t, m.Close())
	}
	m := s.open(3, s.config)
	s.scrape(3)
	segments, err := filepath.Glob(filepath.Join(s.dir, "replica3", "log", "*.wal"))
	require.NoError(t, err)
	for _, segment := range segments {
		require.NoError(t, os.Remove(segment))
	}

	s.openThree()
	require.Eventually(t, func() bool { return m.Replica().Err() != nil }, time.Minute, time.Millisecond)
	require.ErrorIs(t, m.Replica().Err(), pbft.ErrStateFetched)
	_, err = m.Submit(s.ctx, []byte("late"))
	require.ErrorContains(t, err, "was deleted or replaced")
}
