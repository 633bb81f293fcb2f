// Package liar implements the behaviours of Byzantine replicas, such as equivocating and withholding messages.
// Identifiers call these replicas liars. A behaviour needs only messages and the keys of the corrupted replicas, not
// the engine's state, so the same code runs against simulated replicas (adversary/sim) and against real processes
// (adversary/host).
//
// A Behaviour is one way of misbehaving. All returns the built-in ones, Compose, When and others combine them, and
// Parse reads such a combination from text. To write your own, set New to a function that returns a Sender for an Env.
//
// The Brain is shared by all corrupted replicas of a simulation run. Colluding behaviours use it to share information
// and, in simulations, to see each message before it is delivered.
package liar

import (
	"slices"

	"github.com/twothirds-bft/twothirds/clock"
)

// Behaviour is one way of misbehaving.
type Behaviour struct {
	Name   string
	About  string // what it does, and the design flaw that it exploits
	Source string // A numbers refer to the catalogue of attacks (adversary/attack)
	New    func(*Env) Sender
}

// All returns all built-in behaviours.
func All() []Behaviour {
	return slices.Concat(Behaviours, Sources, Changing, Repliers, Reading, Confirming, Pointing, Watching, Levels, founding, Stalling, Misleading, Dispersing, Postponing, omitting, wasting, forgers, Directed)
}

// Find returns the behaviour with this name, or nil.
func Find(name string) *Behaviour {
	all := All()
	if i := slices.IndexFunc(all, func(b Behaviour) bool { return b.Name == name }); i >= 0 {
		return &all[i]
	}
	return nil
}

// Behaviours lists the built-in behaviours that apply to every cluster. [All] also returns those of the other lists.
var Behaviours = slices.Concat(independent, []Behaviour{
	{"kaleidoscope", "picks a random behaviour for each message; breaks defences that were built against single behaviours", "", newKaleidoscope},
}, colluding)

// Directed lists the behaviours that have an effect only under a precise schedule or load.
var Directed = []Behaviour{
	{"headers-only", "answers pulls with headers and no bodies; breaks new primaries that take headers for progress", "A44, spec V3", newHeadersOnly},
	{"bait", "closes outstanding pulls just before a replica needs a block; breaks replicas that keep asking the only peer that seems free", "A44, spec N9", newBait},
	{"feign-lag", "claims to fall slowly behind, and pulls what it claims to lack; breaks primaries that wait for a lagging voter without a limit", "spec B6", newFeignLag},
	{"bequeath", "as primary, keeps undecided blocks from one victim, resigns and stops voting; breaks views that time out while a voter pulls inherited blocks", "spec N9, T1", newBequeath},
	{"borrowed-checkpoint", "answers pulls with an invented block under a valid checkpoint certificate; breaks replicas that do not compare the certificate with the blocks", "A24, spec C4", newBorrowedCheckpoint},
	{"smuggle", "as primary, hides a forged request in a long block; breaks validators that lose the verdict of one batch of signatures", "A47, spec N1", newSmuggle},
}

