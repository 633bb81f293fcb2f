package chain

// pendingMax bounds the undecided requests of one key in the engine's pool. Each round of the engine takes all that is
// pending, so this bounds what a flood adds to a height.
//
// A correct validator has at most 20 operations in flight: 16 parts of a proposal, a report, a clock reading, a
// signature for a change of members, and a statement of the engine. It may see them decided and send the next ones
// before the primary does, so the limit is twice that. A request above it fails in Submit, or is forwarded again later.
const pendingMax = 40

// TwothirdsClientRequests gives the engine that limit.
func (*Machine) TwothirdsClientRequests() int { return pendingMax }
