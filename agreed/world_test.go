package agreed

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/clock"
	"github.com/twothirds-bft/twothirds/internal/base/readings"
	"github.com/twothirds-bft/twothirds/internal/dev/longtest"
	"github.com/twothirds-bft/twothirds/pbft"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// A world is a simulated cluster whose true time is known. Members with voting power f have clocks that are hours off
// or report arbitrary times, and that set changes as clocks are fixed and others break. Members with another f are
// silent. Operations are ordered late and in any order, members execute them at their own pace, and some restart.
type world struct {
	*rand.Rand
	true    int64 // time, in nanoseconds since 1970
	members []*member
	flight  []flight // operations that are not ordered yet
	log     []pbft.Op
	ends    []*end // all that were asked for
	back    int64  // by how much agreed time has gone back
	naive   bool   // "in ten minutes" is counted from agreed time
}

// member is a replica of an application that has deadlines.
type member struct {
	key    message.PublicKey
	time   *Time
	silent bool
	wrong  int64 // the offset of its clock
	faulty bool
	bound  int64 // of the error that it admits
	offset int64 // by which it is off within that
	waits  int   // for its reading, at this place of the log; -1 while that is not known
	done   int   // operations that are executed
	asked  []*end
}

type flight struct {
	op   pbft.Op
	due  int64
	from *member
}

// end is a deadline.
type end struct {
	at    int64 // as ordered
	least int64 // true time before which it must not come
	last  int64 // and after which it has been missed
	came  int64 // true time at which the first member saw it
	seen  int   // by how many members
}

const (
	second  = int64(clock.Second)
	hour    = 3600 * second
	step    = int64(readings.Every)
	latest  = 10 * step     // an operation takes to be ordered
	lag     = 3 * step      // and then to be executed
	slack   = 6 * second    // two errors of a second, two operations and a few steps
	morning = 1_800_000_000 // of a day in 2027
)

func newWorld(t testing.TB, seed uint64, naive bool) *world {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 0)), true: morning * second, naive: naive}
	genesis := message.Genesis{Interval: 16}
	for i := range []int{4, 4, 5, 7, 10}[w.IntN(5)] {
		key := message.PublicKey{byte(i + 1)}
		genesis.Members = append(genesis.Members, message.Member{ID: message.ReplicaID(i), Key: key, Power: 1 + w.Uint64N(3)})
	}
	for _, m := range genesis.Members {
		time, err := New(genesis)
		require.NoError(t, err)
		w.members = append(w.members, &member{key: m.Key, time: time})
	}
	w.some(func(m *member) { m.silent = true })
	return w
}

// some calls do for members that are not silent, up to voting power f.
func (w *world) some(do func(*member)) {
	powers := w.members[0].time.members.Quorums()
	left := powers.F()
	for _, i := range w.Perm(len(w.members)) {
		if m := w.members[i]; powers.Power(i) <= left && !m.silent {
			left -= powers.Power(i)
			do(m)
		}
	}
}

// dawn breaks other clocks, once the broken ones are fixed and have corrected their readings.
func (w *world) dawn() {
	for _, m := range w.members {
		m.wrong, m.faulty = 0, false
		m.bound = 1 + w.Int64N(second)
		m.offset = w.Int64N(2*m.bound+1) - m.bound
	}
	w.run(w.true + slack)
	w.some(func(m *member) {
		m.wrong = (1 + w.Int64N(12*hour)) * (1 - 2*w.Int64N(2))
		m.faulty = w.IntN(3) == 0
	})
}

// day has clients ask for deadlines, waits for them, and lets the cluster rest for hours.
func (w *world) day() error {
	w.dawn()
	for range 1 + w.IntN(3) {
		w.ask(w.Int64N(10 * second))
		w.run(w.true + w.Int64N(3*second))
	}
	for _, e := range w.ends {
		w.run(e.last)
	}
	if w.back > 0 {
		return fmt.Errorf("agreed time has gone back by %v: what had ended is open again", time.Duration(w.back))
	}
	for _, e := range w.ends {
		switch {
		case e.seen < len(w.members):
			return fmt.Errorf("a deadline is missed: %d of %d members have seen it %v later", e.seen, len(w.members), time.Duration(w.true-e.at))
		case e.came < e.least:
			return fmt.Errorf("a deadline comes %v too early", time.Duration(e.least-e.came))
		}
	}
	w.true += w.Int64N(10 * hour)
	return nil
}

