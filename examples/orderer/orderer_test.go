package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/twothirds-bft/twothirds"
	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/crypto"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/wire"
)

// One follower reads the chain from another member after each fault. Before it accepts a head, it must refuse each forgery
// of that head and its blocks.
func TestFollowerThroughFaults(t *testing.T) {
	longtest.Slow(t)
	l := newLab(t)
	var blocks []block
	f := l.newFollower(&blocks, nil)
	l.load(1, 50)
	l.catchUp(f, 2)

	// The primary is killed, and restarts.
	primary := l.status(1).Primary
	other := (primary + 1) % 4
	l.kill(primary)
	l.load(other, 50)
	l.catchUp(f, other)
	l.start(primary)
	l.load(primary, 50)
	l.catchUp(f, primary)

	// Member 3 is away until the others have compacted their logs.
	l.kill(3)
	left := l.status(0).Executed
	for member := range 3 {
		for l.status(member).Room.First <= left+1 {
			l.load(0, 50)
		}
	}
	l.start(3)
	l.await("a state transfer", func() bool { return strings.Count(l.output(3), `"replica started"`) > 1 })
	l.load(3, 50)
	l.catchUp(f, 3)

	// Member 0 is lost, and is replaced.
	l.kill(0)
	certs := l.replace(0)
	l.load(4, 50)
	l.catchUp(f, 4)
	l.requireWhole(blocks)

	// New followers get the same chain, whether or not they know of the replacement.
	genesis, _, err := twothirds.ReadGenesis(l.genesis())
	require.NoError(t, err)
	history, err := genesis.Epochs(crypto.Ed25519{}, certs)
	require.NoError(t, err)
	for _, epochs := range []*message.Epochs{nil, history} {
		for _, member := range []int{1, 4} {
			var again []block
			l.catchUp(l.newFollower(&again, epochs), member)
			l.requireWhole(again)
		}
	}
	l.followInShortTurns()
}

// followInShortTurns has a new follower get two deliveries from each member in turn. The members have compacted their logs,
// so their first heads cover many blocks.
func (l *lab) followInShortTurns() {
	var blocks []block
	f := l.newFollower(&blocks, nil)
	last := slices.Max(slices.Collect(maps.Values(l.ordered)))
	for member := 1; member <= 4; member++ {
		l.await("the last block", func() bool { return l.status(member).Executed >= last })
	}
	resumed := 0
	for turns := 0; f.tip.seq < last; turns++ {
		require.Less(l.t, turns, int(last), "each turn must add a block")
		if len(f.held) > 0 {
			resumed++
		}
		receive := l.stream(f, 1+turns%4)
		left := 2
		err := f.advance(func() (delivery, error) {
			if left == 0 {
				return delivery{}, io.EOF
			}
			left--
			return receive()
		})
		if err != nil {
			require.ErrorIs(l.t, err, io.EOF)
		}
	}
	require.Positive(l.t, resumed)
	l.requireWhole(blocks)

	f.next.seq = last + 1000
	_, err := l.stream(f, 1)()
	require.Equal(l.t, codes.Unavailable, status.Code(err), "blocks that the member lacks")
}

// catchUp lets a follower read from one member until it has all acknowledged transactions.
func (l *lab) catchUp(f *follower, member int) {
	l.t.Helper()
	conn, err := dialGRPC(l.ports[member])
	require.NoError(l.t, err)
	defer conn.Close()
	stream, err := callDeliver(l.ctx, conn, f.request())
	require.NoError(l.t, err)
	for last := slices.Max(slices.Collect(maps.Values(l.ordered))); f.tip.seq < last; {
		before := *f
		var received []delivery
		require.NoError(l.t, f.advance(func() (d delivery, err error) {
			err = stream.RecvMsg(&d)
			received = append(received, d)
			return d, err
		}))
		requireRefusals(l.t, before, received)
		require.ErrorIs(l.t, f.advance(replay(received)), errUnproved, "the same head again")
	}
}

func replay(list []delivery) func() (delivery, error) {
	return func() (delivery, error) {
		if len(list) == 0 {
			return delivery{}, io.EOF
		}
		d := list[0]
		list = list[1:]
		return d, nil
	}
}

