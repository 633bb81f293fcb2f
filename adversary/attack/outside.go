package attack

import "github.com/twothirds-bft/twothirds/clock"

// outside are attacks on the parts around the protocol: applications, encodings, links, clients and members.
var outside = []*Attack{
	{
		ID: "A26", Name: "two encodings of one message",
		About: "All messages are encoded and decoded. Bits of frames flip, lists, lengths and optional parts are " +
			"changed and signed again, and absent values replace zeros. A frame is valid only if its message " +
			"encodes to the same bytes.",
		Falls:  "non-canonical encodings, which give one message two digests",
		Source: "transaction malleability; docs/adr/agreement.md#003", Oracles: []string{"I1", "I3"},
		Worlds: []World{{File: "a26-corrupt-frames"}, {File: "a26-mutated", Want: Want{Evidence: 1}}},
		Tests:  []string{"pbft/wire.TestEveryByteCounts", "pbft/wire.TestAlteredFrame"},
		Weak:   []string{"M55", "M56"},
	},
	{
		ID: "A35", Name: "a nondeterministic application",
		About: "The application of one replica computes another state. The replica detects that at the next " +
			"checkpoint and stops. If no state has a quorum, all replicas stop and say why, without a change of the " +
			"view.",
		Falls:  "silently repairing the state, or continuing to vote after diverging",
		Source: "Castro and Liskov, OSDI 1999, section 4.6; spec C2", Oracles: []string{"I8"},
		Worlds: []World{
			{File: "a35-one-differs", Options: differing},
			{File: "a35-halves-differ", Options: differing, Want: Want{Burned: none}},
		},
		Tests: []string{"pbft.TestDiverged", "pbft.TestNondeterministic"},
		Weak:  []string{"M40", "M41"},
	},
	{
		ID: "A36", Name: "an application ahead of or behind its log",
		About: "All replicas lose power after one effect or another, while syncs are slow and execution is fast. " +
			"No application may have executed a block that its log does not show as decided.",
		Falls:  "executing a block before its decision is durable",
		Source: "SmartBFT 62e7161 (663)", Oracles: []string{"I3", "I10", "I13"},
		Worlds: []World{{File: "a36-ahead-of-the-log", Each: sweep(3), Want: Want{Burned: 4}}},
		Tests:  []string{"pbft.TestApplicationAhead", "pbft.TestDurableApplicationResumes", "pbft.TestTornTailAmongOthers"},
		Weak:   []string{"M32", "M38"},
	},
	{
		ID: "A53", Name: "messages that are expensive to decode",
		About: "The Byzantine replica sends answers that consist of headers only, certificates with the greatest " +
			"number of links, and lists of the greatest length. All messages are encoded and decoded.",
		Falls:  "allocating as much memory as a length field announces",
		Source: "CometBFT 5946", Oracles: []string{"I11", "I18"},
		Worlds: []World{{File: "a53-amplify", Want: Want{Share: 0.9, Traffic: 1.3}}},
		Tests:  []string{"pbft/wire.TestAllocation", "transport/tcp.TestAnnouncementCostsLittle"},
	},
	{
		ID: "A63", Name: "votes during a reconfiguration",
		About: "All voters are replaced at once while the view changes at the last block of the epoch. A Byzantine " +
			"primary proposes above that block, goes on voting as an observer, and replays the messages of earlier epochs. " +
			"A primary withholds the filler blocks, an observer claims to be mute, clients miss the switch, and replicas " +
			"restart around it with new or damaged logs.",
		Falls:  "changing the membership as soon as the command executes",
		Source: "commonware, reconfigurer and outdated; INDY-2322; SmartBFT a365d32", Oracles: []string{"I1", "I13"},
		Worlds: []World{
			{File: "a63-old-voters", Want: Want{Epochs: 3}}, {File: "a63-last-block", Each: eachEffect(12), Want: Want{Epochs: 3, Burned: 4}},
			{File: "a63-no-fillers", Want: Want{Epochs: 1, Views: 1}}, {File: "a63-mute-observer", Want: Want{Epochs: 2, Burned: none}},
			{File: "a63-narrow-links", Seeds: 4, Want: Want{Epochs: 1}}, {File: "a63-absent-clients", Want: Want{Epochs: 1}},
			{File: "a63-lost-announcements", Want: Want{Epochs: 3}}, {File: "a63-idle-switch", Want: Want{Epochs: 1, Views: 1}},
			{File: "a63-between-checkpoints", Seeds: 6}, {File: "a63-old-checkpoints", Seeds: 4, Want: Want{Burned: 4}},
		},
		Weak: []string{"M224", "M231", "M232", "M237", "M247", "M261", "M262", "M306"},
	},
	{
		ID: "A64", Name: "a long-range attack with old keys",
		About: "The keys of more than two thirds of an old epoch are sold or stolen and sign another history, for " +
			"a replica or client that knows no later epoch. The attack succeeds against those, so retired keys must be " +
			"destroyed. Anyone who has a later certificate, for example in Config.Epochs, refuses the other history.",
		Falls:  "keeping retired keys; it succeeds against a replica or client that knows no later epoch",
		Source: "long-range attacks; Buterin, weak subjectivity, 2014", Oracles: []string{"I9"},
		Tests:   []string{"adversary/checker.TestRetiredKeys"},
		Waiting: "keys that cannot sign for an epoch once it has ended",
	},
	{
		ID: "A70", Name: "corrupt frames and broken connections",
		About: "One frame in twenty is corrupted and breaks its connection, and everything in transit on it is " +
			"lost. On real links an attacker connects again and again with garbage, half a handshake or an unknown " +
			"key.",
		Falls:  "readers that one bad frame stops; links that an attacker can replace",
		Source: "BFT-SMaRt 20ca78f0, ae06f929", Oracles: []string{"I13", "I18"},
		Worlds: []World{{File: "a70-broken-frames"}},
		Tests: []string{
			"transport/tcp.TestMalformedFrame", "transport/tcp.TestGarbageInsteadOfTLS", "transport/tcp.TestFloodOfConnections",
			"transport/tcp.TestImposterAtMembersAddress",
		},
	},
	{
		ID: "A73", Name: "false replies to clients",
		About: "The replica to which clients send answers first, with a false result, a false position or the " +
			"result of another request. If clients want replies from only f+1 replicas, one of those falls silent, lies or " +
			"delays its replies, and the clients soon ask the others (spec H3).",
		Falls:  "trusting the first reply, or combining replies to different requests",
		Source: "Castro and Liskov, OSDI 1999, section 4.1; the designated replier", Oracles: []string{"I15"},
		Worlds: []World{
			{File: "a73-false-replies", Want: Want{Burned: none, Share: 0.5}}, {File: "a73-wrong-replier", Want: prompt},
			{File: "a73-silent-replier", Want: Want{Burned: none, Latency: 150 * clock.Millisecond}}, {File: "a73-late-replier", Want: Want{Burned: none, Share: 0.6}},
		},
		Weak:  []string{"M290", "M291", "M292"},
		Tests: []string{"client.TestByzantineRepliesFirst", "client.TestTooManyByzantineReplicas", "client.TestResultsAreNotSwapped", "internal/protocol/caller.TestRepliesThatDifferAnywhereDoNotMatch"},
	},
}
