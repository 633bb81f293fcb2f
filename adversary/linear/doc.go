// Package linear checks whether a history of client operations is linearizable. That means (Herlihy and Wing, TOPLAS
// 1990) that a single copy of the data that executes one operation at a time, each between its call and its return,
// could have given clients the same results. The check is invariant I14 of the simulator, and works on histories of any
// replicated application with a Model.
//
// An operation without a result may have taken effect at any time after its call, or never. Mark it as Unknown. Leave
// out operations that certainly had no effect, because the replicas refused them.
//
// The search is that of porcupine (Athalye; Lowe, 2017), one key at a time. It takes exponential time in the worst
// case. Its limit counts steps of the model and not time, so a history has the same verdict on every machine. A history
// that reaches the limit is Undecided, which is neither a success nor a failure: count and report it.
//
// KV is an application for such tests, Workload generates its operations, and KVModel is its model.
package linear