// independent lists the behaviours that need no collusion.
var independent = []Behaviour{
	// Votes.
	{"vote-twice", "sends a contradicting PREPARE and COMMIT along with each of its own; breaks replicas that count votes and not signers", "A08", newVoteTwice},
	{"hide-vote", "gives half of the replicas a contradicting vote first and the good one later; breaks replicas that keep only the first", "A27, tendermint PR 210", newHideVote},
	{"low-vote", "signs PREPAREs for older blocks of its chain; breaks replicas that count votes below their base", "spec N3", newLowVote},
	{"other-base", "votes with a wrong base; breaks replicas that count votes by seq alone", "spec N3", newOtherBase},
	{"far-votes", "votes for distant sequence numbers and views, on chains that do not exist; breaks replicas that store votes for unknown blocks", "A51", newFarVotes},
	{"zero-chain", "votes for the zero digest; breaks replicas that confuse a missing digest with a zero one", "A26", newZeroChain},
	{"withhold", "gives its COMMITs and NEW-VIEWs to one victim only; breaks view changes that lose what only one replica decided", "A14, go-f3 WithholdCommit", newWithhold},
	{"late-commit", "holds each COMMIT back until the next; breaks replicas that forget the votes of a view that they left", "A58", newLateCommit},
	{"hasty-commit", "commits whatever it prepares; breaks replicas that decide on fewer COMMITs than a quorum", "A08", newHastyCommit},
	{"yes-man", "votes for whatever anyone votes for; breaks quorums that intersect only in faulty replicas", "A13", newYesMan},
	{"other-epoch", "signs its votes for the next epoch; breaks replicas that count votes without comparing epochs", "A22", newOtherEpoch},
	{"other-cluster", "signs as a member of another cluster with the same keys; breaks signatures that do not cover the cluster", "A22", newOtherCluster},
	{"cross-kind", "votes with signatures of another kind of vote; breaks signatures that do not cover the kind of vote", "A22", newCrossKind},
	// Proposals.
	{"equivocate", "as primary, proposes two chains to two halves and votes for both; breaks majority quorums", "A13", newEquivocate},
	{"back-step", "as primary, proposes another block with the seq of its last one; breaks replicas that move their tip to the newest proposal", "A13", newBackStep},
	{"bad-payload", "as primary, signs blocks whose payload is invalid; breaks replicas that notice it only by a timer", "A47", newBadPayload},
	{"repeats", "as primary, fills blocks with requests of earlier ones and repeats some; breaks execution that relies on blocks without duplicates", "A67, CometBFT 5324", newRepeats},
	{"odd-header", "as primary, puts one wrong number into each header; breaks replicas that use an index without comparing it", "A24, ASA-2024-011, ASA-2025-002", newOddHeader},
	{"fake-body", "sends bodies that do not match their headers; breaks replicas that do not check bodies", "A39", newFakeBody},
	{"partial", "sends no proposals to one victim; breaks replicas that cannot fetch missing blocks", "A13", newPartial},
	{"stray", "as primary, sends one victim a different block, and the real ones without its signature; breaks replicas that move their tip to what is decided", "A13", newStray},
	{"no-bodies", "signs headers whose bodies never come; breaks replicas that wait for a block that nobody has", "A44", newNoBodies},
	{"late-bodies", "sends bodies long after their headers; breaks replicas that wait for a single source of them", "A45", newLateBodies},
	{"tease", "shows one victim a header of its own and hides the decisions of the others; breaks replicas that pull in a fixed order", "A13, A18", newTease},
	{"beyond", "proposes above the window, at gaps, and on chains that do not exist; breaks replicas that allocate memory by the seq of a header", "A11, A12", newBeyond},
	{"usurp", "proposes in views that others lead; breaks replicas that do not check that a block is the primary's", "A08", newUsurp},
	{"overfill", "as primary, fills the window up to the high watermark; breaks views that need a new block to certify inherited blocks", "A11, spec N2", newOverfill},
	{"slow-drip", "as primary, delays each proposal until just before the timeout; breaks views that last for as long as they make progress", "A45, Aardvark, Prime", slowDrip(150 * clock.Millisecond)},
	{"creep", "as primary, steadily increases its delays; breaks timeouts that are learnt from the primary", "A45, Prime", newCreep},
	// View changes.
	{"low-report", "reports the root in every VIEW-CHANGE; breaks primaries that use the first summaries to arrive", "A04", newLowReport},
	{"high-report", "reports certificates that it does not have; breaks primaries that wait for the certificate of the highest report", "A09", newHighReport},
	{"two-reports", "sends different VIEW-CHANGEs to two halves of the replicas; breaks view changes that use digests of summaries", "A02", newTwoReports},
	{"forged-cert", "reports and sends an invalid certificate; breaks primaries that do not verify it", "A09", newForgedCert},
	{"wrong-view", "reports its valid certificate as one of the newest view; breaks replicas that check it against the wrong view", "A07, go-ibft eea78df", newWrongView},
	{"low-cut", "cuts certificates below their base and reports them; breaks replicas that count votes below their base", "spec N3", newLowCut},
	{"cherry-pick", "as new primary, takes the lowest reports that make a quorum; breaks quorums that share no correct replica", "A04", newCherryPick},
	{"thin", "as new primary, uses one report too few; breaks replicas that miscount the quorum", "A04, A08", newThin},
	{"padded", "as new primary, pads the quorum with its own reports and one of a non-member; breaks replicas that count reports and not signers", "A05", newPadded},
	{"mixed", "as new primary, pads the quorum with reports for other views; breaks replicas that do not check the view of a report", "A05", newMixed},
	{"hide-cert", "as new primary, leaves out the highest certificate; breaks replicas that do not compare it with the reports", "A04", newHideCert},
	{"new-view-half", "sends its NEW-VIEWs to only half of the replicas; breaks replicas that rely on the primary to deliver them", "A43", newNewViewHalf},
	{"two-new-views", "builds two NEW-VIEWs of one view, each valid, for two halves; breaks replicas that count votes of two bases together", "spec V1", newTwoNewViews},
	{"suspicious", "constantly requests view changes; breaks replicas that leave a view because of one message", "A49", newSuspicious},
	{"storm", "requests several later views at once and passes its own request off as those of others; breaks replicas that join at f requests or count messages", "A49", newStorm},
	{"lure", "as primary, is slow and makes one victim leave the view on its own; breaks view changes in which nobody follows", "spec V1", newLure},
	{"resign", "resigns from each view that it leads once it has proposed; breaks replicas that only leave by a timer", "A57", newResign},
	{"whisper", "resigns from its views to only one replica, and keeps leading; breaks replicas that forget across a restart why they left", "spec V1", newWhisper},
	{"framer", "combines messages that correct replicas signed into false evidence against them; breaks evidence that ignores the view or kind", "spec E1", newFramer},
	// Pulls and hints.
	{"stale-answers", "answers pulls with garbage or with older answers, several times; breaks replicas that wait for a single source", "A39, A44", newStaleAnswers},
	{"old-proof", "answers pulls with the first proof that it ever sent; breaks replicas that install anything certified", "A42", newOldProof},
	{"false-proof", "answers pulls with proofs of something else; breaks replicas that do not compare the proof with the blocks", "A24", newFalseProof},
	{"made-up", "answers pulls with invented blocks under valid certificates; breaks replicas that do not compare the proof with the blocks", "A24, A42", newMadeUp},
	{"drip", "answers pulls with one block at a time, late; breaks replicas that stay with one source while it answers", "A44, CometBFT 5860", newDrip},
	{"mirage", "claims blocks that nobody has, and answers pulls rarely and late; breaks replicas that ask all peers for the same blocks and none for others", "spec N9", newMirage},
	{"unasked", "sends its answers to everyone; breaks replicas that accept answers without a request", "A44", newUnasked},
	{"status-liar", "alternately claims to be far ahead, far behind or in a distant view; breaks replicas that trust claims", "A40", newStatusLiar},
	{"height-lie", "claims a little more than it has, then less, and answers no pull; breaks replicas that follow the peer with the highest claim", "A40, CVE-2025-24371", newHeightLie},
	{"ask-all", "constantly pulls everything from every replica; breaks replicas that answer without a limit", "A44, A52", newAskAll},
	{"reflect", "repeatedly requests the largest possible answer; breaks replicas that answer small requests with large answers without a limit", "A69", newReflect},
	// Checkpoints.
	{"false-checkpoint", "signs false checkpoints; breaks replicas that treat f+1 signatures as a quorum", "A03", newFalseCheckpoint},
	{"two-checkpoints", "signs one state for one half and another for the other; breaks replicas that count CHECKPOINTs without comparing them", "A03", newTwoCheckpoints},
	{"thin-stable", "sends checkpoint certificates with too few or repeated signers; breaks replicas that accept f+1 signatures as stable", "A09", newThinStable},
	{"early-checkpoint", "signs and claims checkpoints that nobody has reached; breaks replicas that move their window because of a claim", "A09, A11", newEarlyCheckpoint},
	// Clients.
	{"censor", "as primary, orders everything except one client's requests; breaks views that last for as long as they decide something", "A46", newCensor},
	{"namesake", "as primary, orders its own operations under one client's session and numbers instead of the client's; breaks replicas that mistake them for the client's", "A46", newNamesake},
	{"false-replies", "sends clients false results before others answer; breaks clients that take the first reply", "A73", newFalseReplies},
	{"half-valid", "forwards requests together with invalid copies; breaks batch verification with one verdict for all", "A47, Aardvark", newHalfValid},
	{"replay-requests", "repeats requests that were executed long ago; breaks deduplication that forgets too early", "A62", newReplayRequests},
	{"sessions", "opens many sessions and uses expired ones; breaks session tables without a bound", "A62", newSessions},
	{"bundles", "sends bundles of operations with false counts, too many operations, or different ones under the same number; breaks replicas that trust a count", "A62", newBundles},
	{"false-parts", "sends clients false parts of results; breaks clients that join parts before enough replicas agree on them", "A73", newFalseParts},
	// Floods and faults of the link.
	{"silent", "sends nothing; breaks replicas that wait for all n", "", newSilent},
	{"delay", "sends everything late; breaks timers that adapt to one peer", "A45", newDelay},
	{"replay", "replays old messages; breaks replicas that assume that the last message to arrive is the newest", "A22", newReplay},
	{"future", "sends votes and proposals for many future views and sequence numbers; breaks unbounded buffers for future messages", "A51, go-f3 Spam", newFuture},
	{"bad-signatures", "sends each vote many times with a wrong signature; breaks replicas that verify a signature before cheaper checks", "A52", newBadSignatures},
	{"masks", "forwards others' votes and sends its own in others' names; breaks replicas that confuse the sender with the signer in the message", "A52, A70", newMasks},
	{"overflow", "sends numbers at the limits of their type; breaks sums that overflow and loops up to a peer's number", "A12, BFT-SMaRt b7533c7a", newOverflow},
	{"amplify", "sends small messages that are expensive to handle; breaks replicas that allocate an announced size", "A53, CometBFT 5946", newAmplify},
	{"mutate", "mutates one value in some messages and re-signs them; breaks checks that no other behaviour targets", "ByzzBench", mutateOnce(4)},
	{"mutate-deep", "mutates several values in some messages and re-signs them; breaks checks that no other behaviour targets", "ByzzBench", mutateDeep(4)},
}

