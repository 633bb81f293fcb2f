// Package replicasim tests whole replicas by simulation. It consists of tests only, and docs/testing.md explains how to
// run them.
//
// Real replicas and clients run in virtual time (testing/synctest), with the real write-ahead log on the faulty file
// system of adversary/disk. A schedule, generated from a seed, is a configuration and a list of actions such as load,
// crashes and damage to files. A model of the operator restarts replicas and follows the advice in their errors. A run
// fails if a replica stops for a reason that the injected faults do not justify, if an acknowledged operation is lost
// or executed twice, or if the cluster does not recover once the faults have ended.
//
// To add an action, add an entry to the table in actions_test.go and write its function. The function must decline, by
// returning false, if the action would exceed the fault budget (budget_test.go). Because the budget is enforced while a
// schedule runs, every part of a schedule is a valid schedule, which shrinking relies on.
package replicasim
