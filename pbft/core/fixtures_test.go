package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/twothirds-bft/twothirds/pbft/core/internal/parttest"
	"github.com/twothirds-bft/twothirds/pbft/message"
	"github.com/twothirds-bft/twothirds/pbft/session"
)

// signedCore is a core with the keys of its cluster. The methods of host act on the core's kernel.
type signedCore struct {
	*Core

	host *parttest.Replica
}

// newSignedCore returns a member of a new cluster. edit may change its durable state, or is nil.
func newSignedCore(t *testing.T, o parttest.Options, edit func(*Restored)) *signedCore {
	t.Helper()
	host := parttest.Start(t, o)
	g := message.Genesis{Interval: host.Interval, Level: o.Level}
	for i := range o.N {
		g.Members = append(g.Members, host.Members.At(i))
	}
	sessions, err := session.Config{}.Agreed(&g)
	require.NoError(t, err)
	restored := Assemble(nil, host.Root)
	restored.Now, restored.Bootstrap = host.Now, true
	if edit != nil {
		edit(&restored)
	}
	c, err := New(Config{Self: host.ID, Members: host.Members, Root: host.Root, Interval: host.Interval, Sessions: sessions}, restored)
	require.NoError(t, err)
	host.Kernel, host.Env = c.kernel, c.env
	return &signedCore{c, host}
}

// newSignedBackup returns member 3 of four.
func newSignedBackup(t *testing.T) *signedCore {
	t.Helper()
	return newSignedCore(t, parttest.Options{N: 4, Self: 3}, nil)
}

// takeRecipients empties the output, and returns the members that were sent a message of a kind.
func (c *signedCore) takeRecipients(k message.Kind) (list []int) {
	for _, o := range c.kernel.Drain().Send {
		if o.Msg.Kind() == k {
			list = append(list, int(o.To))
		}
	}
	return list
}