// ask orders a deadline: half of them "in so long" by a client's clock, which is right within a second.
func (w *world) ask(in int64) {
	e := &end{at: w.true + in, least: w.true + in}
	if w.IntN(2) == 0 {
		e.at += w.Int64N(2 * second) // Latest of the client's Interval
	}
	e.last = e.at + slack + latest
	data := binary.BigEndian.AppendUint64([]byte("end"), uint64(len(w.ends)))
	if w.naive {
		data = binary.BigEndian.AppendUint64(data, uint64(in))
	}
	w.ends = append(w.ends, e)
	w.send(nil, data)
}

func (w *world) send(m *member, data []byte) {
	f := flight{op: pbft.Op{Data: data}, due: w.true + w.Int64N(latest), from: m}
	if m != nil {
		f.op.Client = m.key
	}
	w.flight = append(w.flight, f)
}

// run lets time pass.
func (w *world) run(until int64) {
	for ; w.true < until; w.true += step {
		w.flight = slices.DeleteFunc(w.flight, func(f flight) bool {
			if f.due > w.true {
				return false
			}
			w.log = append(w.log, f.op)
			if f.from != nil && f.from.waits < 0 {
				f.from.waits = len(w.log)
			}
			return true
		})
		for _, m := range w.members {
			w.execute(m)
			w.tell(m)
		}
	}
}

// tell does what Start does on a member.
func (w *world) tell(m *member) {
	switch {
	case m.silent:
		return
	case m.faulty && w.IntN(30) == 0:
		w.send(m, Reading(time.Unix(0, w.true+w.Int64N(20*hour)-10*hour)))
		return
	case w.IntN(200) == 0:
		m.waits = 0 // it restarts and forgets its reading in flight
	}
	now := w.true + m.offset + m.wrong
	if m.waits < 0 || m.done < m.waits || !m.time.due(m.key, m.time.founders, uint64(now-m.bound), uint64(now+m.bound)) {
		return
	}
	m.waits = -1
	w.send(m, Reading(time.Unix(0, now-m.bound)))
}

// execute has a member execute some of what is ordered, all of it at least each lag.
func (w *world) execute(m *member) {
	if w.Int64N(lag/step) != 0 {
		return
	}
	for ; m.done < len(w.log); m.done++ {
		op, before := w.log[m.done], m.time.Now()
		if !m.time.Tick(op) {
			e := w.ends[binary.BigEndian.Uint64(op.Data[3:])]
			if len(op.Data) > 11 && e.seen == 0 {
				e.at = m.time.Now().UnixNano() + int64(binary.BigEndian.Uint64(op.Data[11:]))
			}
			m.asked = append(m.asked, e)
		}
		w.back = max(w.back, int64(before.Sub(m.time.Now())))
		m.asked = slices.DeleteFunc(m.asked, func(e *end) bool {
			if !m.time.Reached(time.Unix(0, e.at)) {
				return false
			}
			e.seen++
			if e.seen == 1 {
				e.came = w.true
			}
			return true
		})
	}
}

// No deadline comes before its time, and none is missed (spec T7).
func TestWorlds(t *testing.T) {
	if testing.Short() {
		t.Skip("has one goroutine only, and much to try")
	}
	worlds := longtest.Pick[uint64](500, 20_000)
	deadlines := 0
	for seed := range worlds {
		n, err := play(t, seed, false)
		require.NoError(t, err, "world %d", seed)
		deadlines += n
	}
	t.Logf("%d deadlines in %d worlds, none too early and none missed", deadlines, worlds)
}

// play runs a simulation and returns the number of deadlines and the first violation.
func play(t testing.TB, seed uint64, naive bool) (deadlines int, err error) {
	w := newWorld(t, seed, naive)
	for range 1 + w.IntN(3) {
		if err := w.day(); err != nil {
			return 0, err
		}
	}
	var first string
	for _, m := range w.members {
		for m.done < len(w.log) {
			w.execute(m)
		}
		state, err := json.Marshal(m.time)
		require.NoError(t, err)
		if first == "" {
			first = string(state)
		}
		if string(state) != first {
			return 0, fmt.Errorf("members end in different states: %s and %s", first, state)
		}
	}
	return len(w.ends), nil
}

// An application that counts "in ten minutes" from the agreed time ends too early, because that time may be hours old.
func TestCountedFromAgreedTime(t *testing.T) {
	early := 0
	for seed := range uint64(100) {
		if _, err := play(t, seed, true); err != nil {
			require.ErrorContains(t, err, "too early")
			early++
		}
	}
	require.Greater(t, early, 90)
}
