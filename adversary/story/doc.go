// Package story renders the timeline of a simulation run as text, as a self-contained HTML page, as JSON lines, and as
// a log for ShiViz. A [Story] is one such timeline.
//
// [New] replays a scenario. If the run violates an invariant, the timeline shows only the events that happened before
// the violation in Lamport's sense, that is, those linked to it by a chain of messages. A long timeline also omits
// STATUS messages and retransmissions. It always shows faults, crashes, view changes, evidence and the violation, and
// folds the routine steps between them.
//
// Letters distinguish conflicting blocks: 5a and 5b are the first and the second block that appeared with sequence
// number 5.
//
// A numbered list has every fault of the scenario, with the steps that show it, and says what each part of a Byzantine
// behaviour does. A replica that counts among the f faulty ones, or whose application has a bug, is called faulty.
//
// A message from a faulty replica is marked as Byzantine if its behaviour has changed or added it, if it contradicts an
// earlier message of that replica, or if it makes a claim that cannot be true. A message that is only withheld or
// delayed has no mark.
//
// Timelines are easiest to read for small scenarios, which package adversary/shrink produces. A Story keeps at most
// [EventsMax] events in memory. Beyond that it drops the oldest messages and routine events, and says so.
package story
