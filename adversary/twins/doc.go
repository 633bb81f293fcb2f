// Package twins generates simulation scenarios from network partitions and from replicas that run twice under one key.
// It follows Bano, Sonnino, Chursin, Perelman, Li, Ching and Malkhi, "Twins: BFT Systems Made Robust" (OPODIS 2021).
// This produces Byzantine behaviour without malicious code: two honest processes with one identity, connected to
// different peers, together equivocate, vote twice and lose state.
//
// A Space is the finite set of all scenarios of one shape: which replicas have a twin, and for each phase the partition
// of the network and whether a process crashes at its start. Each scenario has an index, and no two scenarios are equal
// up to the exchange of a replica with its twin. A space that is too large to run completely is sampled without
// replacement.
//
// The paper also chooses the leader of each round. Here the view determines the leader (spec V7), and the partitions
// determine which views occur: a phase that keeps the primary from a quorum ends its view. Replicas without a twin are
// therefore not interchangeable: they lead at different times.
//
// A phase is as short as possible. It lasts for the minimum timeout of five hops (one more than it takes to decide a
// request that a backup received), plus the three hops of a view change. Such short phases interrupt a decision or a
// view change at each of its steps, whereas longer ones would only repeat messages. All replicas act in lockstep, with
// one turn for all messages that arrive in one hop, and clients stop sending after two checkpoints.
//
// On average, a scenario of eight phases, four replicas and one twin enters 3.7 views, decides 11 blocks and finds 5
// proofs of misbehaviour. It takes about 1,340 deliveries and 560 turns, because five processes broadcast their votes,
// whereas the chained protocols of the paper exchange one proposal and one vote per round. Four in ten deliveries are
// STATUS messages. Dropping them would save one event in ten, but a partition would then no longer deliver everything
// that is sent within it.
package twins
