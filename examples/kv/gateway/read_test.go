package gateway_test

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/client"
	"github.com/twothirds-bft/twothirds/examples/inprocess"
	"github.com/twothirds-bft/twothirds/examples/kv"
	"github.com/twothirds-bft/twothirds/examples/kv/gateway"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// servePipes runs a gateway without sockets, and returns a function that connects to it.
func servePipes(t *testing.T, cfg gateway.Config) func() *user {
	ln := make(pipes)
	g, err := gateway.Serve(ln, cfg)
	require.NoError(t, err)
	t.Cleanup(func() { g.Close() })
	return func() *user {
		near, far := net.Pipe()
		ln <- far
		return &user{t, near, bufio.NewReader(near)}
	}
}

// stream is like ask, but reads replies while it is still sending.
func (u *user) stream(commands ...string) (replies []string) {
	go func() { _, _ = u.nc.Write(encode(commands...)) }()
	for range commands {
		replies = append(replies, u.read())
	}
	return replies
}

// startStores starts four replicas of the store, and returns them with a client.
func startStores(t *testing.T) (*inprocess.Cluster, *client.Client) {
	cluster, err := inprocess.Start("kv", func(message.Genesis, int) (pbft.Application, error) { return kv.New(kv.Config{}) })
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, cluster.Close()) })
	c, _, err := cluster.Client()
	require.NoError(t, err)
	return cluster, c
}

// Reads add no block, whether they come alone, in a long pipeline or in a transaction (spec Q1).
func TestReadsOrderNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, c := startStores(t)
		u := servePipes(t, gateway.Config{Doer: c, Reader: c})()
		require.Equal(t, []string{"+OK"}, u.stream("SET a 1"))
		synctest.Wait()
		decided := cluster.Replicas[0].Status().Decided

		require.Equal(t, []string{`"1"`}, u.stream("GET a"))
		require.Equal(t, []string{":1", "+PONG", "nil"}, u.stream("EXISTS a b", "PING", "GET b"))
		require.Equal(t, []string{"+OK", "+QUEUED", "+QUEUED", `["1" :0]`}, u.stream("MULTI", "GET a", "EXISTS b", "EXEC"))
		require.Equal(t, client.ReadStats{Answered: 3, Messages: 3}, c.Status().Reads)
		require.Contains(t, u.stream("INFO")[0], `total_operations:1\r\ntotal_queries:3\r\n`)

		const n = 5000
		require.Equal(t, slices.Repeat([]string{`"1"`}, n), u.stream(slices.Repeat([]string{"GET a"}, n)...))
		require.Less(t, c.Status().Reads.Messages, uint64(n/100), "a long pipeline takes few round trips")
		synctest.Wait()
		require.Equal(t, decided, cluster.Replicas[0].Status().Decided)
	})
}

// Reads between writes share their operation, so they cost no further round trip.
func TestReadsStayWithWrites(t *testing.T) {
	a := newAlone(t)
	u := servePipes(t, gateway.Config{Doer: a, Reader: a})()
	require.Equal(t, []string{"nil", "+OK", `"1"`, "+OK", `"2"`}, u.stream("GET a", "SET a 1", "GET a", "SET a 2", "GET a"))
	require.Equal(t, []string{"+OK", "+QUEUED", "+QUEUED", `[:3 "3"]`}, u.stream("MULTI", "INCR a", "GET a", "EXEC"))
	require.Contains(t, u.stream("INFO")[0], `total_operations:2\r\ntotal_queries:0\r\n`)

	// The commands whose results did not fit become queries once no write is among them.
	value := strings.Repeat("v", kv.ValueBytesMax)
	u.stream("SET big " + value)
	reads := slices.Repeat([]string{"GET big"}, 10)
	replies := u.stream(slices.Concat(reads, []string{"INCR a"}, reads, []string{"GET a"})...)
	require.Equal(t, []string{":4", `"4"`}, slices.DeleteFunc(replies, func(r string) bool { return r == `"`+value+`"` }))
	require.Contains(t, u.stream("INFO")[0], `total_operations:5\r\ntotal_queries:1\r\n`)
}

// A Doer that embeds a client has a Read method that its author never meant to be used.
func TestReadsNeedReader(t *testing.T) {
	a := newAlone(t)
	require.Equal(t, []string{"nil"}, servePipes(t, gateway.Config{Doer: a})().stream("GET a"))
	require.Equal(t, 1, a.operations())
}

// failing is a Reader that always returns its error.
type failing struct{ error }

func (f failing) Read(context.Context, []byte) ([]byte, error) { return nil, f.error }