// colluding lists the behaviours in which all Byzantine replicas follow one plan.
var colluding = []Behaviour{
	Coordinated("fork", "split the correct replicas, show each half a different chain and vote for both; breaks quorums that intersect only in faulty replicas", "A13, twins", planFork),
	Coordinated("bases", "build two NEW-VIEWs for two halves and vote from both bases; breaks replicas that count them together", "spec N3, V1", planBases),
	Coordinated("bury", "let a single replica decide, and delay its messages about that; breaks view changes that lose the decision", "A04, A14", planBury),
	Coordinated("deny", "cut off whoever is primary, view after view; breaks timeouts that do not grow", "A72", planDeny),
	Coordinated("undercut", "keep the others from building certificates, and report some that are cut below their base; breaks replicas that count votes below their base", "spec N3", planUndercut),
	Coordinated("hidden-lock", "let a single replica have a certificate in each view; breaks primaries that need the highest certificate and do not ask for it", "A18, Cachin and Vukolic 2017", planHiddenLock),
	Coordinated("starve", "cut off one replica and take its place in quorums; breaks replicas that cannot catch up", "A74", planStarve),
	Coordinated("late-half", "delay all messages to one half for as long as possible; breaks protocols that draw conclusions from silence", "A19, Momose 2019", planLateHalf),
	Coordinated("late-new-view", "delay NEW-VIEWs to one replica until others have moved on; breaks replicas that mistake a superseded view for a fork", "spec V4", planLateNewView),
	{"false-state", "sign the same false state; breaks replicas that trust a state without a quorum of signatures", "A03", newFalseState},
	Coordinated("second", "support every suspicion of a correct replica; breaks replicas that leave at f, or because of an expired suspicion", "A49", planSecond),
}

// withDuration and withCount hold the behaviours that take a duration or a number as their argument.
var (
	withDuration = map[string]func(clock.Duration) func(*Env) Sender{"delay": delayed, "slow-drip": slowDrip, "late-replies": lateReplies}

	withCount = map[string]func(uint64) func(*Env) Sender{"mutate": mutateOnce, "mutate-deep": mutateDeep, "flood-points": floodPoints}
)
