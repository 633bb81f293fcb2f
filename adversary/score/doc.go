// Package score measures how well each testing strategy finds the seeded bugs. It enables one seeded bug (internal/bug)
// and runs the scenarios of a strategy until one fails, which "kills" the bug, or until the budget is spent. It also
// runs them without a bug, where any failure is a false alarm. This is mutation testing (DeMillo, Lipton and Sayward,
// "Hints on Test Data Selection", 1978) with mutants that model typical mistakes in BFT implementations.
//
// A bug is enabled for a whole process. [Play] measures one pair of a bug and a strategy (a [Cell]), and a [Runner]
// starts a process for each pair. The command 'twothirds score' is faster, because it tests bugs in groups.
package score