func TestReadFailures(t *testing.T) {
	for err, want := range map[error]string{
		client.ErrNoQuery:         "nil",
		client.ErrTooLarge:        "nil",
		context.DeadlineExceeded:  "-ERR not executed: context deadline exceeded",
		client.ErrConnectionLimit: "-BUSY not executed: " + client.ErrConnectionLimit.Error(),
	} {
		u := servePipes(t, gateway.Config{Doer: newAlone(t), Reader: failing{err}})()
		require.Equal(t, []string{want, "+PONG", want}, u.stream("GET a", "PING", "GET b"))
		require.Equal(t, []string{":1"}, u.stream("INCR a"), "the connection stays open")
	}
}

// A read does not overtake a write of its connection whose outcome is unknown, although the replicas could answer it.
func TestReadWaitsForUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, reader := startStores(t)
		writer, line, err := cluster.Client()
		require.NoError(t, err)
		connect := servePipes(t, gateway.Config{Doer: writer, Reader: reader, Timeout: time.Minute})
		u := connect()
		require.Equal(t, []string{":1"}, u.stream("INCR n"))
		line.Set(inprocess.Loses, inprocess.Loses)
		require.Contains(t, u.stream("INCR n")[0], "-ERR unknown outcome")
		require.Contains(t, u.stream("GET n")[0], "-ERR not executed: the outcome of an earlier command")
		require.Equal(t, []string{`"1"`}, connect().stream("GET n"))
		line.Set(inprocess.Works, inprocess.Works)
		require.Equal(t, []string{`"2"`}, u.stream("GET n"))
	})
}

// model is what one connection expects. Only that connection writes its keys, and all of them increment the key "all".
type model struct {
	rand   *rand.Rand
	prefix string
	values map[string]int
}

// next returns a random command and its reply. The reply is empty for the shared key.
func (m *model) next(mayWrite bool) (command, reply string) {
	key, kinds := m.prefix+strconv.Itoa(m.rand.IntN(3)), 3
	if mayWrite {
		kinds = 7
	}
	value, exists := m.values[key]
	count := map[bool]string{false: ":0", true: ":1"}[exists]
	switch m.rand.IntN(kinds) {
	case 0:
		if !exists {
			return "GET " + key, "nil"
		}
		return "GET " + key, fmt.Sprintf(`"%d"`, value)
	case 1:
		return "EXISTS " + key, count
	case 2:
		return "GET all", ""
	case 3:
		return "INCR all", ""
	case 4:
		delete(m.values, key)
		return "DEL " + key, count
	case 5:
		m.values[key]++
		return "INCR " + key, fmt.Sprintf(":%d", value+1)
	}
	m.values[key] = m.rand.IntN(1000)
	return fmt.Sprintf("SET %s %d", key, m.values[key]), "+OK"
}

// pipeline returns runs of commands that only read, and runs that also write.
func (m *model) pipeline() (commands, replies []string) {
	for range 1 + m.rand.IntN(3) {
		mayWrite := m.rand.IntN(3) == 0
		for range 1 + m.rand.IntN(20) {
			command, reply := m.next(mayWrite)
			commands, replies = append(commands, command), append(replies, reply)
		}
	}
	return commands, replies
}

// check sends random pipelines, and returns an error for the first reply that the model does not allow.
func (m *model) check(u *user) error {
	seen := 0
	for range 40 {
		commands, want := m.pipeline()
		for i, got := range u.stream(commands...) {
			if want[i] == "" {
				n, err := strconv.Atoi(strings.Trim(got, `:"`))
				if err != nil || n < seen {
					return fmt.Errorf("%q: reply %d is %s, but the connection has seen %d", commands, i, got, seen)
				}
				seen = n
			} else if got != want[i] {
				return fmt.Errorf("%q: reply %d is %s, want %s", commands, i, got, want[i])
			}
		}
	}
	return nil
}

// In random pipelines, a read sees exactly the earlier writes of its connection, and a key that other connections keep
// incrementing never goes back. The small operations split most pipelines into queries and ordered parts.
func TestPipelinesAgainstModel(t *testing.T) {
	longtest.Slow(t)
	for _, opBytes := range []int{64, kv.OpBytesMax} {
		synctest.Test(t, func(t *testing.T) {
			_, c := startStores(t)
			connect := servePipes(t, gateway.Config{Doer: c, Reader: c, OpBytesMax: opBytes})
			connect().stream("SET all 0")
			var wg sync.WaitGroup
			for i := range uint64(4) {
				u, m := connect(), &model{rand.New(rand.NewPCG(i, 0)), fmt.Sprint("k", i), map[string]int{}}
				wg.Go(func() { assert.NoError(t, m.check(u)) })
			}
			wg.Wait()
			require.NotZero(t, c.Status().Reads.Answered)
		})
	}
}
