package solo

import "fmt"

// duty is a part of the contract of pbft.Durable (spec X7).
type duty int

const (
	keepsRecords duty = iota
	forgetsNoMore
	survivesReopening
	replacesState
	executesAtomically
	restoresAtomically
	sameInChild
	storesEmptyBlocks
	reportsOnlyDurable
	startsEmpty
	refusesUnchanged
)

// duties has the texts of the report for each duty that an application neglects.
var duties = [...]Wording{
	keepsRecords: {Summary: "Applied and Meta do not match the blocks that were executed", Methods: []string{"Execute", "Applied", "Meta"},
		Advice: "Store the number of each block and the bytes of Block.Meta with its effects. Applied returns the newest block that is durable, and Meta returns exactly those bytes for every block up to it that Forget has not covered."},
	forgetsNoMore: {Summary: "Forget deletes too much", Methods: []string{"Forget", "Meta"},
		Advice: "Forget(n) may delete only the bytes of Block.Meta, and only those of the blocks up to and including n. Applied, the digest and the snapshot must not change, even if n is the newest block."},
	survivesReopening: {Summary: "the state does not survive reopening", Methods: []string{"Execute", "Digest"},
		Advice: "An application that is opened again must be exactly as it was after the block that Applied returns. Store everything that results, answers, events and Digest depend on together with the block, and load or rebuild it in the constructor."},
	replacesState: {Summary: "Restore does not replace an existing state", Methods: []string{"Restore"},
		Advice: "A replica restores a snapshot over the state of an earlier process, which may be older or newer than the snapshot. Delete all of that state, and do not merge the snapshot into it. Applied must then return the block of the snapshot. If you cannot replace a state, leave it unchanged and return an error that wraps pbft.ErrDiscardState."},
	executesAtomically: {Summary: "Execute does not store a block in one atomic write", Methods: []string{"Execute", "Applied"},
		Advice: "Write the effects of a block, its number and the bytes of Block.Meta in one transaction or batch. After a crash the application must be exactly as it was after the block that Applied returns, because the replica executes the later blocks again. Package state does that by itself, so there look for a variable that Migrate sets and a new process lacks."},
	restoresAtomically: {Summary: "Restore does not survive a crash", Methods: []string{"Restore", "Applied"},
		Advice: "After a crash in Restore, the application must open with its earlier state, with the state of the snapshot, or empty, and Applied must say which. Once Restore has returned, the snapshot must be durable. Restore in one synced transaction, or first store a mark that makes the constructor delete everything, and remove the mark last."},
	sameInChild: {Summary: "the application behaves differently in another process", Methods: []string{"Execute", "Digest"},
		Advice: "This process was not killed. The application may depend on something that differs between processes, such as the time zone and the locale, which the test has changed, a random seed in a package variable, or the text of an error of encoding/json/v2. Otherwise the test does: the child runs it again, and must reach the same call of Check with the same application. Use fixed keys, and give each call of Check its own subtest."},
	storesEmptyBlocks: {Summary: "Execute does not store a block without operations", Methods: []string{"Execute"},
		Advice: "Store the number and the bytes of Block.Meta for every block, even if it has no operations. A replica needs all of them to resume."},
	reportsOnlyDurable: {Summary: "Applied reports a block that is not durable", Methods: []string{"Applied", "Execute"},
		Advice: "A replica compacts its log on the strength of Applied, so a block that Applied has covered must never be lost. Sync the database before you report a block, or report only the last block that was synced."},
	startsEmpty: {Summary: "the application keeps its state but is not a pbft.Durable", Methods: []string{"Execute"},
		Advice: "A replica executes its log again on an application that is not a pbft.Durable, so that must start empty. Implement Applied, Meta and Forget, or clear the directory in the constructor."},
	refusesUnchanged: {Summary: "Restore changes a state that it refuses to replace", Methods: []string{"Restore"},
		Advice: "Return pbft.ErrDiscardState before you change anything. The replica stops with that error, and may be started again on the same state."},
}

// occasion is something that has happened to the second replica, and the duty that is neglected if it is wrong
// afterwards.
type occasion struct {
	duty duty
	when string // such as "after Forget(3)"
	side string // labels the second replica
}

// fail ends the run.
func (o occasion) fail(values []value, format string, args ...any) {
	w := duties[o.duty]
	panic(misuse{
		suspect: w.Summary, what: o.when + ", " + fmt.Sprintf(format, args...),
		rule: w.Advice, methods: w.Methods, values: values, sides: [2]string{"expected", o.side},
	})
}
