package adversary

// Patience lets a test shorten the wait for a call that never returns.
var Patience = &patience

// LinearizableWithin is Linearizable with another limit of steps.
var LinearizableWithin = linearizableWithin
