package parttest

import (
	"github.com/twothirds-bft/twothirds/pbft/core/internal/kernel"
	"github.com/twothirds-bft/twothirds/pbft/message"
)

// Silent is a policy that wants nothing and ignores all notices. A test embeds it, and overrides what it needs.
type Silent struct{ silent }

type silent struct{}

func (silent) Backlogged(message.Seq) bool                             { return false }
func (silent) Declines() bool                                          { return false }
func (silent) Wanted([]message.Suspect) (message.View, *message.Leave) { return 0, nil }
func (silent) Started(kernel.Handles, kernel.Start)                    {}
func (silent) Accepted(*kernel.Block)                                  {}
func (silent) Voted(message.Kind)                                      {}
func (silent) Decided(message.Point)                                   {}
func (silent) Leaving(*message.Leave)                                  {}
func (silent) Retargeted()                                             {}
func (silent) Reported()                                               {}
func (silent) Entered(bool)                                            {}
func (silent) OtherBase(int)                                           {}
func (silent) Convicted(message.ReplicaID)                             {}
func (silent) Dropped(kernel.Drop)                                     {}
