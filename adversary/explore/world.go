package explore

import (
	"errors"
	"fmt"

	"github.com/twothirds-bft/twothirds/adversary/checker"
	"github.com/twothirds-bft/twothirds/crypto/cryptotest"
	"github.com/twothirds-bft/twothirds/pbft/core"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// World describes the model to explore: four replicas of equal power, one of them Byzantine. Zero fields mean the
// defaults.
type World struct {
	// Byzantine is the Byzantine replica, 0 to 3. Replica 0 leads view 0, replica 1 view 1, and so on (spec V7).
	Byzantine int
	// Slots holds for each view the highest sequence number up to which its primary proposes. Its length is the number
	// of views. The default is two views with one slot.
	Slots []int
	// Choices is the number of different blocks that a Byzantine primary has for each sequence number; the default is
	// 2.
	Choices int
	// Crashes is the total number of crashes of correct replicas. A replica that crashes loses what it had not synced,
	// and restarts.
	Crashes int
	// Apart delivers one message at a time and distinguishes states by all messages received. It explores the same
	// behaviour in far more states, and serves to test the reductions.
	Apart bool
}

// Limits of a World.
const (
	ViewsMax   = 6
	SlotsMax   = 4
	ChoicesMax = 4
	CrashesMax = 2
)

// ErrWorld reports an invalid World.
var ErrWorld = errors.New("explore: invalid model")

// Size of every model, and number of its correct replicas.
const (
	replicas = 4
	correct  = 3
)

func (w World) withDefaults() World {
	if w.Slots == nil {
		w.Slots = []int{1, 1}
	}
	if w.Choices == 0 {
		w.Choices = 2
	}
	return w
}

// Validate returns an error that wraps ErrWorld, or nil.
func (w World) Validate() error {
	w = w.withDefaults()
	switch {
	case w.Byzantine < 0 || w.Byzantine >= replicas:
		return fmt.Errorf("%w: the Byzantine replica is %d, want 0 to 3", ErrWorld, w.Byzantine)
	case len(w.Slots) == 0 || len(w.Slots) > ViewsMax:
		return fmt.Errorf("%w: %d views, want 1 to %d", ErrWorld, len(w.Slots), ViewsMax)
	case w.Choices < 1 || w.Choices > ChoicesMax:
		return fmt.Errorf("%w: %d choices, want 1 to %d", ErrWorld, w.Choices, ChoicesMax)
	case w.Crashes < 0 || w.Crashes > CrashesMax:
		return fmt.Errorf("%w: %d crashes, want 0 to %d", ErrWorld, w.Crashes, CrashesMax)
	}
	for _, n := range w.Slots {
		if n < 0 || n > SlotsMax {
			return fmt.Errorf("%w: %d slots in a view, want 0 to %d", ErrWorld, n, SlotsMax)
		}
	}
	return nil
}

// interval is the checkpoint interval. It is too long for a checkpoint to occur.
const interval = 64

// cluster holds the configuration that all replicas of a model share, and all keys.
type cluster struct {
	ring     *cryptotest.Ring
	door     *message.Door
	members  *message.Members
	root     message.Point
	checker  *checker.Checker
	sessions session.Config
}

// newCluster returns the same cluster every time. It makes no random choices, so signatures and digests are
// reproducible.
func newCluster() *cluster {
	c := &cluster{ring: cryptotest.NewRing(1)}
	g := message.Genesis{Name: "explored", Interval: interval, Unsigned: true, Level: message.NewestLevel()}
	same := checker.Genesis{Name: g.Name, Interval: uint64(g.Interval), Level: g.Level}
	for i := range replicas {
		key := c.ring.Signer(i).Public()
		g.Members = append(g.Members, message.Member{ID: message.ReplicaID(i), Key: key, Power: 1})
		same.Members = append(same.Members, checker.Member{ID: uint32(i), Key: key, Power: 1})
	}
	id, members, err := g.Cluster()
	must(err)
	c.sessions, err = session.Config{}.Agreed(&g)
	must(err)
	verifier := c.ring.Verifier()
	c.door, c.members, c.root = message.NewDoor(id, members, verifier, !g.Unsigned, g.Limits()), members, message.Root(id)
	c.checker, err = checker.New(same, func(key, msg, sig []byte) bool {
		return verifier.Verify(message.PublicKey(key), msg, sig)
	})
	must(err)
	return c
}

// config returns a replica's configuration. Blocks hold one request each.
func (c *cluster) config(id int) core.Config {
	return core.Config{
		Self: message.ReplicaID(id), Members: c.members, Root: c.root, Interval: interval, Window: interval, BlockRequests: 1,
		Sessions: c.sessions,
	}
}

// limit is a panic value that names the internal table that has overflowed.
type limit string

// must panics on errors that cannot occur in a valid model.
func must(err error) {
	if err != nil {
		panic(fmt.Sprintf("explore: %v", err))
	}
}