// requireRefusals requires that a follower refuses each forgery of a head and its blocks.
func requireRefusals(t *testing.T, f follower, genuine []delivery) {
	f.accept = func(b block) { require.Fail(t, "a forgery was accepted", "block %d", b.Seq) }
	refuse := func(what string, list []delivery) {
		fresh := f
		require.ErrorIs(t, fresh.advance(replay(list)), errUnproved, what)
	}
	for _, i := range []int{1, len(genuine)/2 + 1, len(genuine) - 1} {
		if i < len(genuine)-1 { // without the last block, the follower only waits
			refuse("an omitted block", slices.Delete(slices.Clone(genuine), i, i+1))
		}
		if i < len(genuine) {
			refuse("a forged block", slices.Replace(slices.Clone(genuine), i, i+1, forge(genuine[i])))
		}
	}

	head, _, err := verifyHead(f.members, genuine[0])
	require.NoError(t, err)
	forged := slices.Clone(genuine)
	forged[1] = forge(genuine[1])
	head.State = forged[1].Block.tip().hash
	forged[0].Head, err = wire.Append(nil, head)
	require.NoError(t, err)
	refuse("a forged block with a head to match", forged)
	refuse("blocks without a head", genuine[1:])

	f.again++
	refuse("a head from before a fix", genuine)
}

func forge(d delivery) delivery {
	b := *d.Block
	b.Txs = append(slices.Clone(b.Txs), "pay the forger")
	return delivery{Block: &b}
}

// requireWhole requires consecutive blocks that have exactly the acknowledged transactions, each where its caller was told.
func (l *lab) requireWhole(blocks []block) {
	l.t.Helper()
	found := map[string]message.Seq{}
	for i, b := range blocks {
		require.EqualValues(l.t, i+1, b.Seq)
		for _, tx := range b.Txs {
			require.Zero(l.t, found[tx], "a transaction is in two blocks")
			found[tx] = b.Seq
		}
	}
	require.True(l.t, maps.Equal(l.ordered, found), "%d transactions were acknowledged, and %d found", len(l.ordered), len(found))
}

// A client of consensus has an invalid transaction ordered, as a faulty member can. No block has it.
func TestInvalidTransaction(t *testing.T) {
	longtest.Slow(t)
	l := newLab(t)
	l.load(0, 1)
	conn, err := dialGRPC(l.ports[0])
	require.NoError(t, err)
	defer conn.Close()
	c, err := twothirds.Dial(l.genesis(), client.Config{Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer c.Close()

	for _, tx := range []string{"", strings.Repeat("x", 1<<20)} {
		_, err = callBroadcast(l.ctx, conn, tx)
		require.Equal(t, codes.InvalidArgument, status.Code(err))
	}
	result, err := c.Do(l.ctx, []byte{0xff})
	require.NoError(t, err)
	require.Empty(t, result)

	l.load(0, 1)
	var blocks []block
	l.catchUp(l.newFollower(&blocks, nil), 1)
	l.requireWhole(blocks)
}

// The command follow passes over a member that is down, and serve stops gracefully.
func TestCommands(t *testing.T) {
	longtest.Slow(t)
	l := newLab(t)
	l.load(1, 1)
	require.NoError(t, l.processes[0].Process.Signal(os.Interrupt))
	require.NoError(t, l.processes[0].Wait())

	told, err := l.command("send", l.ports[1], "hello").Output()
	require.NoError(t, err)
	var seq message.Seq
	_, err = fmt.Sscanf(string(told), "ordered in block %d\n", &seq)
	require.NoError(t, err)

	follow := l.command("follow", l.genesis(), l.ports[0], l.ports[2])
	output, err := follow.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, follow.Start())
	lines := bufio.NewScanner(output)
	for range seq {
		require.True(t, lines.Scan())
	}
	require.Equal(t, fmt.Sprintf(`block %d: ["hello"]`, seq), lines.Text())
	require.NoError(t, follow.Process.Signal(os.Interrupt))
	require.NoError(t, follow.Wait())
}

// A member's standard error is a full pipe that nobody reads. The member orders a transaction, and stops gracefully.
func TestBlockedStandardError(t *testing.T) {
	longtest.Slow(t)
	l := newLab(t)
	l.status(0)
	l.kill(0)
	unread, full, err := os.Pipe()
	require.NoError(t, err)
	defer unread.Close()
	defer full.Close()
	require.NoError(t, full.SetWriteDeadline(time.Now().Add(time.Second)))
	_, err = full.Write(make([]byte, 4<<20))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	member := l.command("serve", l.file(0, "node.toml"))
	member.Stderr = full
	require.NoError(t, member.Start())
	l.processes[0] = member

	l.load(0, 1)

	require.NoError(t, member.Process.Signal(os.Interrupt))
	require.NoError(t, member.Wait())
}

func TestErrorIsPrintedBeforeTheExit(t *testing.T) {
	longtest.Slow(t)
	l := &lab{t: t, ctx: t.Context()}
	output, err := l.command("serve").CombinedOutput()
	require.EqualError(t, err, "exit status 1")
	require.Equal(t, errUsage.Error()+"\n", string(output))
}

func TestUsage(t *testing.T) {
	for _, args := range [][]string{nil, {"serve"}, {"send", "127.0.0.1:1"}, {"follow", "genesis.toml"}, {"other", "x"}} {
		require.ErrorIs(t, run(context.Background(), args, nil), errUsage, "%q", args)
	}
}
